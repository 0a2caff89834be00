// SPDX-License-Identifier: BSD-2-Clause

package stop

import (
	"math"
	"syscall"
	"time"

	"satld/internal/host/sockets"
	"satld/internal/util/loop"
	"satld/network"
)

// Order says how to stop a container. A later order can shorten a stop, but never extends it.
type Order struct {
	Signal   syscall.Signal
	Grace    time.Duration // from the stop command, or else the signal, to SIGKILL; negative: never killed
	Announce bool          // the order can arrive before the news of the task's successor
	Planned  bool          // the task serves its clients until they are sent elsewhere
	Drain    time.Duration // from the withdrawal to the hand-over, at least
	Follow   bool          // the drain lasts while clients use the task
}

// Target is what a stop must know about its container.
type Target struct {
	Command  bool                 // it has a stop command
	Overlay  bool                 // it is a task that other nodes may send packets to
	PF       bool                 // it is a task behind pf, which hands over only the ports and connections that it knows
	Networks []network.Attachment // except for the ingress network
	Ignored  int                  // see audience.ignored
	// CachedFor is how long clients may remember its address, if no other task can take that over.
	CachedFor time.Duration
}

// Progress is what the next daemon needs to continue a stop. It is saved in the container's record.
type Progress struct {
	DrainBy    time.Time // when the fixed part of the drain ends; zero: not begun, or no drain
	InUse      bool      `json:",omitempty"` // the drain has found clients
	HandedOver bool      `json:",omitempty"` // new connections to its addresses go to other tasks
	CommandAt  time.Time `json:",omitzero"`  // when the stop command, and with it the grace period, began
	StopBy     time.Time // when the grace period ends; zero: no signal sent yet, or never killed
}

// State is a stop. Before the first Order it has only its Target, and the Progress of an earlier daemon.
type State struct {
	Target
	Progress
	Order
	Stage     Stage
	CommandBy time.Time // when the stop command is killed

	since      time.Time     // when the stage began
	confirming bool          // the other nodes were asked about the withdrawal
	confirmed  time.Duration // used of ConfirmLimit
	clients    audience
	looked     bool           // a Look has ended
	served     bool           // another task of its service serves
	signalled  syscall.Signal // the last one
}

// Event is an Order, a Sample, or Done.
type Event interface{ event() }

// Done means that an action has ended or run out of time.
type Done struct{}

// Sample is the outcome of Look. If the sockets can never be known it is empty, as if there were no clients.
type Sample struct {
	sockets.Sample
	Served bool // another task of its service serves
	Missed bool // the sockets could not be read this time
}

func (Order) event()  {}
func (Done) event()   {}
func (Sample) event() {}

// Effect is something that a stop does.
type Effect int

// The effects.
const (
	Continue Effect = iota // with the last action
	Idle                   // until the next order
	Announce
	Withdraw // from this node's pools and names, and end the probes
	Confirm  // publish the stage, and wait for all nodes
	Look     // at the sockets
	Save
	Command // start the stop command unless it runs, and wait for its end
	Signal
	Kill
	GiveUp
)

// Action replaces the one in progress.
type Action struct {
	Do    Effect
	After time.Duration // the pause before it
	Until time.Time     // when it ends at the latest; zero: no limit
}

// Step returns the stop after an event, and what to do next.
func Step(s State, e Event, now time.Time) (State, Action) {
	var a Action
	switch e := e.(type) {
	case Order:
		a = s.order(e, now)
	case Sample:
		if e.Missed {
			s.clients.miss(now)
		} else {
			s.clients.observe(e.Sample, now)
		}
		s.looked, s.served = true, e.Served
		a = s.advance(now)
	case Done:
		a = s.advance(now)
	}
	return s, a
}

func (s *State) enter(stage Stage, now time.Time, a Action) Action {
	s.Stage, s.since = stage, now
	return a
}

// order begins a stop, or shortens it.
func (s *State) order(o Order, now time.Time) Action {
	if s.Stage == Running {
		s.Order, s.clients = o, audience{networks: s.Networks, ignored: s.Ignored}
		if !s.StopBy.IsZero() {
			s.signalled = o.Signal
		}
		if s.CommandBy = s.CommandAt.Add(Finite(o.Grace)); o.Announce {
			return s.enter(Announcing, now, Action{Do: Announce, Until: now.Add(AnnounceLimit)})
		}
		return s.withdraw(now)
	}
	before := s.Order
	s.Planned, s.Follow = s.Planned && o.Planned, s.Follow && o.Follow
	if Finite(o.Grace) < Finite(s.Grace) {
		s.Grace = o.Grace
	}
	if s.Signal != syscall.SIGKILL {
		s.Signal = o.Signal
	}
	switch {
	case s.Stage == Announcing && !o.Announce, s.Stage < Saving && s.Planned != before.Planned:
		return s.withdraw(now)
	case s.Stage == Draining && s.Follow != before.Follow:
		return Action{Do: Look}
	case s.Stage == Commanding && s.Signal != syscall.SIGKILL:
		if left := s.CommandBy.Sub(now); Finite(o.Grace) < left {
			s.CommandBy = now.Add(o.Grace)
			return Action{Do: Command, Until: s.CommandBy}
		}
	case s.Stage == Commanding, s.Stage == Exiting, s.Stage == Stuck:
		return s.signal(now)
	}
	return Action{}
}

func (s *State) withdraw(now time.Time) Action {
	s.HandedOver = s.HandedOver || !s.Planned
	return s.enter(Withdrawing, now, Action{Do: Withdraw})
}

// advance continues after an action.
func (s *State) advance(now time.Time) Action {
	switch s.Stage {
	case Announcing:
		return s.withdraw(now)
	case Withdrawing:
		return s.withdrawn(now)
	case Draining:
		return s.drain(now)
	case HandingOver:
		if !s.Planned {
			return s.save(now)
		}
		return s.enter(Settling, now, Action{Do: Look})
	case Settling:
		if a, used := s.follow(now, SettleQuiet, SettleQuiet, s.since.Add(SettleLimit)); used {
			return a
		}
		return s.save(now)
	case Saving:
		return s.command(now)
	case Commanding, Signalling:
		return s.signal(now)
	case Exiting:
		return s.enter(Killing, now, Action{Do: Kill, After: poll})
	case Killing:
		if now.Sub(s.since) < KillLimit {
			return Action{Do: Kill, After: poll}
		}
		return s.enter(Stuck, now, Action{Do: GiveUp})
	}
	return Action{Do: Idle}
}

// withdrawn continues when this node sends the container nothing new.
func (s *State) withdrawn(now time.Time) Action {
	switch {
	case !s.StopBy.IsZero(), !s.CommandAt.IsZero(): // an earlier daemon has got further
		return s.save(now)
	case !s.Planned && s.PF && !s.looked:
		return Action{Do: Look} // for its ports
	case !s.Planned && s.Overlay:
		return s.enter(HandingOver, now, Action{Do: Confirm, Until: now.Add(TakeoverLimit)})
	case !s.Planned:
		return s.save(now)
	case !s.confirming && s.DrainBy.IsZero():
		s.confirming = true
		return s.enter(Withdrawing, now, Action{Do: Confirm, Until: now.Add(ConfirmLimit)})
	}
	if s.confirmed = now.Sub(s.since); s.HandedOver {
		return s.handOver(now)
	}
	if end := now.Add(s.Drain); s.DrainBy.IsZero() || s.DrainBy.After(end) { // the clock may have been set back
		s.DrainBy = end
	}
	if s.InUse { // the counters that an earlier daemon has read are lost
		s.clients.used = now
	}
	return s.enter(Draining, now, Action{Do: Look, After: max(0, s.DrainBy.Sub(now)-QuietTime)})
}

// drain waits for clients that still know the task: for the fixed time, and then while they use it.
func (s *State) drain(now time.Time) Action {
	begun, end := s.DrainBy.Add(-s.Drain), s.DrainBy
	seemsIdle := s.served && s.clients.last.Accepted > 0 && !s.clients.leavesAt(QuietTime).After(now)
	if s.Follow && (s.clients.last.Datagrams > 0 || seemsIdle) {
		end = loop.Later(end, begun.Add(WatchTime))
	}
	// A client that has cached several addresses may not have used this one lately, and would be refused.
	hadClients := s.clients.last.Accepted > 0 || s.clients.last.Datagrams > 0
	if cached := begun.Add(s.CachedFor); s.Follow && s.served && hadClients && now.Before(cached) {
		return Action{Do: Look, After: min(poll, cached.Sub(now))}
	}
	if now.Before(end) {
		return Action{Do: Look, After: end.Sub(now)}
	}
	if a, used := s.follow(now, QuietTime, poll, begun.Add(DrainLimit)); used && s.Follow {
		s.InUse = true
		return a
	}
	// pf keeps a direct connection on the task only if it has seen one of its packets during the
	// drain. The hand-over would reset the others, which is worth it only for new clients.
	if s.PF && s.clients.silentSince(begun) && now.Sub(s.clients.arrived) >= QuietTime {
		return s.save(now)
	}
	return s.handOver(now)
}

// follow returns the next look at a task that clients have used within quiet. If no other task serves, they
// have nowhere to go, and waiting would only delay a removal or a successor.
func (s *State) follow(now time.Time, quiet, every time.Duration, end time.Time) (a Action, used bool) {
	left := s.clients.leavesAt(quiet)
	return Action{Do: Look, After: min(every, end.Sub(now), left.Sub(now))}, s.served && now.Before(end) && left.After(now)
}

func (s *State) handOver(now time.Time) Action {
	s.HandedOver = true
	return s.enter(HandingOver, now, Action{Do: Confirm, Until: now.Add(ConfirmLimit - s.confirmed)})
}

func (s *State) save(now time.Time) Action { return s.enter(Saving, now, Action{Do: Save}) }

// command runs the stop command, unless an earlier daemon has begun it.
func (s *State) command(now time.Time) Action {
	if !s.Command || s.Signal == syscall.SIGKILL || s.Grace == 0 || !s.CommandAt.IsZero() || s.signalled != 0 {
		return s.signal(now)
	}
	limit := s.Grace
	if limit < 0 {
		limit = EndlessCommand
	}
	s.CommandAt, s.CommandBy = now, now.Add(limit)
	return s.enter(Commanding, now, Action{Do: Command, Until: s.CommandBy.Add(DyingTime)})
}

// signal sends the stop signal unless that is done, and then lets the grace period pass.
func (s *State) signal(now time.Time) Action {
	if s.signalled != s.Signal {
		s.signalled = s.Signal
		return s.enter(Signalling, now, Action{Do: Signal})
	}
	if s.Grace < 0 {
		return s.enter(Exiting, now, Action{Do: Idle})
	}
	left := s.Grace
	if !s.StopBy.IsZero() {
		left = max(0, min(left, s.StopBy.Sub(now)))
	} else if !s.CommandAt.IsZero() {
		left = min(left, max(s.CommandBy.Sub(now), SignalReserve))
	}
	s.StopBy = now.Add(left)
	return s.enter(Exiting, now, Action{Do: Kill, After: left})
}

// Finite returns a grace period, or the longest possible one if it has no end.
func Finite(grace time.Duration) time.Duration {
	if grace < 0 {
		return math.MaxInt64
	}
	return grace
}
