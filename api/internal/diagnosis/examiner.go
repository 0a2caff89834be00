// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/served"
	"satld/api/satl"
	"satld/cluster"
	"satld/cluster/access"
	"satld/cluster/nodeapi"
	"satld/cluster/objects"
	"satld/cluster/peers"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/model/diskspace"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/orchestrator"
	"satld/orchestrator/links"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// EvidencePath is where a node answers a list of task IDs with their evidence, by ID.
const EvidencePath = "/satl/v1/evidence"

// askTimeout is how long a request waits for nodes. Without their evidence, a diagnosis has what the
// store knows.
const askTimeout = time.Second

// Cluster is the cluster as a manager sees it.
type Cluster interface {
	access.State
	nodeapi.Cluster
	NodeID() string
	LeaderID() string
	// FailureReports returns why tasks of a service's rollouts failed; for "", those of all services.
	FailureReports(serviceID string) ([]cluster.FailureReport, error)
	// Heard returns when this node last heard from a leader, and whether the next answer is overdue.
	Heard() (at time.Time, overdue bool)
	// CaughtUp reports whether a leader answers this manager, and its store has all that the leader's had at the call.
	CaughtUp(ctx context.Context) bool
	// Problems returns what keeps this node out of its cluster.
	Problems() []string
}

// Examiner collects what is known about services, on a manager. It asks nodes only about tasks that
// start or fail, so a healthy cluster costs no request.
type Examiner struct {
	Cluster       Cluster
	Observed      func(taskID string) peers.Verdict
	FilterProblem func() string                           // of this node
	Containers    interface{ List() []executor.Snapshot } // of this node
	Disks         func() []diskspace.Disk                 // of this node
	IgnoredLabels func(labels map[string]string) []string
	VirtualIPs    func() func(*api.Service) []swarm.EndpointVirtualIP
	Log           *slog.Logger
}

// Status returns the status of the cluster with the services of the given IDs, or with all.
func (x Examiner) Status(ctx context.Context, serviceIDs ...string) (satl.Status, error) {
	leader, now := x.leader(ctx), time.Now()
	inputs, nodes := x.read(serviceIDs, now)
	if leader != "" {
		x.checkUnheard(ctx, inputs)
	}
	if err := x.addEvidence(ctx, inputs); err != nil {
		return satl.Status{}, err
	}
	s := satl.Status{At: now, Problems: []string{}, Nodes: nodeStatuses(nodes, inputs, leader), Services: make([]satl.Diagnosis, len(inputs))}
	if self := nodes[x.Cluster.NodeID()]; self != nil {
		s.Node = objects.HostName(self)
	}
	if leader == "" {
		s.Leaderless = x.heard(now)
		s.Problems = append(s.Problems, fmt.Sprintf("the cluster has no leader: each node restarts its own tasks. This node knows the state of its own, "+
			"and which others still serve; the rest is %v old", now.Sub(s.Leaderless).Round(time.Second)))
	}
	for _, problem := range x.Cluster.Problems() {
		s.Problems = append(s.Problems, fault.Line("on node "+s.Node)+": "+problem)
	}
	x.addFaults(&s, nodes)
	s.Problems = append(s.Problems, pathProblems(nodes)...)
	for i, in := range inputs {
		s.Services[i] = Of(in)
	}
	if err := x.addRequired(ctx, s.Services, now); err != nil {
		return satl.Status{}, err
	}
	slices.SortFunc(s.Services, worstFirst)
	return s, nil
}

// Failures returns why tasks have failed, by their IDs, whatever has failed since. Each must be of another service.
func (x Examiner) Failures(ctx context.Context, tasks []*api.Task) (map[string]*satl.Problem, error) {
	if len(tasks) == 0 {
		return nil, nil
	}
	byService := make(map[string]string, len(tasks))
	for _, t := range tasks {
		byService[t.ServiceID] = t.ID
	}
	inputs, _ := x.read(slices.Collect(maps.Keys(byService)), time.Now())
	for i := range inputs {
		inputs[i].onlyTask = byService[inputs[i].Service.ID]
	}
	if err := x.addEvidence(ctx, inputs); err != nil {
		return nil, err
	}
	why := make(map[string]*satl.Problem, len(inputs))
	for _, in := range inputs {
		why[in.onlyTask] = Of(in).LastFailure
	}
	return why, nil
}

func worstFirst(a, b satl.Diagnosis) int {
	return cmp.Or(cmp.Compare(slices.Index(satl.States, a.State), slices.Index(satl.States, b.State)), cmp.Compare(a.Name, b.Name))
}

// read returns what the store and this node know about services.
func (x Examiner) read(ids []string, now time.Time) (inputs []Input, nodes map[string]*api.Node) {
	nodes = make(map[string]*api.Node)
	silent, coming := make(map[string]bool), make(map[string]bool)
	x.Cluster.Store().View(func(tx store.ReadTx) {
		for _, n := range storepeek.Nodes(tx) {
			nodes[n.ID] = n
		}
		var services []*api.Service
		if len(ids) == 0 {
			services = storepeek.Services(tx)
		}
		for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
			if svc := storepeek.Service(tx, id); svc != nil {
				services = append(services, svc)
			}
		}
		for _, svc := range services {
			in := &Input{ServiceView: viewOf(tx, svc, nodes), Now: now, Selected: len(ids) > 0, Silent: silent}
			in.Jobs, in.Needs = awaitedJobs(in, tx), links.Needs(tx, svc)
			in.hidden = hiddenFromPeers(in, storepeek.EachService(tx))
			in.neighbours = readNeighbours(in, tx)
			in.fronted = slices.ContainsFunc(in.Tasks, task.HasClosedPort) && links.Fronted(tx, svc) // only a closed port makes it matter
			in.apart, in.awaitedPeer = readApart(in, tx), readAwaitedPeer(in, tx)
			in.conversion = orchestrator.ConversionOf(tx, svc, now)
			in.Undone, in.undid = readUndone(tx, svc)
			in.recent, in.upSince = readRecentDeploy(in, tx), readUpSince(in, tx)
			in.Required, in.IgnoredLabels = requiredBy(tx, svc), x.ignoredLabels(svc)
			if in.Selected {
				current := orchestrator.Revisions(tx, svc.ID).Current()
				in.verdict = &satl.Verdict{Outcome: satl.Outcome(current.Outcome), BrokenAt: current.BrokenAt}
				in.watches = orchestrator.WatchesOf(tx, svc, now)
				in.described = swarmspec.Describe(tx, &svc.Spec, traits.Current(in.Tasks)...).String()
			}
			in.lookAtOthers(tx, coming)
			for _, job := range in.Jobs {
				job.lookAtOthers(tx, coming)
			}
			var err error
			if in.Served, err = served.Of(tx, svc.ID); err != nil {
				x.Log.Warn("cannot read whether service has served", "service", in.name(), "err", err)
			}
			if in.certificates, err = readCertificates(in, tx); err != nil {
				x.Log.Warn("cannot read the certificates of service", "service", in.name(), "err", err)
			}
			inputs = append(inputs, *in)
		}
	})
	if x.Cluster.LeaderID() == "" {
		x.refresh(inputs)
	}
	for _, in := range inputs {
		for _, t := range in.Tasks {
			if n := nodes[t.NodeID]; t.Status.State == api.TaskStateRunning && (x.Observed(t.ID) == peers.Silent || n != nil && n.Status.State == api.NodeStatus_DOWN) {
				silent[t.ID] = true
			}
		}
	}
	return inputs, nodes
}

// addEvidence asks each node once about its suspect tasks, and adds the records of failed deploys.
func (x Examiner) addEvidence(ctx context.Context, inputs []Input) error {
	byNode, byService := make(map[string][]string), make(map[string][]*Input)
	evidence := make(map[string]healthcheck.Evidence)
	var all []*Input
	for i := range inputs {
		all = slices.AppendSeq(append(all, &inputs[i]), maps.Values(inputs[i].Jobs))
	}
	for _, in := range all {
		in.Evidence = evidence
		suspects := Suspects(*in)
		for _, t := range suspects {
			if !in.Silent[t.ID] && !slices.Contains(byNode[t.NodeID], t.ID) {
				byNode[t.NodeID] = append(byNode[t.NodeID], t.ID)
			}
		}
		if len(suspects) > 0 || in.wantsLastFailure() || slices.ContainsFunc(in.Tasks, func(t *api.Task) bool { return t.Status.State < api.TaskStateRunning }) {
			byService[in.Service.ID] = append(byService[in.Service.ID], in)
		}
	}
	maps.Copy(evidence, x.ask(ctx, byNode))
	if err := x.addRecords(byService); err != nil {
		return err
	}
	x.addServers(ctx, inputs)
	return nil
}

// ask returns what nodes know about tasks, by the IDs of these.
func (x Examiner) ask(ctx context.Context, byNode map[string][]string) map[string]healthcheck.Evidence {
	evidence := make(map[string]healthcheck.Evidence)
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers, errs := nodeapi.AskEach(x.Cluster, slices.Collect(maps.Keys(byNode)), func(n nodeapi.Node) (told map[string]healthcheck.Evidence, err error) {
		err = n.Ask(ctx, http.MethodPost, EvidencePath, nil, byNode[n.ID], &told)
		return told, err
	})
	for _, told := range answers {
		maps.Copy(evidence, told)
	}
	for _, err := range errs {
		x.Log.Debug("cannot get evidence from node", "err", err)
	}
	return evidence
}

func (x Examiner) addRecords(byService map[string][]*Input) error {
	if len(byService) == 0 {
		return nil
	}
	reports, err := x.Cluster.FailureReports("")
	for _, r := range reports {
		if len(byService[r.ServiceID]) == 0 {
			continue
		}
		record := Record{TaskID: r.TaskID, NodeID: r.NodeID, Slot: r.Slot, Version: r.Version + 1, Image: r.Image, At: r.At}
		if err := json.Unmarshal(r.Payload, &record.Report); err != nil {
			x.Log.Debug("cannot decode record of failed deploy", "task_id", r.TaskID, "err", err)
			continue
		}
		for _, in := range byService[r.ServiceID] {
			in.Records = append(in.Records, record)
		}
	}
	return err
}

// nodeStatuses returns the nodes by name.
func nodeStatuses(nodes map[string]*api.Node, inputs []Input, leader string) []satl.NodeStatus {
	running := make(map[string]int)
	for _, in := range inputs {
		for _, t := range in.Tasks {
			if t.Status.State == api.TaskStateRunning && !in.Silent[t.ID] {
				running[t.NodeID]++
			}
		}
	}
	all := make([]satl.NodeStatus, 0, len(nodes))
	for id, n := range nodes {
		all = append(all, satl.NodeStatus{
			ID: id, Name: objects.HostName(n), Role: swarm.NodeRole(objects.Lower(n.Role)), Leader: id == leader,
			State: swarm.NodeState(objects.Lower(n.Status.State)), Availability: swarm.NodeAvailability(objects.Lower(n.Spec.Availability)),
			DownSince: downSince(n), Tasks: running[id],
		})
	}
	slices.SortFunc(all, func(a, b satl.NodeStatus) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return all
}

// ignoredLabels returns the warnings about the labels of a service and of its containers.
func (x Examiner) ignoredLabels(s *api.Service) []string {
	c := s.Spec.Task.GetContainer()
	if c == nil {
		return nil
	}
	return slices.Concat(x.IgnoredLabels(s.Spec.Annotations.Labels), x.IgnoredLabels(c.Labels))
}
