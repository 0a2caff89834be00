// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/model/condition"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/stacks"
	"satld/internal/model/taskstate"
	"satld/orchestrator"
)

// suspectTime is how long after its rollout a deploy is named when tasks fail. Nothing rolls it back by itself then.
const suspectTime = 30 * time.Minute

// releaseProblems are the problems that a new version can bring after it has served.
var releaseProblems = []satl.ProblemKind{
	satl.Exits, satl.OutOfMemory, satl.ProbeFails, satl.ProbePort, satl.NotReady, satl.PortClosed, satl.OpenFiles, satl.ImageHealth,
}

// recentDeploy names a deploy that has completed lately, and the command that undoes it.
type recentDeploy struct {
	name    string // "" if there is none
	undo    string
	changed difference
}

// readRecentDeploy returns the last deploy of a service, if a problem may have to name it.
func (in Input) readRecentDeploy(tx store.ReadTx) recentDeploy {
	rollout := rolloutstate.Of(in.Service.UpdateStatus)
	recent := rollout.Completed() && in.Now.Sub(rollout.CompletedAt) < suspectTime
	if !recent || !slices.ContainsFunc(in.Tasks, showsFailure) {
		return recentDeploy{}
	}
	history := orchestrator.Revisions(tx, in.Service.ID)
	current, before := history.Current(), history[:len(history)-1].Stable()
	if before == nil {
		return recentDeploy{}
	}
	changed := differenceOf(before.Spec, current.Spec)
	if changed == onlyRestarted { // there is nothing to undo
		return recentDeploy{}
	}
	if name := stacks.Of(&in.Service.Spec); name != "" {
		stack := stacks.Read(tx, orchestrator.Revisions, name, in.Now)
		if release, target := stack.Current(), stack.Target(); undoes(target, release, in.name()) {
			return recentDeploy{
				name: fmt.Sprintf("release %d of %s", release.Number, name), changed: changed,
				undo: command("stack", "rollback", "--to", strconv.FormatUint(target.Number, 10), name),
			}
		}
	}
	return recentDeploy{
		name: fmt.Sprintf("revision %d of %s", current.Number, in.name()), changed: changed,
		undo: command("service", "rollback", "--to", strconv.FormatUint(before.Number, 10), in.name()),
	}
}

func showsFailure(t *api.Task) bool {
	c := condition.Of(t)
	return failed(t) || c.Unhealthy() || c.Ports != nil || c.FileLimit > 0 || c.Advisory.Lacks()
}

// undoes reports whether a return to target undoes what the current release has done to a service. Either may be nil.
func undoes(target, current *stacks.Release, service string) bool {
	if target == nil || current == nil || target.Outcome != revision.Completed {
		return false
	}
	_, existed := target.Services[service]
	return existed && current.Services[service].Changed
}

// blameDeploy adds a recent deploy to a problem of one of its tasks. p may be nil.
func (in Input) blameDeploy(p *satl.Problem) {
	if p == nil || in.recent.name == "" || !slices.Contains(releaseProblems, p.Kind) {
		return
	}
	began := rolloutstate.Of(in.Service.UpdateStatus).StartedAt
	fromDeploy := func(t *api.Task) bool {
		excused := taskstate.Of(t).Restart.ExcusedBy != ""
		return t.ID == p.TaskID && !created(t).Before(began) && !in.outdated(t) && !excused
	}
	if !slices.ContainsFunc(in.Tasks, fromDeploy) {
		return
	}
	how := "To undo that, run"
	if in.mayHaveUpgraded(in.recent.changed) {
		how = "Unless that has upgraded its data, undo it: run"
	}
	p.Deploy = fmt.Sprintf("It fails soon after the deploy of %s. %s %s.", in.recent.name, how, in.recent.undo)
	p.Advice = strings.TrimSpace(p.Deploy + " " + p.Advice) // first, because a message cuts long advice
}
