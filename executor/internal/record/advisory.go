// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"satld/healthcheck"
	"satld/internal/model/advisory"
)

// AdvisoryCheck returns the check that the health label of a task's image names, for policy.Probe.ImageLabel. It is zero
// if the user or the image has a probe, or the user wants none.
func (r Record) AdvisoryCheck() advisory.Check {
	if !r.ImageProbe || r.Probing().Probed || r.Config.Labels[healthcheck.LabelPrefix+"profile"] == healthcheck.Off.String() {
		return advisory.Check{}
	}
	check, _ := advisory.Parse(r.Config.Labels[advisory.Label])
	return check
}

// AdvisoryState returns what that check says about the run. It lacks an answer from the start, so that no rollout ends before the first result.
func (r Record) AdvisoryState() advisory.State {
	check := r.AdvisoryCheck()
	if check == (advisory.Check{}) || r.Started.IsZero() {
		return advisory.State{}
	}
	if r.Advisory.Finding == advisory.Unwatched {
		return advisory.State{Finding: advisory.Untried, Port: check.Port, Since: r.Started.UTC()}
	}
	return r.Advisory
}
