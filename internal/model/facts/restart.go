// SPDX-License-Identifier: BSD-2-Clause

package facts

import (
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
)

// BriefRun is how long a one-time command usually runs at most. A service that may complete is never restarted after exit
// code 0. But if one of its tasks has run for longer, it may be a worker, so its end counts as a problem.
const BriefRun = time.Minute

// windowMark is the mark of Record.MayComplete: the window of the policy on-failure without a limit of attempts.
// A window means nothing without that limit, and no user would choose this value.
//
// Release 0.7.0 understands Label alone, but its clients send this mark, and its managers store it. If the tasks lacked
// the mark, its leader would then replace them for an unchanged file. So settleWindow writes it while there is such a manager.
const windowMark = time.Minute + time.Millisecond

// restartPolicy is the part of a restart policy that concerns the mark.
type restartPolicy struct {
	onFailure bool
	attempts  uint64
	window    time.Duration
}

func storedPolicy(p *api.RestartPolicy) restartPolicy {
	if p == nil {
		return restartPolicy{}
	}
	window := time.Duration(p.Window.GetSeconds())*time.Second + time.Duration(p.Window.GetNanos())
	return restartPolicy{onFailure: p.Condition == api.RestartOnFailure, attempts: p.MaxAttempts, window: window}
}

func requestedPolicy(p *swarm.RestartPolicy) (out restartPolicy) {
	if p == nil {
		return restartPolicy{}
	}
	out.onFailure = p.Condition == swarm.RestartPolicyConditionOnFailure
	if p.MaxAttempts != nil {
		out.attempts = *p.MaxAttempts
	}
	if p.Window != nil {
		out.window = *p.Window
	}
	return out
}

func (p restartPolicy) mayComplete(labels map[string]string) bool {
	return p.onFailure && (p.window == windowMark || lists(labels[Label], itemMayComplete))
}

// MayComplete returns Record.MayComplete for a stored service.
func MayComplete(spec *api.ServiceSpec) bool {
	return storedPolicy(spec.Task.Restart).mayComplete(spec.Annotations.Labels)
}

// TaskMayComplete returns Record.MayComplete from a task's copy of its service's spec.
func TaskMayComplete(t *api.Task) bool {
	return storedPolicy(t.Spec.Restart).mayComplete(t.ServiceAnnotations.Labels)
}

// LabelLasted is the label of a task for Lasted. Package taskstate writes it.
const LabelLasted = "satl.restart.lasted"

// Lasted reports whether the leader has told a task that a task of its service has run for longer than BriefRun.
func Lasted(t *api.Task) bool { return t.Annotations.Labels[LabelLasted] != "" }

// RestartWindow returns what the window of a restart policy means: 0 if it is only a mark.
func RestartWindow(stored time.Duration) time.Duration {
	if stored == windowMark {
		return 0
	}
	return stored
}

// MarkMayComplete adds Record.MayComplete to a spec without a restart policy.
func MarkMayComplete(spec *swarm.ServiceSpec) {
	spec.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionOnFailure}
	addItem(spec, itemMayComplete)
}

// settleWindow decides whether a policy that is about to be stored has the mark. stored is the spec so far, or nil.
func settleWindow(p *swarm.RestartPolicy, mayComplete bool, stored *api.ServiceSpec, mixed bool) {
	requested := requestedPolicy(p)
	marked := mixed && mayComplete && requested.attempts == 0 // with a limit, the window would have an effect
	if stored != nil && MayComplete(stored) == mayComplete {
		if old := storedPolicy(stored.Task.Restart); old.unmarked() == requested.unmarked() {
			marked = old.window == windowMark // the mark alone must not replace tasks
		}
	}
	putWindowMark(p, marked)
}

func (p restartPolicy) unmarked() restartPolicy {
	p.window = RestartWindow(p.window)
	return p
}

// putWindowMark adds or removes the mark. It leaves the user's own window.
func putWindowMark(p *swarm.RestartPolicy, marked bool) {
	window := requestedPolicy(p).window
	if p == nil || RestartWindow(window) != 0 {
		return
	}
	if marked {
		p.Window = new(windowMark)
	} else if window == windowMark {
		p.Window = nil
	}
}
