// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
)

// quorum is the majority that planned stops must leave to the members of a service. See docs/reference/scheduling.md.
// The zero value is that of a service without this rule.
type quorum struct {
	needed  int
	serving map[uint64]*api.Task // by slot: those that are known to serve, and stay
	missing []*slot
	stale   bool // a node has yet to confirm whether its member serves
}

const (
	// fewestMembers is the size from which a majority survives the stop of one member.
	fewestMembers = 3
	// rejoinTime is how long the members get to find each other after one has started.
	rejoinTime = 30 * time.Second
)

func (s *snapshot) hasMembers() bool { return traits.OfService(&s.Service.Spec).Members }

func (s *snapshot) findQuorum() quorum {
	if s.replicas() < fewestMembers || !s.hasMembers() || !s.hasPreset() {
		return quorum{}
	}
	q := quorum{serving: map[uint64]*api.Task{}}
	for _, sl := range s.slots {
		if s.surplus[sl.key] || len(sl.tasks) == 0 {
			continue
		}
		t := firstOf(sl.live(), func(t *api.Task) bool { return s.standing(t) > silent && !s.shutsDown(t) })
		if t != nil && !s.unreported(t) {
			q.serving[t.Slot] = t
			continue
		}
		q.missing, q.stale = append(q.missing, sl), q.stale || t != nil
	}
	q.needed = int(s.replicas()/2 + 1) //nolint:gosec // the API limits the replicas
	return q
}

func (q quorum) lost() bool { return len(q.serving) < q.needed }

// survives reports whether a majority serves without a task.
func (q quorum) survives(t *api.Task) bool {
	if q.serving[t.Slot] == t {
		return len(q.serving) > q.needed
	}
	return !q.lost()
}

// bindsToQuorum reports whether the stop of a task needs a majority of the others.
func (s *snapshot) bindsToQuorum(t *api.Task) bool {
	if s.quorum().needed == 0 || !isLive(t) {
		return false
	}
	sl, node := s.slotOf(t), s.Nodes[t.NodeID]
	if node == nil || isDown(node) {
		return false
	}
	statusIsStale := s.awaitsReport(t) || t.DesiredState == api.TaskStateRunning && s.mayServeUnseen(t)
	if !serving(t) && !s.mayOnlyBeBusy(t) && !statusIsStale {
		return false
	}
	if slices.ContainsFunc(sl.live(), func(o *api.Task) bool { return o != t && s.standing(o) > silent }) {
		return false // the user has chosen start-first
	}
	switch { // what the operator has asked for
	case s.surplus[sl.key], s.volumeLost(t):
		return false
	case draining(node) && drainLimit(node) == 0:
		return false
	}
	return !s.outdated[t.ID] || !s.replacesAllAtOnce(t)
}

// mayOnlyBeBusy reports whether a withdrawn member passes its probe late, or its late probe may still be waiting.
func (s *snapshot) mayOnlyBeBusy(t *api.Task) bool {
	c := condition.Of(t)
	inDoubt := c.Stalled && s.now.Sub(since(t)) < condition.Patience
	return withdrawn(t) && (inDoubt || c.Overload != condition.NoOverload)
}

// holdsQuorum reports whether keepQuorum would drop a change that only stops t.
func (s *snapshot) holdsQuorum(t *api.Task) bool {
	return !s.quorum().survives(t) && s.bindsToQuorum(t)
}

// keepQuorum drops each change that would leave fewer than a majority of the members serving.
func (s *snapshot) keepQuorum(changes []Change) (allowed []Change) {
	if len(changes) == 0 || s.quorum().needed == 0 {
		return changes
	}
	stopsOne := false
	for _, c := range changes {
		member := s.memberStoppedBy(c)
		if member == nil {
			allowed = append(allowed, c)
			continue
		}
		if stopsOne || s.holdsQuorum(member) {
			continue // the next plan counts again
		}
		for _, other := range s.quorum().serving {
			if other != member {
				c.majority = append(c.majority, other)
			}
		}
		allowed, stopsOne = append(allowed, c), true
	}
	return allowed
}

// memberStoppedBy returns the task that a change stops although the quorum binds it, or nil.
func (s *snapshot) memberStoppedBy(c Change) *api.Task {
	for _, updated := range c.Update {
		t := firstOf(s.slotOf(updated).live(), func(t *api.Task) bool { return t.ID == updated.ID })
		if t != nil && toldToStop(updated) && s.bindsToQuorum(t) {
			return t
		}
	}
	return nil
}

// missingMembers names the members that do not serve, for people. It omits the slot of t.
func (s *snapshot) missingMembers(t *api.Task) string {
	const mostNamed = 5
	var names []string
	for _, sl := range s.quorum().missing {
		if sl.key.number != t.Slot {
			names = append(names, Name(sl.last()))
		}
	}
	switch {
	case len(names) == 0:
		return "the new replicas"
	case len(names) > mostNamed:
		return fmt.Sprintf("%s and %d more", strings.Join(names[:mostNamed], ", "), len(names)-mostNamed)
	}
	return strings.Join(names, ", ")
}

// awaitsMember reports whether the quorum needs a task until a member serves that is on its way.
func (s *snapshot) awaitsMember(t *api.Task) bool {
	return s.holdsQuorum(t) && slices.ContainsFunc(s.quorum().missing, s.isPresent)
}

// isPresent reports whether a member has a task on a node that stays, and no client has stopped it.
func (s *snapshot) isPresent(sl *slot) bool {
	return slices.ContainsFunc(sl.live(), func(t *api.Task) bool { return occupies(t) && !s.shutsDown(t) && !condition.Held(t) })
}

// updatesAtOnce reports whether a broken member is updated without its turn. No new task may pass until a majority is new.
func (s *snapshot) updatesAtOnce(p *progress) bool {
	mayWork := func(t *api.Task) bool {
		return t.Status.State == api.TaskStateRunning && condition.Of(t).Health != condition.Replaceable
	}
	return s.quorum().lost() && !slices.ContainsFunc(p.old, mayWork)
}

// mayRestartMember decides about an unhealthy member while no majority serves. Its probe may only say just that.
// Nor can it wait for the usual turn, because a successor may not pass until the next one is replaced.
func (s *snapshot) mayRestartMember(own *slot, t *api.Task) bool {
	present, lastStart := 0, time.Time{}
	for _, sl := range s.slots {
		if s.isPresent(sl) {
			present++
		}
		if sl == own {
			continue
		}
		for _, o := range sl.live() {
			if sl.granted(o, s.now) {
				return false
			}
			if !withdrawn(o) {
				lastStart = loop.Later(lastStart, since(o))
			}
		}
	}
	if s.now.Sub(since(t)) >= traits.MemberPatience {
		return true
	}
	return present >= s.quorum().needed && s.now.Sub(lastStart) >= rejoinTime
}
