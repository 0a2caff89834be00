// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"

	"github.com/docker/docker/api/types/container"
)

// DefaultStartInterval is Docker's wait between the probes of a container of `run` during its
// StartPeriod.
const DefaultStartInterval = MaxStartInterval

// asContainer changes labels to what they mean for a container of `run`: its health is only shown,
// as in Docker, unless a label asks for an action.
func (l labelled) asContainer() (labelled, error) {
	if !l.hasAction {
		l.action = None
	}
	switch {
	case l.profile == Gate:
		return l, fieldError(labelProfile, "is gate, which is for rollouts of services: use %s=%v", labelAction, Replace)
	case l.startLimit != 0 && l.action == None:
		return l, fieldError(labelStartLimit, "needs %s=%v or %v", labelAction, Replace, Unroute)
	case l.replace != nil && !l.hasAction:
		return l, fieldError(labelReplace, "needs %s=%v", labelAction, Replace)
	}
	return l, nil
}

// startAsDocker makes StartInterval apply only during StartPeriod.
func (s *Settings) startAsDocker(hc *container.HealthConfig) {
	if s.Profile != Docker {
		return
	}
	s.StartInterval = s.Interval
	if s.StartPeriod > 0 {
		s.StartInterval, s.StartByPeriod = cmp.Or(hc.StartInterval, DefaultStartInterval), true
	}
}
