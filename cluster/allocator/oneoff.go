// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"cmp"
	"maps"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/identity"
	"github.com/moby/swarmkit/v2/manager/scheduler"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/internal/volumestate"
	"satld/internal/model/diskspace"
	"satld/internal/model/facts"
	"satld/internal/model/oneoff"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/orchestrator"
	"satld/swarmspec"
)

// PlanOneOff returns the order for a one-off command of a service, with its node. self is the ID of this node,
// and req.Node is an ID too. It writes nothing, so any manager can call it.
func PlanOneOff(s *store.MemoryStore, serviceID, self string, req oneoff.Request) (o oneoff.Order, err error) {
	var service *api.Service
	s.View(func(tx store.ReadTx) { service = store.GetService(tx, serviceID) })
	if service == nil {
		return o, fault.NotFound("service %s not found", serviceID)
	}
	return PlanOneOffAs(s, service, self, req)
}

// PlanOneOffAs is PlanOneOff for a service that the store may lack, or have with another spec.
func PlanOneOffAs(s *store.MemoryStore, service *api.Service, self string, req oneoff.Request) (o oneoff.Order, err error) {
	s.View(func(tx store.ReadTx) { o, err = planOneOff(tx, service, self, req) })
	return o, err
}

func planOneOff(tx store.ReadTx, s *api.Service, self string, req oneoff.Request) (oneoff.Order, error) {
	volumes, err := volumestate.Read(tx)
	if err != nil {
		return oneoff.Order{}, err
	}
	v := allocView{
		services: slices.Collect(storepeek.EachService(tx)), nodes: slices.Collect(storepeek.EachNode(tx)),
		tasks: slices.Collect(storepeek.EachTask(tx)), volumes: volumes,
	}
	t, err := placeOneOff(v, s, self, req)
	if err != nil {
		return oneoff.Order{}, err
	}
	networks := make(map[string]*api.Network)
	for n := range storepeek.EachNetwork(tx) {
		networks[n.ID] = n
	}
	// The command gets no traffic, although its service may have a route.
	t.Networks = slices.DeleteFunc(attachments(t, s, networks), func(at *api.NetworkAttachment) bool { return at.Network.Spec.Ingress })

	o := oneoff.Order{Request: req, Task: oneoff.Task{Task: t}}
	for _, ref := range t.Spec.GetContainer().Secrets {
		secret := store.GetSecret(tx, ref.SecretID)
		if secret == nil {
			return o, fault.Conflict("secret %s no longer exists", ref.SecretName)
		}
		o.Secrets = append(o.Secrets, *secret)
	}
	for _, ref := range t.Spec.GetContainer().Configs {
		config := store.GetConfig(tx, ref.ConfigID)
		if config == nil {
			return o, fault.Conflict("config %s no longer exists", ref.ConfigName)
		}
		o.Configs = append(o.Configs, *config)
	}
	return o, nil
}

// placeOneOff returns the task that a one-off command is modeled on, with its slot and node.
func placeOneOff(v allocView, s *api.Service, self string, req oneoff.Request) (*api.Task, error) {
	p, name := newVolumePlacer(v), s.Spec.Annotations.Name
	replica := p.replicaFor(v.tasks, s, req)
	t := oneOffTask(s, replica, req.Slot)
	at := p.place(t)
	if at.wait != "" {
		return nil, fault.Conflict("cannot run a command of service %s: %s", name, at.wait)
	}
	home, preferred := at.nodeID, self
	if replica != nil {
		preferred = replica.NodeID
		// The placer does not follow data of which each node has its own, as those of a global service do.
		bindsOwnNode := t.NodeID != "" && hasBinds(t)
		if hasVolumes(t) || bindsOwnNode {
			home = cmp.Or(home, replica.NodeID)
		}
	}

	hasData := home != ""
	hasRun := hasData || replica != nil
	elsewhere := req.Node != "" && req.Node != home
	ownCommand := len(req.Command)+len(req.Entrypoint) == 0
	startsServer := ownCommand && !traits.LifetimeOf(&s.Spec).IsJob()
	if req.Spec != nil { // the tools and migrations of a Compose file have their commands there
		startsServer = startsServer && replica != nil && replica.Status.State <= api.TaskStateRunning
	}
	switch {
	case req.Slot > 1 && !hasRun:
		return nil, fault.NotFound("service %s has no replica %d", name, req.Slot)
	case hasData && elsewhere:
		return nil, fault.Conflict("service %s has its data on node %s, not on node %s", name, p.host(home), p.host(req.Node))
	case hasData && startsServer:
		return nil, fault.Conflict("a second instance of service %s could corrupt its data: name a command to run", name)
	}

	candidates := append([]string{preferred, self}, slices.Sorted(maps.Keys(p.nodes))...)
	if only := cmp.Or(home, req.Node); only != "" {
		candidates = []string{only}
	}
	first := candidates[0]
	roomy := filter(candidates, func(id string) bool { return !hasFullDisk(p.nodes[id]) })
	candidates = slices.Concat(roomy, candidates)
	// Other nodes stay candidates: one may have got an external volume since its report, and refuses the command otherwise.
	for _, id := range slices.Concat(p.withExternal(t, candidates), candidates) {
		if refusal(t, p.nodes[id]) != "" {
			continue
		}
		t.NodeID = id
		if hasRun && !createsSources(replica, id) {
			createNoSources(t, v.services, p.dirs.inUse(t))
		}
		return t, nil
	}
	return nil, fault.Conflict("no node can run a command of service %s: node %s %s", name, p.host(first), refusal(t, p.nodes[first]))
}

func hasFullDisk(n *api.Node) bool {
	return diskspace.StateIsFull(swarmspec.EngineLabel(n, diskspace.Label))
}

// replicaFor returns the task that a one-off command runs beside, or nil. It prefers the requested node, then
// the first slot, then a task that runs, and then the newest one.
func (p *volumePlacer) replicaFor(all []*api.Task, s *api.Service, req oneoff.Request) *api.Task {
	tasks := filter(all, func(t *api.Task) bool { return t.ServiceID == s.ID && p.nodes[t.NodeID] != nil })
	if req.Slot != 0 {
		tasks = filter(tasks, func(t *api.Task) bool { return t.Slot == req.Slot })
	}
	if len(tasks) == 0 {
		return nil
	}
	prefer := func(keep func(*api.Task) bool) {
		if kept := filter(tasks, keep); len(kept) > 0 {
			tasks = kept
		}
	}
	prefer(func(t *api.Task) bool { return t.NodeID == req.Node })
	// The slot does not depend on which replica is healthy, since each may have other data.
	first := slices.MinFunc(tasks, func(a, b *api.Task) int { return cmp.Compare(a.Slot, b.Slot) }).Slot
	prefer(func(t *api.Task) bool { return t.Slot == first })
	prefer(func(t *api.Task) bool { return t.Status.State == api.TaskStateRunning })
	return slices.MaxFunc(tasks, records.OldestFirst)
}

// oneOffTask returns a successor of a replica, which may be nil, for the placer.
func oneOffTask(s *api.Service, replica *api.Task, slot uint64) *api.Task {
	t := &api.Task{
		ID: identity.NewID(), ServiceID: s.ID, ServiceAnnotations: s.Spec.Annotations, Spec: *s.Spec.Task.Copy(), SpecVersion: s.SpecVersion,
		Slot: slot, DesiredState: api.TaskStateRunning,
	}
	if p := t.Spec.Placement; p != nil { // a service is often stopped for such a command
		p.Constraints = facts.Constraints(p.Constraints)
	}
	if s.JobStatus != nil {
		t.JobIteration = &s.JobStatus.JobIteration
	}
	if replica == nil {
		if s.Spec.GetReplicated() != nil {
			t.Slot = max(slot, 1)
		}
		return t
	}
	t.Slot = replica.Slot
	if s.Spec.GetGlobal() != nil || s.Spec.GetGlobalJob() != nil {
		t.NodeID = replica.NodeID
	}
	return t
}

// createsSources reports whether a replica, which may be nil, has yet to create its directories on a node.
func createsSources(replica *api.Task, nodeID string) bool {
	if replica == nil || replica.NodeID != nodeID {
		return false
	}
	notStarted := replica.Status.State < api.TaskStateRunning || len(taskstate.Of(replica).Awaits) > 0
	return notStarted && replica.Annotations.Labels[swarmspec.LabelInUse] == ""
}

// createNoSources makes a missing source of a bind mount an error, instead of an empty directory. A source
// that is new in a Compose file is still created.
func createNoSources(t *api.Task, deployed []*api.Service, inUse []string) {
	for _, s := range deployed {
		if c := s.Spec.Task.GetContainer(); c != nil {
			for _, m := range c.Mounts {
				inUse = append(inUse, m.Source)
			}
		}
	}
	for _, m := range t.Spec.GetContainer().Mounts {
		if m.BindOptions != nil && slices.Contains(inUse, m.Source) {
			m.BindOptions.CreateMountpoint = false
		}
	}
}

// refusal returns why a node cannot run a one-off command, or "".
func refusal(t *api.Task, n *api.Node) string {
	placed := orchestrator.PlaceImage(t, true)
	var platforms scheduler.PlatformFilter
	switch {
	case n == nil || n.Status.State == api.NodeStatus_DOWN:
		return "is down"
	case swarmspec.ShutsDown(n):
		return "is shutting down"
	case n.Spec.Availability != api.NodeAvailabilityActive:
		return "is drained or paused"
	case !orchestrator.Allows(t.Spec.Placement, n):
		return "does not meet the service's placement constraints"
	case !orchestrator.Allows(placed.Spec.Placement, n), platforms.SetTask(placed) && !platforms.Check(&scheduler.NodeInfo{Node: n}):
		return "cannot run the image's platform"
	}
	return ""
}
