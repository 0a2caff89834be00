// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis"
	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/cluster/peers"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/host/porthealth"
	"satld/internal/model/condition"
	"satld/internal/model/liveness"
	"satld/orchestrator"
	"satld/swarmspec"
)

// peerTimeout is how long a request waits for the reports of other nodes. Without a
// node's report, the table shows what the store knows.
const peerTimeout = 2 * time.Second

// Verdicts on tasks without a known health.
const (
	verdictNone    = "none"
	verdictUnknown = "unknown"
)

// health returns the live table of a service. It combines the store with what the
// tasks' nodes know.
func (h *Handler) health(w http.ResponseWriter, r *http.Request) error {
	view, err := viewNamed(r, h.Cluster)
	if err != nil {
		return err
	}
	now := time.Now()
	table := storedTable(view, now)
	unanswered := applyReports(&table, h.askNodes(r.Context(), view), h.Observed)
	tasks := make(map[string]*api.Task, len(view.Tasks))
	for _, t := range view.Tasks {
		tasks[t.ID] = t
	}
	for i := range table.Tasks {
		t := &table.Tasks[i]
		t.Why = diagnosis.Reword(tasks[t.ID], t.Why)
		if c, known := h.Choice(swarmspec.ContainerID(t.ID)); known {
			applyChoice(t, c, unanswered[t.ID])
		}
		t.Flapping = objects.Flapping(view, t.Slot, t.NodeID, t.Dips, now).Warning(now)
	}
	table.Serving = countServing(table)
	table.Diagnosis, err = h.diagnose(r.Context(), view.Service.ID)
	return httpx.Result(w, &table, err)
}

// LocalHealth returns the health of a service's tasks on this node. Only ID,
// traffic and health are set.
func LocalHealth(containers []executor.Snapshot, serviceID string) []satl.TaskHealth {
	var out []satl.TaskHealth
	for _, c := range containers {
		if c.TaskID != "" && c.ServiceID == serviceID {
			out = append(out, localHealth(c))
		}
	}
	return out
}

func localHealth(c executor.Snapshot) satl.TaskHealth {
	t := satl.TaskHealth{
		ID: c.TaskID, Serving: c.Serving || c.FailOpen, FailOpen: c.FailOpen, Why: cmp.Or(c.Condition.Overruled(), c.NotServing), Since: c.Started,
		Standby: c.Condition.Traffic() == condition.Standby, Verdict: verdictNone, Log: []satl.Result{},
	}
	setProbe(&t, c.Settings, c.Health)
	if c.Readiness != nil {
		t.Readiness = &satl.TaskHealth{Log: []satl.Result{}}
		setProbe(t.Readiness, c.ReadySettings, c.Readiness)
	}
	return t
}

// setProbe sets the fields of one probe. Its settings and its health may be nil.
func setProbe(t *satl.TaskHealth, s *healthcheck.Settings, h *healthcheck.Health) {
	if s != nil {
		setThresholds(t, *s)
	}
	if h == nil {
		return
	}
	t.Verdict, t.FailingStreak, t.Dips, t.Passes = h.Status.String(), h.Failing.Count, h.Run.Dips, h.Run.Passes
	t.Late = h.Late(time.Now())
	if !h.NextProbe.IsZero() {
		t.NextProbe = &h.NextProbe
	}
	for _, r := range h.Log {
		t.Log = append(t.Log, satl.Result{Start: r.Start, End: r.End, ExitCode: r.ExitCode, Output: r.Output})
	}
}

func setThresholds(t *satl.TaskHealth, s healthcheck.Settings) {
	t.ReturnAfter, t.OfReadiness = s.ReturnAfter, s.Readiness
	if s.Action != healthcheck.None {
		t.UnrouteAfter = s.Retries
	}
	if s.Action == healthcheck.Replace {
		t.ReplaceAfter = max(s.Retries, s.ReplaceAfter)
	}
}

// askNodes asks all nodes that run tasks of the service, in parallel. It ignores
// those that do not answer.
func (h *Handler) askNodes(ctx context.Context, view objects.ServiceView) []satl.TaskHealth {
	nodes := make(map[string]bool)
	for _, t := range view.Tasks {
		if t.NodeID != "" && t.Status.State >= api.TaskStateAssigned && t.Status.State <= api.TaskStateRunning {
			nodes[t.NodeID] = true
		}
	}
	out := LocalHealth(h.Containers.List(), view.Service.ID)
	delete(nodes, h.Cluster.NodeID())
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for node := range nodes {
		wg.Go(func() {
			told, err := h.AskPeer(ctx, node, view.Service.ID)
			if err != nil {
				h.Log.Debug("cannot get task health from node", "node", node, "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			out = append(out, told...)
		})
	}
	wg.Wait()
	return out
}

// storedTable returns the table according to the store.
func storedTable(view objects.ServiceView, now time.Time) satl.Health {
	spec := &view.Service.Spec
	h := satl.Health{
		ID: view.Service.ID, Name: spec.Annotations.Name, Budget: budgetOf(view, now),
		FailOpen: spec.Annotations.Labels["satl.traffic.fail-open"] == "true", Tasks: []satl.TaskHealth{},
	}
	for _, t := range objects.ShownTasks(view.Tasks) {
		h.Tasks = append(h.Tasks, storedRow(view, t, now))
		if shouldRun(t) && swarmspec.CanaryOf(t) == swarmspec.NoCanary {
			h.Desired++
		}
	}
	if r := spec.GetReplicated(); r != nil {
		h.Desired = r.Replicas
	}
	_, h.Probed = diagnosis.ProbeOf(&api.Task{Spec: spec.Task, Endpoint: &api.Endpoint{Spec: spec.Endpoint}})
	return h
}

// applyReports updates the table with the reports of the tasks' nodes. This node's own
// observations about tasks of other nodes take precedence. It returns the tasks against which
// there is nothing but their node's silence.
func applyReports(h *satl.Health, known []satl.TaskHealth, observed func(taskID string) peers.Verdict) (unanswered map[string]bool) {
	unanswered = make(map[string]bool)
	byID := make(map[string]satl.TaskHealth, len(known))
	for _, k := range known {
		byID[k.ID] = k
	}
	for i := range h.Tasks {
		t := &h.Tasks[i]
		k, ok := byID[t.ID]
		switch verdict := observed(t.ID); {
		case verdict == peers.Ungated:
			t.Verdict = string(verdict)
			if t.State == objects.Lower(api.TaskStateRunning) && t.Why == t.Error && !t.Standby { // a withdrawal affects traffic on its own node only
				t.Serving, t.Why = true, ""
			}
		case verdict == peers.Silent && t.Why == "":
			t.Serving, t.Why = false, string(verdict)
			unanswered[t.ID] = true
		case ok && hasProcess(t.State):
			if t.DesiredState != objects.Lower(api.TaskStateReady) { // otherwise the store knows why it waits
				t.Serving, t.Standby, t.FailOpen, t.Why = k.Serving, k.Standby, k.FailOpen, k.Why
			}
			h.FailingOpen = h.FailingOpen || k.FailOpen
			if k.Verdict == verdictNone && t.Verdict == healthcheck.Starting.String() {
				break // it is probed once its process runs
			}
			t.Verdict, t.FailingStreak, t.Dips, t.NextProbe, t.Log = k.Verdict, k.FailingStreak, k.Dips, k.NextProbe, k.Log
			t.UnrouteAfter, t.ReplaceAfter, t.Late = k.UnrouteAfter, k.ReplaceAfter, k.Late
			t.Passes, t.Readiness = k.Passes, k.Readiness
			if !k.Since.IsZero() {
				t.Since = k.Since
			}
		}
	}
	return unanswered
}

// applyChoice adds to a row what this node has decided about the task, which the task's own node need not know.
func applyChoice(t *satl.TaskHealth, c condition.Choice, unanswered bool) {
	dependsOnOthers := c.Reason == condition.ReasonEjected || c.Reason == condition.ReasonAppUnhealthy || c.Reason.GivesWay()
	switch {
	case unanswered && c.LastResort():
		t.Why += "; gets traffic as a last resort"
	case unanswered && c.Serves():
		t.Serving, t.Why = true, "" // its machine is only suspected, and no other task can take its traffic
	case !t.Serving:
		// Its own node knows more about why.
	case c.Reason.OutOfReach(), dependsOnOthers:
		t.Serving, t.FailOpen, t.Why = false, false, c.Reason.String()
	}
}

// countServing returns how many tasks serve. Canaries count only in the place of missing replicas.
func countServing(h satl.Health) uint64 {
	var replicas, canaries uint64
	for _, t := range h.Tasks {
		if t.Serving && t.Canary {
			canaries++
		} else if t.Serving {
			replicas++
		}
	}
	return max(replicas, min(replicas+canaries, h.Desired))
}

// hasProcess reports whether a task in a state has a process, or will soon.
func hasProcess(state string) bool {
	s, ok := api.TaskState_value[strings.ToUpper(state)]
	return ok && api.TaskState(s) <= api.TaskStateRunning
}

// shouldRun reports whether a task should run.
func shouldRun(t *api.Task) bool {
	return t.DesiredState <= api.TaskStateRunning && t.Status.State <= api.TaskStateRunning && !liveness.Absent(t) ||
		t.DesiredState == api.TaskStateCompleted && t.Status.State <= api.TaskStateRunning // jobs
}

// storedRow returns the row of a task according to the store.
func storedRow(view objects.ServiceView, t *api.Task, now time.Time) satl.TaskHealth {
	node := view.Nodes[t.NodeID]
	row := satl.TaskHealth{
		ID: t.ID, Name: view.Service.Spec.Annotations.Name + "." + objects.SlotKey(t), Slot: t.Slot, NodeID: t.NodeID, Node: view.Host(t.NodeID),
		State: objects.Lower(t.Status.State), DesiredState: objects.Lower(t.DesiredState), Since: swarmspec.Time(t.Status.Timestamp), Error: diagnosis.Reword(t, orchestrator.ErrorOf(t)),
		Ready: diagnosis.Ready(t, node), Canary: swarmspec.CanaryOf(t) != swarmspec.NoCanary,
		Verdict: verdictNone, Log: []satl.Result{},
	}
	if settings, probed := diagnosis.ProbeOf(t); probed {
		setThresholds(&row, settings)
		if row.Verdict = verdictUnknown; t.Status.State < api.TaskStateRunning {
			row.Verdict = healthcheck.Starting.String() // a task is RUNNING only after its first pass
		}
	}
	row.Why = diagnosis.NotServing(t, node, now)
	row.Serving, row.Standby = row.Why == "", shouldRun(t) && row.Ready && condition.Of(t).Traffic() == condition.Standby
	return row
}

// Apps returns the last verdicts on applications, without computing them.
type Apps interface {
	Get(name string) satl.App
	All() []satl.App
}

func (h *Handler) listApps(w http.ResponseWriter, _ *http.Request) error {
	return httpx.WriteJSON(w, http.StatusOK, h.Apps.All())
}

// inspectApp returns one verdict, always with status 200.
func (h *Handler) inspectApp(w http.ResponseWriter, r *http.Request) error {
	return httpx.WriteJSON(w, http.StatusOK, h.Apps.Get(httpx.PathVar(r, "name")))
}

// appHealth returns one verdict, with status 503 for an unhealthy application, as load
// balancers expect.
func (h *Handler) appHealth(w http.ResponseWriter, r *http.Request) error {
	v := h.Apps.Get(httpx.PathVar(r, "name"))
	porthealth.Answer(w, v.Healthy, v)
	return nil
}
