// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"slices"

	"satld/traffic"
	"satld/traffic/redirect"
)

// pool identifies a set of backends that share connections: those of a service in a network,
// behind a published port, or, with neither, all of them.
type pool struct {
	service string
	network string
	port    redirect.Key
}

func poolsOf(b traffic.Backend) []pool {
	pools := []pool{{service: b.ServiceID}}
	for _, e := range b.Endpoints {
		pools = append(pools, pool{service: b.ServiceID, network: e.NetworkID})
	}
	for _, p := range b.Ports {
		pools = append(pools, pool{service: b.ServiceID, port: p.Key()})
	}
	return pools
}

// avoidSilence gives the traffic of each service to the tasks that are most likely to answer: those on nodes
// that do, or else those whose machines were not away, or else those whose machines are back, or else all.
// The tasks in suspected are also in avoided. See divert and keepLastResorts.
func avoidSilence(backends []traffic.Backend, verdicts map[string]Verdict, avoided, suspected map[string]bool, silent map[string]traffic.Backend, own []traffic.Backend) {
	for _, worse := range []map[string]bool{avoided, suspected} {
		keepLastResorts(backends, silent, worse, own)
		divert(backends, verdicts, worse, own)
	}
	keepLastResorts(backends, silent, nil, own)
	for i, b := range backends {
		backends[i].Lost = suspected[b.TaskID] && b.Stage == traffic.HandedOver && !b.Serving
	}
}

// divert moves the traffic of tasks on silent or suspected nodes to other tasks of their services,
// and changes backends and verdicts accordingly. A suspicion never empties a pool. suspected has
// task IDs, and own the backends of this node.
func divert(backends []traffic.Backend, verdicts map[string]Verdict, suspected map[string]bool, own []traffic.Backend) {
	if !slices.ContainsFunc(backends, func(b traffic.Backend) bool { return suspected[b.TaskID] || verdicts[b.TaskID] == Silent }) {
		return
	}
	serving, fallback := make(map[pool]bool), make(map[pool]bool)
	for _, b := range slices.Concat(own, backends) {
		if b.Process && !suspected[b.TaskID] {
			for _, p := range poolsOf(b) {
				serving[p] = serving[p] || b.Serving
				fallback[p] = fallback[p] || b.Serving || b.Unhealthy && b.FailOpen
			}
		}
	}
	covers := func(others map[pool]bool, b traffic.Backend) bool {
		return !slices.ContainsFunc(poolsOf(b), func(p pool) bool { return !others[p] })
	}
	for i, b := range backends {
		switch {
		case b.LastResort:
		case verdicts[b.TaskID] == Silent && serving[pool{service: b.ServiceID}]:
			b.Stage = traffic.HandedOver
		case !suspected[b.TaskID] || b.Stage == traffic.Ended:
		case covers(serving, b):
			b.Serving, b.Unhealthy, b.Fit, b.Stage, verdicts[b.TaskID] = false, false, false, traffic.HandedOver, Silent
		case b.Unhealthy && covers(fallback, b):
			b.Unhealthy, verdicts[b.TaskID] = false, Silent
		}
		backends[i] = b
	}
}

// keepLastResorts puts the tasks of silent nodes back into traffic if no other task of their service gets
// any: containers outlive their daemon, and its connections. silent has their lastKnown backends, by task ID.
// The tasks in ignored neither count nor return.
func keepLastResorts(backends []traffic.Backend, silent map[string]traffic.Backend, ignored map[string]bool, own []traffic.Backend) {
	getsTraffic := func(b traffic.Backend) bool {
		return !ignored[b.TaskID] && b.Process && (b.Serving || b.Unhealthy && b.FailOpen)
	}
	served := make(set[string])
	for _, b := range slices.Concat(own, backends) {
		served[b.ServiceID] = served[b.ServiceID] || getsTraffic(b)
	}
	for i, b := range backends {
		if last := silent[b.TaskID]; getsTraffic(last) && !served[b.ServiceID] {
			last.LastResort = true
			backends[i] = last
		}
	}
}
