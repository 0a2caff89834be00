// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"satld/cluster/peers"
	"satld/internal/model/datapath"
	"satld/internal/util/loop"
	"satld/internal/util/nested"
	"satld/network/wireguard"
)

// A broken path is found after at most pathInterval and seven rounds: 12 s.
const (
	pathInterval = 5 * time.Second  // between the rounds for a path whose state is settled
	pathRound    = time.Second      // how long a round waits for answers
	meetInterval = 10 * time.Second // between the calls of Exchange.meet for a node
)

// Tunnels are this node's ends of overlay networks. *network.Manager implements it.
type Tunnels interface {
	// PathKind returns the kind of an overlay network, and whether this node is in it.
	PathKind(networkID string) (datapath.Kind, bool)
	// Probe sends probes in a network, and returns those that are answered before ctx is done.
	Probe(ctx context.Context, networkID string, probes []datapath.Probe) ([]datapath.Probe, error)
}

// path leads to a node, in all networks of a kind.
type path struct {
	node string
	kind datapath.Kind
}

// PathChecker checks the data paths to the nodes that have serving tasks in overlay networks. Only there
// is a network sure to be set up, and only there is traffic to move.
type PathChecker struct {
	exchange *Exchange
	memory   *PathMemory
	states   map[path]datapath.State // without the zero ones; belongs to run
	met      map[string]time.Time    // when meet was last called, by node ID; likewise
	meetings sync.WaitGroup
	failing  bool // the last round could not send its probes

	mu       sync.Mutex
	losses   peers.Losses
	problems []datapath.Problem
	changed  loop.Signal // of losses
	// Reported gets a value when the result of Problems has changed.
	Reported chan struct{}
}

// Losses implements Observer.Losses.
func (c *PathChecker) Losses() (peers.Losses, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.losses, c.changed.Next()
}

// Problems returns the broken paths to nodes that answer, and have tasks behind them.
func (c *PathChecker) Problems() []datapath.Problem {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.problems
}

// Warnings describes Problems. A worker knows other nodes only by their addresses.
func (c *PathChecker) Warnings() (lines []string) {
	for _, p := range c.Problems() {
		lines = append(lines, p.Describe("this node", func(id string) string { return cmp.Or(c.exchange.held.node(id).Host, id) }))
	}
	return lines
}

// run checks until ctx is done.
func (c *PathChecker) run(ctx context.Context) error {
	defer c.meetings.Wait()
	// A new daemon does not know what the last one has found, so it begins as soon as it knows the nodes.
	if page, changed := c.exchange.Applied.Get(); page.Nodes == nil {
		loop.Wait(ctx, changed, -1)
	}
	for next, due := time.Now(), time.Now(); loop.Sleep(ctx, time.Until(next)); {
		now := time.Now()
		all := !now.Before(due)
		if all {
			due = now.Add(pathInterval)
		}
		c.round(ctx, all)
		next = due
		for _, s := range c.states {
			if !s.Settled() {
				next = now.Add(pathRound)
			}
		}
	}
	return nil
}

// round probes all paths, or only those whose states are not settled.
func (c *PathChecker) round(ctx context.Context, all bool) {
	page, _ := c.exchange.Applied.Get()
	nodes := make(map[string]peers.Peer, len(page.Nodes))
	for _, p := range page.Nodes {
		nodes[p.ID] = p
	}
	kindOf, tasks := c.kinds(), make(map[path][]datapath.Target)
	for _, e := range c.exchange.servingEntries() {
		for _, at := range e.Backend.Endpoints {
			if kind, ok := kindOf(at.NetworkID); ok && at.Addr.Is4() {
				p := path{e.NodeID, kind}
				tasks[p] = append(tasks[p], datapath.Target{NetworkID: at.NetworkID, Addr: at.Addr})
			}
		}
	}
	// A verdict outlasts the node's tasks, so that their successors get no traffic either.
	maps.DeleteFunc(c.states, func(p path, s datapath.State) bool {
		return nodes[p.node].ID == "" || tasks[p] == nil && (s.Loss == datapath.None || c.addressesOf(p, kindOf) == nil)
	})
	probes, doubted := make(map[path][]datapath.Probe), make(map[string]peers.Peer)
	for _, p := range slices.AppendSeq(slices.Collect(maps.Keys(tasks)), maps.Keys(c.states)) {
		s, known := c.states[p]
		if !all && s.Settled() {
			continue
		}
		var own []datapath.Target
		if known {
			own, doubted[p.node] = c.addressesOf(p, kindOf), nodes[p.node]
		}
		probes[p] = s.Probes(targets(tasks[p], own))
	}
	answered, present := c.send(ctx, probes, doubted)
	if ctx.Err() != nil {
		return
	}
	for p, sent := range probes {
		sent = slices.DeleteFunc(sent, func(probe datapath.Probe) bool { return !answered[probe] })
		if len(sent) == 0 && present[p.node] && !p.kind.Encrypted {
			c.meet(ctx, nodes[p.node])
		}
		c.record(p, c.states[p].After(sent, tasks[p] != nil && present[p.node]))
	}
	c.publish(tasks, kindOf)
}

// meet calls Exchange.meet in the background, in case one of the nodes takes the other's packets for a stranger's.
func (c *PathChecker) meet(ctx context.Context, p peers.Peer) {
	maps.DeleteFunc(c.met, func(_ string, at time.Time) bool { return time.Since(at) >= meetInterval })
	if _, recently := c.met[p.ID]; recently || c.exchange.Senders == nil {
		return
	}
	c.met[p.ID] = time.Now()
	c.meetings.Go(func() { c.exchange.meet(ctx, p) })
}

// kinds returns Tunnels.PathKind for one round, with the ports that other nodes see.
func (c *PathChecker) kinds() func(networkID string) (datapath.Kind, bool) {
	known := make(map[string]datapath.Kind)
	return func(id string) (datapath.Kind, bool) {
		if kind, ok := known[id]; ok {
			return kind, true
		}
		kind, ok := c.exchange.Tunnels.PathKind(id)
		if kind.Encrypted {
			kind.Port = wireguard.FirstPort
		}
		if ok {
			known[id] = kind
		}
		return kind, ok
	}
}

// servingEntries returns the tasks that serve on other nodes which answer.
func (t *Exchange) servingEntries() (entries []*peers.Entry) {
	t.held.mu.Lock()
	for _, v := range t.held.items[peers.KindEntry] {
		if v.Entry.ShouldServe() {
			entries = append(entries, v.Entry)
		}
	}
	t.held.mu.Unlock()
	return slices.DeleteFunc(entries, func(e *peers.Entry) bool {
		v := t.Observer.Verdict(e.Backend.TaskID)
		return v != peers.Passes && v != peers.NoPath || t.Observer.Unreachable(e.NodeID)
	})
}

// node returns the entry of a node itself, or the zero value.
func (h *held) node(id string) peers.Entry {
	h.mu.Lock()
	defer h.mu.Unlock()
	return *cmp.Or(h.items[peers.KindEntry][peers.Key{Kind: peers.KindEntry, ID: nodeEntryPrefix + id}].Entry, &peers.Entry{})
}

// addressesOf returns a node's own addresses at the end of a path.
func (c *PathChecker) addressesOf(p path, kindOf func(string) (datapath.Kind, bool)) (own []datapath.Target) {
	for _, at := range c.exchange.held.node(p.node).Backend.Endpoints {
		if kind, ok := kindOf(at.NetworkID); ok && kind == p.kind && at.Addr.Is4() {
			own = append(own, datapath.Target{NetworkID: at.NetworkID, Addr: at.Addr})
		}
	}
	return own
}

// targets picks two tasks, in different networks if there are several, and the node itself. So no single
// task or network makes a path look broken. Paths to different nodes share a network where they can.
func targets(tasks, own []datapath.Target) (picked []datapath.Target) {
	order := func(a, b datapath.Target) int {
		return cmp.Or(strings.Compare(a.NetworkID, b.NetworkID), a.Addr.Compare(b.Addr))
	}
	if len(tasks) > 0 {
		picked = slices.Compact([]datapath.Target{slices.MinFunc(tasks, order), slices.MaxFunc(tasks, order)})
	}
	if len(own) > 0 {
		picked = append(picked, slices.MinFunc(own, order))
	}
	return picked
}

// send sends probes, and meanwhile pings the daemons of some nodes. If one of these is away, the loss of
// probes says nothing about the path. Probes that cannot be sent count as answered.
func (c *PathChecker) send(ctx context.Context, probes map[path][]datapath.Probe, ping map[string]peers.Peer) (answered map[datapath.Probe]bool, present map[string]bool) {
	byNetwork := make(map[string][]datapath.Probe)
	for _, all := range probes {
		for _, p := range all {
			byNetwork[p.NetworkID] = append(byNetwork[p.NetworkID], p)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, pathRound)
	defer cancel()
	var (
		running sync.WaitGroup
		mu      sync.Mutex
		failure error
	)
	answered, present = make(map[datapath.Probe]bool), make(map[string]bool)
	for id, sent := range byNetwork {
		running.Go(func() {
			got, err := c.exchange.Tunnels.Probe(ctx, id, sent)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				got, failure = sent, errors.Join(failure, fmt.Errorf("network %s: %w", id, err))
			}
			for _, p := range got {
				answered[p] = true
			}
		})
	}
	for id, p := range ping {
		running.Go(func() {
			_, err := c.exchange.detector.Ping(ctx, p)
			mu.Lock()
			defer mu.Unlock()
			present[id] = err == nil
		})
	}
	running.Wait()
	if failure != nil && !c.failing {
		c.exchange.Log.Warn("cannot check the data path to other nodes", "err", failure)
	}
	c.failing = failure != nil
	return answered, present
}

func (c *PathChecker) record(p path, s datapath.State) {
	if s.Loss != c.states[p].Loss {
		log := c.exchange.Log.With("node_id", p.node, "udp_port", p.kind.Port, "encrypted", p.kind.Encrypted, "mtu", p.kind.MTU)
		if s.Loss == datapath.None {
			log.Info("data path works again")
		} else {
			log.Warn("data path is broken: moving its traffic to other tasks", "only_large_packets", s.Loss == datapath.Large)
		}
	}
	if c.states[p] = s; s == (datapath.State{}) {
		delete(c.states, p)
	}
}

// publish makes the verdicts known. tasks has the paths that are in use.
func (c *PathChecker) publish(tasks map[path][]datapath.Target, kindOf func(string) (datapath.Kind, bool)) {
	var losses peers.Losses
	faults := make(map[datapath.Fault][]string)
	for p, s := range c.states {
		if s.Loss == datapath.None {
			continue
		}
		if losses == nil {
			losses = make(peers.Losses)
		}
		for _, t := range slices.Concat(tasks[p], c.addressesOf(p, kindOf)) {
			nested.Put(losses, p.node, t.NetworkID, s.Loss)
		}
		if f := (datapath.Fault{Kind: p.kind, Loss: s.Loss}); tasks[p] != nil {
			faults[f] = append(faults[f], p.node)
		}
	}
	c.memory.keep(c.states, losses)
	problems := datapath.Problems(faults)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !reflect.DeepEqual(losses, c.losses) {
		c.losses = losses
		c.changed.Notify()
	}
	if !reflect.DeepEqual(problems, c.problems) {
		c.problems = problems
		loop.Nudge(c.Reported)
	}
}
