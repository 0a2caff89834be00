// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"strings"
	"time"

	"satld/healthcheck"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/replica"
	"satld/internal/model/restart"
	"satld/internal/model/route"
	"satld/internal/model/taskstate"
	"satld/swarmspec"
)

// LabelReady is set on a task or a node by operators: "false" withdraws it from traffic.
const LabelReady = "satl.ready"

// Labels that the orchestrator writes on tasks (package orchestrator, labels.go).
const (
	labelRollout = "satl.rollout"        // the rollout that made the task
	labelProven  = "satl.rollout.proven" // the rollout has watched it for long enough
	labelReason  = "satl.rollout.reason" // why it counts as failed, although it has not ended
)

// Overdue reports whether the labels of a task say that it has missed a deadline of its rollout.
func Overdue(labels map[string]string) bool { return labels[labelReason] != "" }

// SetTaskLabels applies the labels of the container's task.
func (r *Record) SetTaskLabels(labels map[string]string) {
	r.Replica = replica.In(labels)
	r.Unready = labels[LabelReady] == "false"
	r.Canary = swarmspec.CanaryTraffic(labels[taskstate.LabelCanary])
	r.InRollout = labels[labelRollout] != "" && labels[labelProven] == ""
	r.Replaces, r.DataOf = labels[taskstate.LabelReplaces], labels[taskstate.LabelDataOf]
	r.Restarts = int(restart.TallyOf(labels).Count)
}

// PublishedDrain is the shortest default drain of a task with a published port or a route. The packet filter
// selects the task at the first packet of a connection, but the server accepts the connection
// one round trip later. If the server has closed its listener by then, it refuses the
// connection.
const PublishedDrain = 500 * time.Millisecond

// SetServiceLabels applies the labels of the container's service.
func (r *Record) SetServiceLabels(labels map[string]string) error {
	drain, fixed, err := healthcheck.Drain(labels)
	if err != nil {
		return err
	}
	r.Routing.Routed = route.In(labels)
	if !fixed {
		drain = 0
		if r.HasOutsideClients() {
			drain = PublishedDrain
		}
	}
	r.Drain, r.DrainFollows = drain, !fixed
	r.FailOpen = labels[healthcheck.LabelFailOpen] == "true"
	r.Eject, r.KeepConnections = labels[healthcheck.LabelEject] == "true", labels[healthcheck.LabelKeepConnections] == "true"
	r.SetEjection(r.Ejection)
	r.FollowsApp = labels[healthcheck.LabelAppHealth] == "true"
	r.Level = policy.Of(labels).Level
	r.setGuesses(labels)
	r.NotReadyNames = labels[healthcheck.LabelNotReady] == "true"
	r.ReplaceLimited = labels[healthcheck.LabelReplaceParallelism] != ""
	r.Requires, r.Stack = labels[healthcheck.LabelRequires], labels[dockerlabel.Stack]
	r.Key, r.OfCompose = labels[replica.LabelKey], facts.OfCompose(labels)
	r.ContainerName = labels[replica.LabelContainerName]
	r.After = strings.Join(depends.Names(labels), ",")
	r.Ports = swarmspec.SetProxyProtocol(r.Ports, labels)
	return nil
}

// Rules returns those of the policy that the leader has given the task.
func (r Record) Rules() policy.Rules { return r.Level.Grants() }

// Compose returns the container's place in its stack, which only a task has.
func (r Record) Compose() replica.Task {
	if r.TaskID == "" {
		return replica.Task{}
	}
	return replica.Task{Stack: r.Stack, Service: r.ServiceName, Key: r.Key, ContainerName: r.ContainerName, Slot: r.Slot}
}

// SetEjection records what the checks for ejection have shown. It records nothing while ejection is off.
func (r *Record) SetEjection(e taskhealth.Ejection) {
	if r.Ejection = (taskhealth.Ejection{}); r.Eject {
		r.Ejection = e
	}
}

// Checks returns the result of the checks for ejection.
func (r Record) Checks() condition.Checks {
	switch {
	case r.Failing == "":
		return condition.ChecksPass
	case r.InPenalty:
		return condition.InPenalty
	}
	return condition.ChecksFail
}
