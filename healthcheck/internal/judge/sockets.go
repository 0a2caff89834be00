// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"reflect"
	"slices"
	"time"

	"satld/healthcheck/internal/listening"
	"satld/healthcheck/taskhealth"
	"satld/internal/host/sockets"
	"satld/internal/model/condition"
	"satld/traffic/redirect"
)

// This file finds out whether clients can reach a task that passes its probes. It compares the published ports and
// that of its routes with the task's sockets. A task without such ports is watched until it listens for the first time.
//
// Rules: docs/reference/health/status.md.

// The time between two looks. It grows, because on FreeBSD each look runs netstat(1).
const (
	firstPortCheck  = 2 * time.Second
	closedPortCheck = 15 * time.Second // the longest while no port is open
	openPortCheck   = time.Minute

	// Traffic may wait for a closed port to open. So the pause is a share of the time that it has taken so far.
	quickPortCheck = 50 * time.Millisecond
	portCheckShare = 10
)

// socketWatch is the state of the role Sockets.
type socketWatch struct {
	begun     time.Time
	pause     time.Duration    // before the next look
	reachable []sockets.Server // at the last look
	routed    bool             // as of the last step that has looked at that
}

// clientPorts returns the published ports, and that of the routes as one without a published number.
func (t *Task) clientPorts(facts taskhealth.Facts) []redirect.Port {
	if !facts.Route.Exists {
		return t.setup.Ports
	}
	return append(slices.Clip(t.setup.Ports), redirect.Port{Proto: "tcp", Target: facts.Route.Port})
}

// clientTCP returns the TCP ports on which the task is known to get clients.
func (s *step) clientTCP() (targets []uint16) {
	for _, port := range s.clientPorts(s.facts) {
		if port.Proto == "tcp" && port.Target != 0 {
			targets = append(targets, port.Target)
		}
	}
	return targets
}

// followRoute begins the watch again if a running task has gained or lost its routes.
func (s *step) followRoute() {
	if s.sockets.routed == s.facts.Route.Exists {
		return
	}
	if s.sockets.routed = s.facts.Route.Exists; !s.sockets.routed {
		s.evidence.Closed = nil
	}
	if s.Needs(taskhealth.Sockets, s.facts) {
		s.do(Abandon, taskhealth.Sockets, Regular)
		s.beginSockets()
	}
}

// needsSockets reports whether the probes leave open that a task in traffic can be reached.
func (t *Task) needsSockets(facts taskhealth.Facts) bool {
	if len(t.setup.Ports) > 0 || facts.Route.Exists {
		return t.setup.UnprobedPort || facts.Route.Unprobed || t.setup.DualStack
	}
	// An unhealthy server may have closed its socket.
	probeIsClient := t.Probes[taskhealth.Live].Rules.Connects || t.Probes[taskhealth.Ready].Rules.Connects
	return facts.Rules.Traffic.WatchesSockets && facts.Serves && !probeIsClient
}

func (s *step) beginSockets() {
	s.sockets = socketWatch{begun: s.now, pause: firstPortCheck, routed: s.facts.Route.Exists}
	if s.facts.Rules.Traffic.WatchesSockets && len(s.clientPorts(s.facts)) > 0 {
		s.sockets.pause = 0
	}
	s.nextSocketLook()
}

func (s *step) nextSocketLook() { s.wait(taskhealth.Sockets, Regular, s.now.Add(s.sockets.pause)) }

func (t *Task) socketsAttempt() Attempt {
	a := Attempt{With: taskhealth.Sockets, AfterPass: taskhealth.Look{At: taskhealth.TCPServers}}
	isUDP := func(p redirect.Port) bool { return p.Proto == "udp" }
	if len(t.setup.Ports) == 0 && !t.sockets.routed || slices.ContainsFunc(t.setup.Ports, isUDP) {
		a.AfterPass.At = taskhealth.AllServers
	}
	return a
}

func (s *step) socketsSeen(sight taskhealth.Sight) {
	if len(s.clientPorts(s.facts)) > 0 {
		s.comparePorts(sight)
	} else {
		s.awaitListener(sight)
	}
}

func (s *step) comparePorts(sight taskhealth.Sight) {
	var closed *condition.Ports
	switch sight.Reading {
	case taskhealth.Unknown:
		s.evidence.Sockets, s.evidence.Closed = taskhealth.SocketsUnreadable, nil
		return
	case taskhealth.Read:
		closed = listening.Compare(s.clientPorts(s.facts), s.setup.ProbedPorts, sight.Servers)
	}
	w := &s.sockets
	longest, age := openPortCheck, s.now.Sub(w.begun)
	if closed != nil && (!closed.Some || s.evidence.Closed == nil) {
		longest = closedPortCheck
	}
	if s.facts.Rules.Traffic.WatchesSockets && closed != nil {
		w.pause = min(max(age/portCheckShare, quickPortCheck), longest)
	} else {
		w.pause = min(max(2*w.pause, firstPortCheck), longest)
	}
	mayBeStarting := closed != nil && !closed.Some && age < firstPortCheck
	if sight.Reading == taskhealth.Read && !mayBeStarting {
		s.setClosed(closed)
	}
	s.nextSocketLook()
}

// setClosed takes the result of a comparison. An equal one changes nothing, not even the pointer.
func (s *step) setClosed(closed *condition.Ports) {
	e := &s.evidence
	if closed != nil {
		if closed.Since = s.now.UTC(); e.Closed != nil && e.Closed.Some == closed.Some {
			closed.Since = e.Closed.Since
		}
	}
	if e.Sockets = taskhealth.SocketsCompared; !reflect.DeepEqual(closed, e.Closed) {
		e.Closed = closed
	}
}

// awaitListener keeps NoListener set until the task listens.
func (s *step) awaitListener(sight taskhealth.Sight) {
	if sight.Reading == taskhealth.Unknown {
		s.evidence.Sockets = taskhealth.SocketsUnreadable
		return
	}
	w, listens := &s.sockets, false
	if w.reachable, listens = listening.Reachable(sight.Servers, w.reachable); listens {
		s.evidence.NoListener, s.evidence.Sockets = false, taskhealth.SocketsOpen
		return
	}
	if sight.Reading == taskhealth.Read && len(w.reachable) == 0 {
		s.evidence.NoListener = true
	}
	// The pause grows slowly, so that a server with a long start is not taken for a worker much longer.
	w.pause = min(w.pause+w.pause/4, openPortCheck)
	s.nextSocketLook()
}
