// SPDX-License-Identifier: BSD-2-Clause

package wireguard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"satld/internal/util/loop"
	"satld/network"
)

// The interfaces receive on UDP ports from FirstPort to lastPort: usually on the first, and while keys
// change also on the second. A change that begins within drainTime of the last one needs a third.
// Several daemons on a host use further ones.
const (
	FirstPort = 4790
	lastPort  = 4999
)

const (
	// passInterval is the time between two checks of the interfaces. After a change, checks begin with
	// busyInterval, until all peers have shaken hands.
	passInterval = 5 * time.Second
	busyInterval = 250 * time.Millisecond
	passTimeout  = time.Minute

	// drainTime is how long an interface with replaced keys still receives what is on its way.
	drainTime = 10 * time.Second
)

// Config configures a Mesh.
type Config struct {
	Underlay network.Underlay
	// Report tells the cluster this node's keys, and which nodes it reaches with the next one.
	Report func(ctx context.Context, keys []Key, links Links) error
	// Self is the command line that runs Process, without its arguments, and ProcessLog the file for
	// its errors.
	Self       []string
	ProcessLog string
	Logger     *slog.Logger
}

// Mesh connects this node's underlay to those of the other nodes.
type Mesh struct {
	devices devices
	report  func(ctx context.Context, keys []Key, links Links) error
	log     *slog.Logger
	updated chan struct{} // has one element while an update is to be applied

	mu      sync.Mutex
	self    string // this node's ID; "" before the first Update
	cluster Cluster

	// These belong to Run.
	keys    map[int64]wgtypes.Key // private ones, in case an interface disappears
	lost    map[int64]bool        // generations whose interface had disappeared
	retired map[int64]time.Time   // when the cluster stopped using a generation
	current int64                 // generation
	owners  map[string]string     // the nodes' IDs by their public keys, also retired ones
	cleared bool                  // there is nothing to encrypt, and no interface
	lastErr string
}

// New returns a Mesh, which does nothing until Run is called.
func New(cfg Config) *Mesh {
	return &Mesh{
		devices: newDevices(cfg), report: cfg.Report, log: cfg.Logger, updated: make(chan struct{}, 1),
		keys: make(map[int64]wgtypes.Key), lost: make(map[int64]bool), retired: make(map[int64]time.Time), owners: make(map[string]string),
	}
}

// Update sets what the cluster knows. self is this node's ID. Update does not wait for Run.
func (m *Mesh) Update(self string, c Cluster) {
	m.mu.Lock()
	m.self, m.cluster = self, c
	m.mu.Unlock()
	loop.Nudge(m.updated)
}

// Run keeps the interfaces as the cluster wants them until ctx is done. They remain afterwards.
func (m *Mesh) Run(ctx context.Context) error {
	timer := time.NewTimer(passInterval)
	defer timer.Stop()
	wait := passInterval
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-m.updated:
			wait = busyInterval
		case <-timer.C:
			wait = loop.Double(wait, busyInterval, passInterval)
		}
		m.mu.Lock()
		self, c := m.self, m.cluster
		m.mu.Unlock()
		if self == "" {
			continue // the interfaces of the last daemon stay until the cluster is known
		}
		bounded, cancel := context.WithTimeout(ctx, passTimeout)
		busy, err := m.pass(bounded, self, c)
		cancel()
		m.logChange(ctx, err)
		if !busy && err == nil {
			wait = passInterval
		}
		timer.Reset(wait)
	}
}

// logChange logs an error unless the last pass had the same one.
func (m *Mesh) logChange(ctx context.Context, err error) {
	text := ""
	if err != nil && ctx.Err() == nil {
		text = err.Error()
	}
	if text != "" && text != m.lastErr {
		m.log.Warn("cannot connect encrypted networks, retrying", "err", err)
	}
	m.lastErr = text
}

// pass makes the interfaces what the cluster wants. busy means that peers have yet to shake hands.
func (m *Mesh) pass(ctx context.Context, self string, c Cluster) (busy bool, err error) {
	if c.Ring.Current == 0 {
		return false, m.clear(ctx)
	}
	interfaces, err := m.adopt(ctx, c)
	if err != nil {
		return true, err
	}
	p := c.planFor(self, interfaces, time.Now())
	if err := m.connectAll(ctx, c, p, interfaces); err != nil {
		return true, err
	}
	if err := m.devices.route(ctx, p.inner, p.routes); err != nil {
		return true, err
	}
	var keys []Key
	for g, i := range interfaces {
		if slices.Contains(p.generations, g) {
			keys = append(keys, i.Key)
		} else if err := m.retire(ctx, i); err != nil {
			return true, err
		}
	}
	slices.SortFunc(keys, func(a, b Key) int { return cmp.Compare(a.Generation, b.Generation) })
	known := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.ID == self })
	if known >= 0 && slices.Equal(c.Nodes[known].Keys, keys) && c.Nodes[known].Links.equal(p.links) {
		return p.waiting, nil
	}
	if err := m.report(ctx, keys, p.links); err != nil {
		return true, fmt.Errorf("report the keys of this node: %w", err)
	}
	return p.waiting, nil
}

// clear removes all interfaces and keys.
func (m *Mesh) clear(ctx context.Context) error {
	if m.cleared {
		return nil
	}
	err := m.devices.clear(ctx)
	if m.cleared = err == nil; m.cleared {
		m.current = 0
		clear(m.keys)
		clear(m.lost)
		clear(m.retired)
		clear(m.owners)
	}
	return err
}

// adopt returns the existing interfaces by generation, also those that the last daemon has created.
func (m *Mesh) adopt(ctx context.Context, c Cluster) (map[int64]Interface, error) {
	m.cleared = false
	have, err := m.devices.list(ctx)
	if err != nil {
		return nil, err
	}
	interfaces := make(map[int64]Interface)
	for _, d := range have {
		d.Restored = m.lost[d.Generation]
		interfaces[d.Generation], m.keys[d.Generation] = d.Interface, d.private
	}
	if m.current != 0 && m.current != c.Ring.Current {
		m.log.Info("replaced the keys of encrypted networks")
	}
	m.current = c.Ring.Current
	for _, n := range c.Nodes {
		for _, k := range n.Keys {
			m.owners[k.Public] = n.ID
		}
	}
	return interfaces, nil
}

// connectAll creates missing interfaces and sets the peers of all. It adds what it creates to interfaces. Removed
// nodes are cut off first, whatever fails later.
func (m *Mesh) connectAll(ctx context.Context, c Cluster, p plan, interfaces map[int64]Interface) error {
	var errs []error
	for g, i := range interfaces {
		want := p.peers[g]
		if !slices.Contains(p.generations, g) {
			want = m.remaining(c, i)
		}
		errs = append(errs, m.connect(ctx, i, want))
	}
	for _, g := range p.generations {
		if _, exists := interfaces[g]; exists {
			continue
		}
		i, err := m.create(ctx, g, interfaces)
		if err == nil {
			interfaces[g] = i
			err = m.connect(ctx, i, p.peers[g])
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// retire removes an interface with replaced keys after drainTime.
func (m *Mesh) retire(ctx context.Context, i Interface) error {
	g := i.Generation
	since, known := m.retired[g]
	if !known {
		m.retired[g] = time.Now()
		return nil
	}
	if time.Since(since) <= drainTime {
		return nil
	}
	if err := m.devices.remove(ctx, g); err != nil {
		return err
	}
	delete(m.keys, g)
	delete(m.retired, g)
	delete(m.lost, g)
	for _, p := range i.Peers {
		delete(m.owners, p.Public)
	}
	return nil
}

// remaining returns the peers of an interface with replaced keys that are still in the cluster.
func (m *Mesh) remaining(c Cluster, i Interface) []Peer {
	return slices.DeleteFunc(slices.Clone(i.Peers), func(p Peer) bool {
		return !slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.ID == m.owners[p.Public] })
	})
}

// connect makes want the peers of an interface.
func (m *Mesh) connect(ctx context.Context, i Interface, want []Peer) error {
	changes := peerChanges(i.Peers, want)
	if len(changes) == 0 {
		return nil
	}
	return m.devices.setPeers(ctx, i.Generation, changes)
}

// create creates the interface of a generation. If it existed before, it gets the same key.
func (m *Mesh) create(ctx context.Context, generation int64, others map[int64]Interface) (i Interface, err error) {
	private, again := m.keys[generation]
	if !again {
		if private, err = wgtypes.GeneratePrivateKey(); err != nil {
			return i, err
		}
	}
	var taken []uint16
	for _, other := range others {
		taken = append(taken, other.Port)
	}
	port, err := m.devices.create(ctx, generation, private, taken)
	if err != nil {
		return i, err
	}
	i.Restored = again
	i.Key = Key{Generation: generation, Public: private.PublicKey().String(), Port: port}
	m.keys[generation] = private
	if m.lost[generation] = again; again {
		m.log.Warn("an interface of encrypted networks was missing: created it again", "port", port)
	}
	return i, nil
}
