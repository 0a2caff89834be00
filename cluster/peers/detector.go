// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"satld/internal/util/loop"
)

// A watcher notices a lost machine within pingInterval + pingTimeout + knocks*knockInterval,
// and the other nodes knocks*knockInterval later: 1.65 s in all.
const (
	pingInterval = 250 * time.Millisecond
	pingTimeout  = 200 * time.Millisecond
	// With 2 % of packets lost in each direction, all knocks fail 4 times in a billion.
	knocks        = 6
	knockInterval = 100 * time.Millisecond
	// lateTimeout bounds the calls that no bound above depends on.
	lateTimeout = 3 * time.Second

	watchers = 2 // of each node
	// maxWatched bounds the nodes that one node watches, if those after it do not watch.
	maxWatched = 8
)

// Detector finds lost machines sooner than polls do, at a cost for each node that does not grow
// with the cluster.
//
// The nodes form a ring in the order of their IDs, and each one pings the next two. If a ping is
// late, the watcher knocks: it opens TCP connections to the node. Its kernel answers these even if its
// daemon is busy or restarts. If it does not, the watcher suspects the node and alerts the
// others. Each of them then knocks itself, so no node can make another one suspect a third.
// Time in which the watcher itself was held up does not count. It also takes over the duty of nodes
// that are lost or do not watch.
type Detector struct {
	Self string
	// Addr is this node's address; optional. While the others know another one, their alerts get lost, so it watches more nodes.
	Addr string
	// Nodes returns all nodes, and a channel that is closed when they may have changed.
	Nodes func() ([]Peer, <-chan struct{})
	// Ping calls a node's daemon, and reports whether that one watches other nodes.
	Ping func(ctx context.Context, p Peer) (watches bool, err error)
	// Knock reports whether a node's machine accepts or refuses a new connection.
	Knock func(ctx context.Context, p Peer) bool
	// Alert makes a node call Check.
	Alert func(ctx context.Context, to Peer, suspect string) error
	Log   *slog.Logger

	holdUp func() // for tests: called after each wait for a knock

	once sync.Once
	wake chan struct{} // capacity 1: Run has something to look at

	mu       sync.Mutex
	monitors map[string]*monitor // by node ID
	alerts   map[string]bool     // the IDs that Check got since Run last looked
	suspects map[string]bool     // replaced at each change
	changed  loop.Signal         // of suspects
}

// monitor is the state of the goroutine that watches or checks one node.
type monitor struct {
	peer    Peer
	stop    context.CancelFunc
	watched bool // it is next in the ring; otherwise the monitor ends once the node answers
	passive bool // it watches no others, so this node takes its place
}

func (d *Detector) init() {
	d.once.Do(func() {
		d.wake = make(chan struct{}, 1)
		d.monitors, d.alerts, d.suspects = map[string]*monitor{}, map[string]bool{}, map[string]bool{}
	})
}

// Suspects returns the IDs of the suspected nodes, and a channel that is closed when they change.
func (d *Detector) Suspects() (map[string]bool, <-chan struct{}) {
	d.init()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.suspects, d.changed.Next()
}

// Check makes Run find out whether a node's machine is lost.
func (d *Detector) Check(nodeID string) {
	if nodes, _ := d.Nodes(); slices.ContainsFunc(nodes, func(p Peer) bool { return p.ID == nodeID }) {
		d.update(func() { d.alerts[nodeID] = true })
	}
}

// update calls change with the lock held, and wakes Run.
func (d *Detector) update(change func()) {
	d.init()
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
	loop.Nudge(d.wake)
}

// Run watches until ctx is done.
func (d *Detector) Run(ctx context.Context) error {
	d.init()
	for {
		nodes, changed := d.Nodes()
		d.assign(ctx, ring(nodes, d.Self), d.duty(nodes))
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-d.wake:
		}
	}
}

// duty returns how many nodes this one watches.
func (d *Detector) duty(nodes []Peer) int {
	moved := func(p Peer) bool { return p.ID == d.Self && p.Addr != d.Addr }
	if d.Addr != "" && slices.ContainsFunc(nodes, moved) {
		return maxWatched
	}
	return watchers
}

// ring returns the other nodes that are not down, beginning with the one after self.
func ring(nodes []Peer, self string) []Peer {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(p Peer) bool { return p.Down || p.ID == self })
	slices.SortFunc(nodes, func(a, b Peer) int { return strings.Compare(a.ID, b.ID) })
	next, _ := slices.BinarySearchFunc(nodes, self, func(p Peer, id string) int { return strings.Compare(p.ID, id) })
	return slices.Concat(nodes[next:], nodes[:next])
}

// assign starts the monitors that are missing, and stops those of nodes that are gone.
func (d *Detector) assign(ctx context.Context, ring []Peer, duty int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, m := range d.monitors {
		if !slices.ContainsFunc(ring, func(p Peer) bool { return p.ID == id && p.Addr == m.peer.Addr }) {
			d.setSuspected(m, false)
			m.stop()
			delete(d.monitors, id)
		}
	}
	active := 0
	for i, p := range ring {
		m, watched := d.monitors[p.ID], active < duty && i < maxWatched
		if m == nil && (watched || d.alerts[p.ID]) {
			ctx, stop := context.WithCancel(ctx)
			m = &monitor{peer: p, stop: stop}
			d.monitors[p.ID] = m
			go d.watch(ctx, m, d.alerts[p.ID])
		}
		if m != nil {
			m.watched = watched
		}
		if watched && !m.passive && !d.suspects[p.ID] {
			active++
		}
	}
	clear(d.alerts)
}

// setSuspected changes the suspicion of a monitor's node; the caller holds the lock.
func (d *Detector) setSuspected(m *monitor, suspected bool) {
	id := m.peer.ID
	if d.monitors[id] != m || d.suspects[id] == suspected {
		return
	}
	if d.suspects = maps.Clone(d.suspects); suspected {
		d.suspects[id] = true
	} else {
		delete(d.suspects, id)
	}
	d.changed.Notify()
}

// watch is the goroutine of a monitor. alerted means that another node suspects this one.
func (d *Detector) watch(ctx context.Context, m *monitor, alerted bool) {
	defer m.stop()
	var roundTrip time.Duration // of the last ping that was answered
	ping := func(timeout time.Duration) bool {
		bounded, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		begun := time.Now()
		watches, err := d.Ping(bounded, m.peer)
		if err == nil {
			roundTrip = time.Since(begun)
		}
		// A late answer does not count, or the load on a busy cluster would grow.
		if passive := !watches; time.Since(begun) < timeout && m.passive != passive {
			d.update(func() { m.passive = passive })
		}
		return err == nil
	}
	// A ping that was sent during an outage also takes the rest of that, and would delay the next suspicion as
	// long. So only a second one tells whether the node is distant.
	returned := func() bool {
		if !ping(lateTimeout) {
			return false
		}
		return roundTrip < pingTimeout || ping(lateTimeout)
	}
	// Begin without a ping, to save its timeout after an alert or the loss of the node before this one.
	for first := true; ; first, alerted = false, false {
		if (first || !ping(pingTimeout)) && !d.answers(ctx, m.peer, roundTrip) {
			d.Log.Warn("machine does not answer: moving its traffic to other tasks", "node_id", m.peer.ID)
			d.update(func() { d.setSuspected(m, true) })
			if !alerted {
				d.alertAll(ctx, m.peer.ID)
			}
			// The machine may have booted, and lost its tasks. So an Observer avoids it until its daemon reports.
			for !returned() && !d.knock(ctx, m.peer, pingTimeout) {
				if !loop.Sleep(ctx, pingInterval) {
					return
				}
			}
			d.Log.Info("machine answers again", "node_id", m.peer.ID)
			d.update(func() { d.setSuspected(m, false) })
		}
		if d.retire(m) || !loop.Sleep(ctx, pingInterval) {
			return
		}
	}
}

// retire removes a monitor whose node is not next in the ring, and reports whether it did.
func (d *Detector) retire(m *monitor) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !m.watched && d.monitors[m.peer.ID] == m {
		delete(d.monitors, m.peer.ID)
	}
	return !m.watched
}

// answers knocks at a node, and reports whether its machine answers or ctx is done. Each knock is
// a new connection, because TCP is too slow to repeat a lost packet.
func (d *Detector) answers(ctx context.Context, p Peer, roundTrip time.Duration) bool {
	ctx, answered := context.WithCancel(ctx)
	defer answered()
	for left := knocks + roundTrip/knockInterval; left > 0; {
		go func() {
			if d.knock(ctx, p, lateTimeout) {
				answered()
			}
		}()
		begun := time.Now()
		if !loop.Sleep(ctx, knockInterval) {
			return true
		}
		if d.holdUp != nil {
			d.holdUp()
		}
		// If this process was held up, it may not have sent the knock or read the answer. A timer's goroutine
		// overtakes those that wait for a CPU, so it queues behind them first.
		runtime.Gosched()
		if time.Since(begun) < 2*knockInterval {
			left--
		}
	}
	return false
}

func (d *Detector) knock(ctx context.Context, p Peer, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return d.Knock(ctx, p)
}

// alertAll asks the other nodes to check a suspect. Those that it does not reach rely on the
// other watcher, and on their polls.
func (d *Detector) alertAll(ctx context.Context, suspect string) {
	nodes, _ := d.Nodes()
	for _, p := range ring(nodes, d.Self) {
		if p.ID == suspect {
			continue
		}
		go func() {
			bounded, cancel := context.WithTimeout(ctx, lateTimeout)
			defer cancel()
			if err := d.Alert(bounded, p, suspect); err != nil {
				d.Log.Debug("cannot alert a node", "node_id", p.ID, "suspect", suspect, "err", err)
			}
		}()
	}
}
