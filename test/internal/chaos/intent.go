// SPDX-License-Identifier: BSD-2-Clause

package chaos

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/shutdown"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
)

// Intent is what the operator wants. It is read from the leader, because a command's outcome can be unknown
// and a rollback automatic. So two spans overlap by the time between two reads.
type Intent struct {
	Span
	Services map[string]Service // by ID
	Nodes    map[string]Node    // by name
	Commands []schedule.Step    // that led to it; none if satld has made the change itself
}

// Service is what the operator wants of a service.
type Service struct {
	Spec   schedule.Service
	Held   bool // Spec awaits its promotion
	Paused bool // a failure has paused the update, and the operator has not resumed it
}

// Node is what the operator wants of a node.
type Node struct {
	Paused, Drained, Worker, Labelled, Unready bool
	Since                                      Time // of the drain
	Deadline                                   time.Duration
}

func (n Node) satisfies(spec schedule.Service) bool {
	on := spec[schedule.On]
	return on == schedule.OnAny || on == schedule.OnWorkers && n.Worker || on == schedule.OnLabelled && n.Labelled
}

func (n Node) takes(spec schedule.Service) bool { return !n.Paused && !n.Drained && n.satisfies(spec) }

func (in *Intent) nodeOf(t *Task) Node { return in.Nodes[t.Node.String()] }

func (in *Intent) nodesFor(spec schedule.Service) int {
	return len(filter(slices.Collect(maps.Values(in.Nodes)), func(n Node) bool { return n.takes(spec) }))
}

func (in *Intent) replicas(spec schedule.Service) int {
	if spec.Has(schedule.Global) {
		return in.nodesFor(spec)
	}
	return spec[schedule.Replicas]
}

func (h *History) intent() *Intent { return h.Intents[len(h.Intents)-1] }

// wanted reports whether a selected intent may have been in effect between from and to.
func (h *History) wanted(from, to Time, selects func(*Intent) bool) bool {
	return slices.ContainsFunc(h.Intents, func(in *Intent) bool { return in.overlaps(from, to) && selects(in) })
}

// specs returns the specs that a service has had until a time.
func (h *History) specs(id string, until Time) (specs []schedule.Service) {
	for _, in := range h.Intents {
		if s, ok := in.Services[id]; ok && in.From <= until {
			specs = append(specs, s.Spec)
		}
	}
	return specs
}

// released reports whether the operator has by then asked for a task's stop, even if no other task serves.
// An order to stop cannot be taken back.
func (h *History) released(t *Task, by Time) bool {
	moves := func(f *Fault) bool {
		return f.Op == schedule.MoveVolume && t.Revision.Has(schedule.Volume) && t.Slot == 1
	}
	return h.during(t.Started, by, moves) || h.leavesAlone(t, by) || h.wanted(t.Started, by, func(in *Intent) bool {
		s, exists := in.Services[t.ServiceID]
		spec, node, earlier := s.Spec, in.nodeOf(t), h.specs(t.ServiceID, in.From)
		if !exists {
			return len(earlier) > 0
		}
		allAtOnce := spec.AllAtOnce(in.replicas(spec))
		// A process knows only a part of the spec that it was made from.
		origins := append(filter(earlier, func(c schedule.Service) bool { return c.Revision() == t.Revision }), spec)
		return !spec.Has(schedule.Global) && !spec.Has(schedule.Replicas) || slices.ContainsFunc(origins, func(c schedule.Service) bool {
			noStandIn := allAtOnce || in.nodesFor(c) == 0 || spec.Has(schedule.Global) || spec.Has(schedule.Volume)
			return allAtOnce && !s.Held && !s.Paused && c.Template() != spec.Template() || !node.satisfies(c) ||
				node.Drained && (noStandIn || node.Since+node.Deadline <= min(by, in.To))
		})
	})
}

// leavesAlone reports whether a task's node has begun to shut down by then, and no successor can serve first.
func (h *History) leavesAlone(t *Task, by Time) bool {
	return h.during(t.Started, by, func(reboot *Fault) bool {
		if reboot.Op != schedule.Reboot || reboot.Node != t.Node {
			return false
		}
		return by >= reboot.From+shutdown.DefaultTimeout/3 ||
			h.during(reboot.From-catchUp, by, func(f *Fault) bool { return f != reboot }) ||
			h.wanted(reboot.From, by, func(in *Intent) bool {
				return slices.ContainsFunc(h.specs(t.ServiceID, in.From), func(c schedule.Service) bool {
					bound := c.Has(schedule.Global) || c.Has(schedule.Volume) || c.Has(schedule.HostPort)
					return bound || !c.FitsAll(in.replicas(c), in.nodesFor(c)-1) || c.Has(schedule.StopFirst) && in.replicas(c) == 1
				})
			})
	})
}

// nextIntent returns the intent in the leader's objects, which were last read at from.
func (h *History) nextIntent(from Time, services []swarm.Service, nodes []swarm.Node, commands []schedule.Step) (*Intent, error) {
	in := &Intent{Span{from, never}, map[string]Service{}, map[string]Node{}, commands}
	for _, stored := range services {
		var replicas uint64
		if mode := stored.Spec.Mode.Replicated; mode != nil {
			replicas = *mode.Replicas
		}
		spec, err := operator.Settings(stored.Spec.Labels, replicas)
		if err != nil {
			return nil, fmt.Errorf("spec of %s: %w", stored.Spec.Name, err)
		}
		sent := func(op schedule.Op) bool {
			return slices.ContainsFunc(commands, func(c schedule.Step) bool { return c.Op == op && c.Service == stored.Spec.Name })
		}
		// A hold is shown as a pause too.
		paused := stored.UpdateStatus != nil && stored.UpdateStatus.State == swarm.UpdateStatePaused && !spec.Has(schedule.Canaries)
		in.Services[stored.ID] = Service{
			Spec: spec, Held: h.holds(stored.ID, spec, from) && !sent(schedule.Promote),
			Paused: (paused || h.intent().Services[stored.ID].Paused) && !sent(schedule.Update) && !sent(schedule.Rollback),
		}
	}
	for _, stored := range nodes {
		spec, name := stored.Spec, stored.Description.Hostname
		n := Node{
			Paused: spec.Availability == swarm.NodeAvailabilityPause, Drained: spec.Availability == swarm.NodeAvailabilityDrain,
			Worker: spec.Role == swarm.NodeRoleWorker, Labelled: spec.Labels[operator.NodeLabel] != "", Unready: spec.Labels["satl.ready"] == "false",
		}
		if n.Drained {
			var err error
			if n.Deadline, err = time.ParseDuration(spec.Labels["satl.drain.deadline"]); err != nil {
				return nil, fmt.Errorf("deadline of %s: %w", name, err)
			}
			if n.Since = from; h.intent().Nodes[name].Drained {
				n.Since = h.intent().Nodes[name].Since
			}
		}
		in.Nodes[name] = n
	}
	return in, nil
}

// holds reports whether a service's next spec must await a promotion: it is new, and an old task serves.
func (h *History) holds(id string, spec schedule.Service, now Time) bool {
	last := h.intent().Services[id]
	same := func(c schedule.Service) bool { return c.Revision() == spec.Revision() }
	switch {
	case !spec.Has(schedule.Canaries) || spec.Has(schedule.PromoteAfter):
		return false
	case same(last.Spec):
		return last.Held
	}
	return !slices.ContainsFunc(h.specs(id, now), same) && slices.ContainsFunc(h.Tasks, func(t *Task) bool {
		return t.ServiceID == id && t.closed() == never && h.answered(t, t.Node, now-Window, now-propagation) && !h.released(t, now)
	})
}
