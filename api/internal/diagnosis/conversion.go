// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strconv"
	"strings"

	"satld/api/satl"
)

// adviseAfterConversion names the ways out of an update that was not rolled back, because it may have changed the data.
func (in Input) adviseAfterConversion(p *satl.Problem) {
	if in.conversion == nil || p == nil {
		return
	}
	if p.Kind == satl.RolloutPaused {
		p.Advice = "" // it would suggest a rollback without a warning
	}
	back := command("service", "rollback", in.name())
	if in.conversion.Revision != 0 {
		back = command("service", "rollback", "--to", strconv.FormatUint(in.conversion.Revision, 10), in.name())
	}
	advice := "satld has not gone back to the old version, because the new one may have changed its data. " +
		"Either deploy a version that works, or, if the old version can read that data, run " + back + "."
	if steps := in.restoreSteps(back); len(steps) > 0 {
		advice += " To go back to the data from just before the update too, which discards all later writes, run these in turn: " + strings.Join(steps, ", ") + "."
	}
	p.Advice = strings.TrimSpace(advice + " " + p.Advice)
}

// restoreSteps returns the commands that restore the snapshots and then the old version, while neither version runs.
func (in Input) restoreSteps(back string) (steps []string) {
	mode := in.Service.Spec.GetReplicated()
	if len(in.conversion.Snapshots) == 0 || mode == nil || in.conversion.Revision == 0 {
		return nil
	}
	// A command that waited would fail, because the update stays paused.
	steps = append(steps, command("service", "scale", "--detach", in.name()+"=0"))
	for _, snapshot := range in.conversion.Snapshots {
		volume, name, _ := strings.Cut(snapshot, "@")
		steps = append(steps, command("volume", "rollback", volume, name))
	}
	return append(steps, back, command("service", "scale", in.name()+"="+strconv.FormatUint(mode.Replicas, 10)))
}
