// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/facts"
	"satld/internal/model/jobrun"
	"satld/internal/model/portaddr"
	"satld/internal/model/rolloutstate"
	"satld/internal/util/fault"
)

// summary returns satl.Diagnosis.Summary. d has the words of its problems.
func (x *exam) summary(d satl.Diagnosis) string {
	switch {
	case d.State.Broken():
		return d.Problem.Cause
	case d.Problem != nil:
		return x.progress() + "; " + d.Problem.Cause
	case d.State == satl.Updating:
		return x.progress()
	case d.Job && d.Desired > 0:
		return fmt.Sprintf("job: %d running, %d completed", d.Desired, x.completed)
	case jobrun.Scheduled(&x.Service.Spec) && !x.followsSchedule():
		return "stopped: its schedule is suspended"
	case d.State == satl.Exited && d.Desired > 0:
		return fmt.Sprintf("%d of %d tasks exited with code 0", x.completed, x.completed+d.Desired)
	case d.State == satl.Exited:
		return "exited with code 0, and is not restarted"
	case x.completed > 0 && d.Desired == 0:
		return "completed"
	case d.Job && d.Rollout != nil:
		return d.Rollout.Message
	case facts.KeepsContainers(&x.Service.Spec):
		return "stopped"
	case d.Desired == 0:
		return "no task is desired"
	case x.rollout().Trigger == rolloutstate.Automatic && x.ofRollout != nil:
		return "the last update was rolled back: " + d.Rollout.Failure.Cause
	}
	return "all tasks serve"
}

// progress says how far a start or a rollout has come.
func (x *exam) progress() string {
	switch d, rollout := x.d, x.rollout(); {
	case rollout.HeldByJob():
		return d.Rollout.Message
	case d.Canaries != nil:
		return canaryProgress(d, x.Now)
	case rollout.Phase == rolloutstate.RollingBack:
		return fmt.Sprintf("rolling back: %d of %d tasks restored", min(d.Rollout.Updated, d.Desired), d.Desired)
	case rollout.Active():
		return fmt.Sprintf("rolling out: %d of %d tasks updated", min(d.Rollout.Updated, d.Desired), d.Desired)
	}
	return "starting"
}

// idle returns satl.Diagnosis.Idle.
func (x *exam) idle() satl.Idle {
	switch {
	case !x.d.State.Settled(), x.d.Desired > 0:
		return ""
	case facts.Stopped(&x.Service.Spec):
		return satl.IdleStopped
	case x.d.State == satl.Exited:
		return satl.IdleExited
	case x.completed > 0:
		return satl.IdleFinished
	case x.followsSchedule():
		return satl.IdleScheduled
	}
	return satl.IdleStopped
}

// rolloutOf returns satl.Diagnosis.Rollout.
func rolloutOf(in *Input) *satl.Rollout {
	u := in.Service.UpdateStatus
	if u == nil {
		return nil
	}
	state := in.rollout()
	r := &satl.Rollout{
		State: swarm.UpdateState(objects.Lower(u.State)), Message: fault.Line(u.Message),
		Started: state.StartedAt, Completed: state.CompletedAt, Held: state.Phase == rolloutstate.AwaitingPromotion,
	}
	for _, t := range in.Tasks {
		if in.serves(t) && (!r.Completed.IsZero() || !in.outdated(t)) {
			r.Updated++
		}
	}
	return r
}

// nextRun returns satl.Diagnosis.NextRun.
func nextRun(in *Input) time.Time {
	if !in.followsSchedule() {
		return time.Time{}
	}
	return jobrun.Due(in.Service, in.Now).UTC()
}

// publishedPorts returns satl.Diagnosis.Ports.
func publishedPorts(svc *api.Service) []string {
	if svc.Endpoint == nil {
		return nil
	}
	var ports []swarm.PortConfig
	for _, p := range svc.Endpoint.Ports {
		ports = append(ports, swarm.PortConfig{Name: p.Name, Protocol: swarm.PortConfigProtocol(objects.Lower(p.Protocol)), PublishedPort: p.PublishedPort, TargetPort: p.TargetPort})
	}
	return portaddr.Ranges(ports)
}
