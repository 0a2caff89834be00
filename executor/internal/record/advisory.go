// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"satld/healthcheck"
	"satld/internal/model/advisory"
)

// AdvisoryCheck returns the check that the health label of a task's image names. ok is false without the preset, and if
// the user or the image has a probe, or the user wants none.
func (r Record) AdvisoryCheck() (c advisory.Check, ok bool) {
	if !r.Preset || !r.ImageProbe || r.Probing().Probed {
		return c, false
	}
	if r.Config.Labels[healthcheck.LabelPrefix+"profile"] == healthcheck.Off.String() {
		return c, false
	}
	return advisory.Parse(r.Config.Labels[advisory.Label])
}

// AdvisoryState returns what that check says about the run. It lacks an answer from the start, so that no rollout ends before the first result.
func (r Record) AdvisoryState() advisory.State {
	check, ok := r.AdvisoryCheck()
	if !ok || r.Started.IsZero() {
		return advisory.State{}
	}
	if r.Advisory.Finding == advisory.Unwatched {
		return advisory.State{Finding: advisory.Untried, Port: check.Port, Since: r.Started.UTC()}
	}
	return r.Advisory
}
