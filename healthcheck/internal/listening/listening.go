// SPDX-License-Identifier: BSD-2-Clause

// Package listening compares the ports of a task with its sockets: whether its published ports are open (Compare), and
// whether it has closed a port (Watch).
//
// Rules: docs/reference/health/status.md.
package listening

import (
	"cmp"
	"slices"

	"satld/internal/host/sockets"
	"satld/internal/model/condition"
	"satld/traffic/redirect"
)

// shortestRange is how many consecutive ports count as a range, whose ports an application opens on demand.
const shortestRange = 3

// firstTemporary is where the ports begin that probably are not those of servers. Clients bind UDP sockets too.
var firstTemporary = map[string]uint16{"tcp": 32768, "udp": 10000}

// Compare returns which published ports are closed, without the time, or nil if none is. The TCP
// ports in probed are those of the task's probes, which were never meant for clients unless they are published.
func Compare(published []redirect.Port, probed []uint16, servers []sockets.Server) *condition.Ports {
	type key struct {
		proto string
		port  uint16
	}
	targets, bound := map[key]bool{}, map[key][]sockets.Server{}
	for _, p := range published {
		targets[key{p.Proto, p.Target}] = true
	}
	for _, s := range servers {
		k := key{s.Proto, s.Addr.Port()}
		bound[k] = append(bound[k], s)
	}
	inRange := func(p redirect.Port) bool {
		n := 1
		for port := p.Target + 1; n < shortestRange && targets[key{p.Proto, port}]; port++ {
			n++
		}
		for port := p.Target - 1; n < shortestRange && targets[key{p.Proto, port}]; port-- {
			n++
		}
		return n == shortestRange
	}
	var r condition.Ports
	for _, p := range published {
		binding, open := reach(p, bound[key{p.Proto, p.Target}])
		closed := condition.ClosedPort{Proto: p.Proto, Published: p.Published, Target: p.Target, Bound: binding}
		switch {
		case open, p.Proto != "tcp" && p.Proto != "udp":
			r.Some = true
		case binding != condition.Nowhere || !inRange(p):
			r.Closed = append(r.Closed, closed)
		}
	}
	if r.Closed == nil {
		return nil
	}
	// An evident mistake comes first.
	slices.SortFunc(r.Closed, func(a, b condition.ClosedPort) int {
		return cmp.Or(cmp.Compare(b.Bound, a.Bound), cmp.Compare(a.Proto, b.Proto), cmp.Compare(a.Published, b.Published))
	})
	r.Closed = slices.Compact(r.Closed)
	r.Closed = r.Closed[:min(len(r.Closed), condition.MostListed)]
	for _, s := range servers {
		port := s.Addr.Port()
		spare := !targets[key{s.Proto, port}] && port < firstTemporary[s.Proto] && !(r.Some && slices.Contains(probed, port))
		if spare && s.Proto == r.Closed[0].Proto && !s.Addr.Addr().IsLoopback() && len(r.Instead) < condition.MostListed && !slices.Contains(r.Instead, port) {
			r.Instead = append(r.Instead, port)
		}
	}
	return &r
}

// reach reports whether any of the servers on a port's target accepts its clients, and else where they listen.
func reach(p redirect.Port, servers []sockets.Server) (b condition.Binding, open bool) {
	for _, s := range servers {
		switch {
		case s.Addr.Addr().IsLoopback():
			b = max(b, condition.Loopback)
		case s.IPv6Only && !p.Key().IPv6():
			b = condition.IPv6Only
		default:
			return condition.Nowhere, true
		}
	}
	return b, false
}

// Reachable returns the servers that other tasks can reach, and reports whether one is certainly no client's
// socket. before is the previous result: a UDP socket on a high port only counts once it has lasted.
func Reachable(servers, before []sockets.Server) (reachable []sockets.Server, certain bool) {
	for _, s := range servers {
		if s.Addr.Addr().IsLoopback() {
			continue
		}
		reachable = append(reachable, s)
		mayBeClient := s.Proto == "udp" && s.Addr.Port() >= firstTemporary[s.Proto]
		if !mayBeClient || slices.Contains(before, s) {
			certain = true
		}
	}
	return reachable, certain
}
