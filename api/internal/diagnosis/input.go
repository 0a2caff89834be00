// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/internal/served"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/cluster/sitecerts"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/remedy"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/traits"
	"satld/orchestrator"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// Input is what is known about a service.
type Input struct {
	objects.ServiceView
	Now      time.Time
	Selected bool                            // the caller asks for this service, and gets its last failure
	Silent   map[string]bool                 // tasks whose nodes do not answer, by ID
	Evidence map[string]healthcheck.Evidence // what nodes know about the tasks of Suspects, by ID
	Records  []Record                        // of failed deploys, oldest first
	Jobs     map[string]*Input               // those that the service waits for, by the names in its label
	Coming   []string                        // the services and jobs that its tasks await, and that are on their way
	Stopped  []string                        // those that it awaits or requires, and that are stopped
	Needs    []string                        // see satl.Diagnosis

	Served        served.Record
	Required      map[string]string // see requiredBy
	IgnoredLabels []string          // warnings about misspelled ones
	Undone        uint64            // see readUndone

	watches      map[string]orchestrator.Watch // of a selected service
	described    string                        // likewise
	verdict      *satl.Verdict                 // likewise
	onlyTask     string                        // see Examiner.Failures
	upSince      map[string]time.Time          // see readUpSince
	servers      []server                      // see addServers
	neighbours   neighbours                    // see readNeighbours
	apart        *problem.Problem              // see readApart
	awaitedPeer  *problem.Problem              // see readAwaitedPeer
	recent       recentDeploy                  // see readRecentDeploy
	undid        undone                        // see readUndone
	conversion   *orchestrator.Conversion
	certificates []sitecerts.Record // of the hosts of its routes
	fronted      bool               // see links.Fronted
	hidden       bool               // see hiddenFromPeers
	local        bool               // made from this node's containers, which lack most of the spec
}

// Record is the record of a failed deploy.
type Record struct {
	executor.Report
	TaskID, NodeID string
	Slot           uint64
	Version        uint64 // as clients see it
	Image          string
	At             time.Time
}

// Suspects returns the tasks about which their nodes should be asked. They are few, however many tasks fail.
func Suspects(in Input) (tasks []*api.Task) {
	const most = 8
	for _, s := range slices.Concat(in.slots(in.canaries() != nil)) {
		t := s.task
		if s.failed != nil && !s.failingSince.IsZero() {
			tasks = append(tasks, s.failed)
		}
		if last := s.relapse.last; last != nil && last != t && last != s.failed {
			tasks = append(tasks, last)
		}
		if t.Status.State == api.TaskStateStarting || t.Status.State == api.TaskStateRunning && (condition.Of(t).Unhealthy() || ignoresVerdict(t)) {
			tasks = append(tasks, t)
		}
	}
	if t := in.failedRun(); t != nil && !slices.Contains(tasks, t) {
		tasks = append(tasks, t)
	}
	tasks = tasks[:min(len(tasks), most)]
	for _, h := range []history{askedHistory(&in), rolloutHistory(&in)} {
		if last := h.lastFailed(); last != nil && !slices.Contains(tasks, last) {
			tasks = append(tasks, last)
		}
	}
	return tasks
}

// wantsLastFailure reports whether the last failure is worth a request to its node.
func (in *Input) wantsLastFailure() bool {
	rollout := in.rollout()
	updateFailed := rollout.Paused() || rollout.IsRollback()
	return in.Selected || updateFailed
}

func (in *Input) name() string                  { return in.Service.Spec.Annotations.Name }
func (in *Input) labels() map[string]string     { return in.Service.Spec.Annotations.Labels }
func (in *Input) container() *api.ContainerSpec { return in.Service.Spec.Task.GetContainer() }
func (in *Input) updatedAt() time.Time          { return swarmspec.Time(in.Service.Meta.UpdatedAt) }
func (in *Input) rollout() rolloutstate.State   { return rolloutstate.Of(in.Service.UpdateStatus) }
func (in *Input) isStopped(name string) bool    { return slices.Contains(in.Stopped, name) }

func (in *Input) taskName(slot uint64, nodeID string) string {
	return in.name() + "." + in.slotKey(slot, nodeID)
}

// description returns satl.Diagnosis.Description.
func (in *Input) description() string {
	if in.local {
		return traits.Describe(traits.Spec{Mounts: in.container().Mounts}, traits.SeenBy(in.Tasks...)).String()
	}
	return in.described
}

// nodeArg returns what names a node in a command: its hostname, unless that is ambiguous.
func (in *Input) nodeArg(id string) string {
	host := in.Host(id)
	for other := range in.Nodes {
		if other != id && strings.EqualFold(in.Host(other), host) {
			return id
		}
	}
	if host == "" || host == "self" || host[0] == '-' || strings.Contains(host, "`") {
		return id
	}
	return host
}

// recordedEvidence returns the evidence in the record of a task, or nil.
func (in *Input) recordedEvidence(t *api.Task) *healthcheck.Evidence {
	if i := slices.IndexFunc(in.Records, func(r Record) bool { return r.TaskID == t.ID }); i >= 0 {
		return in.Records[i].Gate
	}
	return nil
}

// evidence returns what a task's node has told, or else what its record has. A node forgets the probes of
// ended tasks when its daemon restarts.
func (in *Input) evidence(t *api.Task) healthcheck.Evidence {
	if recorded := in.recordedEvidence(t); recorded != nil && len(in.Evidence[t.ID].ProbeSequence) == 0 {
		return *recorded
	}
	return in.Evidence[t.ID]
}

// lastRecord returns the last record of the spec that a task was made from, or nil.
func (in *Input) lastRecord(t *api.Task) *Record {
	for i, r := range slices.Backward(in.Records) {
		if r.Version == objects.ClientVersion(orchestrator.SpecVersion(t)) {
			return &in.Records[i]
		}
	}
	return nil
}

// subject returns the service as advice addresses it.
func (in *Input) subject() remedy.Service {
	if in.local { // a stack also labels its containers
		return remedy.For(in.name(), in.container().Labels)
	}
	return remedy.For(in.name(), in.labels())
}

// has returns a problem of the service.
func (in *Input) has(s ...problem.Statement) *problem.Problem { return problem.New(in.subject(), s...) }

// about completes a problem with the task that has it.
func (in *Input) about(t *api.Task, p *problem.Problem) *problem.Problem {
	p.TaskID, p.Task, p.Node, p.At = t.ID, in.taskName(t.Slot, t.NodeID), in.Host(t.NodeID), task.Since(t)
	return withConsole(p, in.evidence(t))
}

// given is short for the facts of a statement.
type given = problem.Facts

// seen returns evidence in the words of a node or of the leader, unless there are none.
func seen(text string) []problem.Statement {
	if text == "" {
		return nil
	}
	return []problem.Statement{problem.Seen.With(given{Text: text})}
}
