// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
	"satld/orchestrator"
	"satld/orchestrator/task"
)

// findTroubles returns the troubles of the slots, and then those of the service as a whole.
func (x *exam) findTroubles() (all []*trouble) {
	add := func(troubles ...*trouble) {
		for _, t := range troubles {
			if t != nil && t != noTrouble {
				all = append(all, t)
			}
		}
	}
	for _, s := range x.replicas {
		add(troubleOf(x.Input, s, x.d.Rollout.Active()))
	}
	for _, s := range x.trials {
		add(ofCanary(troubleOf(x.Input, s, false))) // no old task makes room
	}
	add(failingJob(x.Input), impossibleSchedule(x.Input), missedRuns(x.Input))
	if held := firstOf(x, pausedByJob, awaitsJob); held != nil {
		add(held)
	} else if !slices.ContainsFunc(all, func(t *trouble) bool { return !t.tentative }) {
		add(firstOf(x, pausedRollout, missingTasks, slowRollout, endedServer))
	}
	add(lostPort(x.Input), blockedPort(x.Input))
	if len(all) == 0 { // a deploy waits for the others, and not for these
		add(firstOf(x.Input, droppedTraffic, failingRoute))
	}
	return all
}

func ofCanary(t *trouble) *trouble {
	if t == noTrouble {
		return t
	}
	return &trouble{since: t.since, tentative: t.tentative, explain: func() *problem.Problem { return t.explain().Add(problem.OfCanary) }}
}

func pausedRollout(x *exam) *trouble {
	if !x.rollout().Paused() {
		return nil
	}
	p := x.has(problem.Paused.With(given{Text: x.d.Rollout.Message})).Since(x.d.Rollout.Started)
	switch c := x.d.Canaries; {
	case c != nil && c.Wanted > 0 && !c.HealthySince.IsZero():
		p.Instead(problem.CanariesHealthy)
	case x.ofRollout != nil:
		p.Add(problem.PausedBy.With(given{Inner: x.ofRollout}))
		p.Console, p.LastWords = x.ofRollout.Console, x.ofRollout.LastWords
	}
	return troubleWith(p)
}

func missingTasks(x *exam) *trouble {
	if !x.lacking {
		return nil
	}
	begun := x.updatedAt()
	for _, t := range x.Tasks {
		begun = loop.Later(begun, changed(t))
	}
	if spec := &x.Service.Spec; spec.GetGlobal() != nil || spec.GetGlobalJob() != nil { // it gets no task for a node that does not match
		if p := firstOf(placing{Input: x.Input, spec: &spec.Task}, unmetConstraints, unmetPlatform, noActiveNode); p != nil {
			return troubleWith(p.Since(begun))
		}
	}
	switch {
	case x.Now.Sub(begun) < stepLimit:
		return noTrouble
	case x.d.Job:
		return troubleWith(x.has(problem.NoRun).Since(begun))
	}
	return troubleWith(x.has(problem.NotCreated).Since(begun))
}

func slowRollout(x *exam) *trouble {
	if !x.rollout().Advancing() {
		return nil
	}
	return stalled(x)
}

// stalled returns the trouble of a rollout that has neither created nor stopped a task for longer than one slot may take.
func stalled(x *exam) *trouble {
	begun := loop.Later(x.d.Rollout.Started, x.updatedAt())
	for _, t := range x.Tasks {
		if begun = loop.Later(begun, created(t)); t.DesiredState > api.TaskStateRunning {
			begun = loop.Later(begun, changed(t))
		}
	}
	left := task.PrepareLimit + orchestrator.WatchWait(x.Service) - x.Now.Sub(begun)
	hasTime := func(t *api.Task) bool {
		return t.Status.State <= api.TaskStateRunning && left+orchestrator.StartWait(t)+orchestrator.StopWait(t) > 0
	}
	if left > 0 || slices.ContainsFunc(x.Tasks, hasTime) {
		return noTrouble
	}
	p := x.has(problem.Stalled.With(given{Text: x.d.Rollout.Message})).Since(begun)
	if x.d.Canaries != nil {
		p.Add(problem.CanariesFlap)
	}
	return troubleWith(p)
}

// endedServer applies to a service that publishes a port, and all of whose tasks have completed.
func endedServer(x *exam) *trouble {
	ended := x.d.Desired == 0 && len(x.replicas) > 0 && x.replicas[0].completed
	if !ended || !task.IsOffered(x.modelTask()) || traits.LifetimeOf(&x.Service.Spec).IsJob() {
		return nil
	}
	cause := problem.SiteExited
	if e := x.Service.Endpoint; e != nil && len(e.Ports) > 0 {
		cause = problem.ServerExited.With(given{Port: uint16(e.Ports[0].PublishedPort)}) //nolint:gosec // the API limits ports
	}
	return troubleWith(x.about(x.replicas[0].task, x.has(cause)))
}
