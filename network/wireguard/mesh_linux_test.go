// SPDX-License-Identifier: BSD-2-Clause

package wireguard

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"satld/network"
	"satld/test/nettest"
	"satld/test/testutil"
)

// leader is the cluster's part: it keeps the reports of the nodes, and sends all of them the
// result.
type leader struct {
	mu      sync.Mutex
	cluster Cluster
	nodes   map[string]*Mesh
}

// change changes the cluster and tells all nodes.
func (l *leader) change(f func(c *Cluster)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cluster.Nodes = slices.Clone(l.cluster.Nodes)
	f(&l.cluster)
	for id, m := range l.nodes {
		m.Update(id, l.cluster)
	}
}

func (l *leader) ring() Ring {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cluster.Ring
}

// keys returns the keys that a node has reported.
func (l *leader) keys(id string) []Key {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.cluster.Nodes, func(n Node) bool { return n.ID == id })
	return l.cluster.Nodes[i].Keys
}

// rotate lets the keys be replaced, and waits until they are.
func (l *leader) rotate(t *testing.T) {
	t.Helper()
	old := l.ring()
	l.change(func(c *Cluster) {
		c.Ring = c.Plan(time.Unix(old.Current+1, 0), true, nil, Rotation{Every: time.Second})
	})
	next := l.ring().Next
	if next <= old.Current {
		t.Fatalf("the ring %+v has no next keys", l.ring())
	}
	await(t, "all nodes use the next keys", func() bool {
		l.change(func(c *Cluster) { c.Ring = c.Plan(time.Unix(next, 0), true, nil, Rotation{Every: time.Hour}) })
		return l.ring() == Ring{Current: next}
	})
}

func await(t *testing.T, what string, is func() bool) {
	t.Helper()
	for begun, looked := time.Now(), time.Now(); !is(); looked = time.Now() {
		if testutil.Expired(begun, 30*time.Second) {
			t.Fatalf("timeout: %s", what)
		}
		testutil.Pause(looked)
	}
}

// node is one with its own underlay. All share the host's network.
type node struct {
	id       string
	inner    netip.Addr
	underlay network.Underlay
	mesh     *Mesh
	stop     func()
	start    func()
}

// cluster starts n nodes, which stop when the test ends.
func cluster(t *testing.T, n int) (*leader, []*node) {
	t.Helper()
	nettest.Require(t)
	self, err := os.Executable()
	nettest.Must(t, err)
	l := &leader{nodes: make(map[string]*Mesh), cluster: Cluster{Ring: Ring{Current: 1000}}}
	var nodes []*node
	for i := range n {
		dir := t.TempDir()
		name := fmt.Sprintf("wgt%d", i)
		m, err := network.Open(t.Context(), network.Config{StateDir: dir, Name: name, Pool: netip.MustParsePrefix(fmt.Sprintf("10.113.%d.0/24", i))})
		nettest.Must(t, err)
		t.Cleanup(func() { nettest.Must(t, m.Destroy(context.Background())); _ = m.Close() })
		node := &node{id: name, underlay: m.Underlay(), inner: netip.AddrFrom4([4]byte{198, 18, 0, byte(i + 1)})}
		l.cluster.Nodes = append(l.cluster.Nodes, Node{ID: node.id, Host: netip.MustParseAddr("127.0.0.1"), Inner: node.inner})
		node.start = func() {
			node.mesh = New(Config{
				Underlay: node.underlay, Self: []string{self, runProcess}, ProcessLog: filepath.Join(dir, "wireguard.log"), Logger: slog.Default(),
				Report: func(_ context.Context, keys []Key, links Links) error {
					l.change(func(c *Cluster) {
						if i := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.ID == node.id }); i >= 0 {
							c.Nodes[i].Keys, c.Nodes[i].Links = keys, links
						}
					})
					return nil
				},
			})
			ctx, cancel := context.WithCancel(context.Background())
			done := make(chan struct{})
			go func() { defer close(done); _ = node.mesh.Run(ctx) }()
			node.stop = func() { cancel(); <-done }
			l.mu.Lock()
			l.nodes[node.id] = node.mesh
			l.mu.Unlock()
			l.change(func(*Cluster) {})
		}
		nodes = append(nodes, node)
	}
	for _, n := range nodes {
		n.start()
		t.Cleanup(func() { n.stop() })
	}
	return l, nodes
}

// listen opens a UDP socket at the node's inner address.
func (n *node) listen(t *testing.T, port int) *net.UDPConn {
	t.Helper()
	var c *net.UDPConn
	await(t, n.id+" has its inner address", func() bool {
		return n.underlay.Do(func() (err error) {
			c, err = net.ListenUDP("udp4", &net.UDPAddr{IP: n.inner.AsSlice(), Port: port})
			return err
		}) == nil
	})
	t.Cleanup(func() { c.Close() })
	return c
}

// echo answers datagrams on a port until the test ends.
func (n *node) echo(t *testing.T, port int) {
	t.Helper()
	c := n.listen(t, port)
	go func() {
		buf := make([]byte, 2048)
		for {
			k, from, err := c.ReadFrom(buf)
			if err != nil {
				return
			}
			_, _ = c.WriteTo(buf[:k], from)
		}
	}()
}

// stream sends numbers to a node that echoes them.
type stream struct {
	sent, answered atomic.Int64
	stop           func()
}

// maxWaiting is how many numbers may wait for their answer, so that no buffer overflows.
const maxWaiting = 32

func (n *node) stream(t *testing.T, to netip.AddrPort) *stream {
	t.Helper()
	c, s := n.listen(t, 0), new(stream)
	waiting, stopped, done := make(chan struct{}, maxWaiting), make(chan struct{}), make(chan struct{})
	s.stop = sync.OnceFunc(func() { close(stopped); <-done })
	t.Cleanup(s.stop)
	go func() {
		buf := make([]byte, 8)
		for {
			if _, _, err := c.ReadFrom(buf); err != nil {
				return
			}
			s.answered.Add(1)
			<-waiting
		}
	}()
	go func() {
		defer close(done)
		for i := uint64(0); ; i++ {
			select {
			case waiting <- struct{}{}:
			case <-stopped:
				return
			}
			if _, err := c.WriteToUDPAddrPort(binary.BigEndian.AppendUint64(nil, i), to); err != nil {
				t.Errorf("send number %d: %v", i, err)
				return
			}
			s.sent.Add(1)
		}
	}()
	return s
}

// lossless ends the stream, and fails the test if a number was not answered.
func (s *stream) lossless(t *testing.T) {
	t.Helper()
	s.stop()
	await(t, "every number is answered", func() bool { return s.answered.Load() == s.sent.Load() })
	t.Logf("%d numbers answered", s.sent.Load())
}

// ask reports whether a node answers a datagram.
func (n *node) ask(t *testing.T, to netip.AddrPort) bool {
	t.Helper()
	c := n.listen(t, 0)
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(time.Second))
	if _, err := c.WriteToUDPAddrPort([]byte("?"), to); err != nil {
		return false
	}
	_, _, err := c.ReadFrom(make([]byte, 8))
	return err == nil
}

// While keys are replaced, the daemon ends, and interfaces are adopted by the next one, no datagram is
// lost between two nodes. A removed node is cut off.
func TestNothingIsLost(t *testing.T) {
	l, nodes := cluster(t, 3)
	a, b, c := nodes[0], nodes[1], nodes[2]
	for _, n := range nodes {
		n.echo(t, 7)
	}
	port := func(n *node) netip.AddrPort { return netip.AddrPortFrom(n.inner, 7) }
	for _, pair := range [][2]*node{{a, b}, {b, c}, {a, c}} {
		await(t, pair[0].id+" reaches "+pair[1].id, func() bool { return pair[0].ask(t, port(pair[1])) })
	}
	first, second := a.stream(t, port(b)), c.stream(t, port(a))
	for range 2 {
		l.rotate(t)
	}
	a.stop()
	l.change(func(*Cluster) {})
	sent := first.sent.Load()
	await(t, "the stream continues without the daemon", func() bool { return first.answered.Load() > sent+1000 })
	a.start()
	l.rotate(t)
	first.lossless(t)
	second.lossless(t)

	// An interface that disappears is created again with the same key, so no other node has to change anything.
	var keys []Key
	await(t, "the node has only its last key", func() bool { keys = l.keys(b.id); return len(keys) == 1 })
	nettest.Must(t, b.underlay.Do(func() error {
		link, err := netlink.LinkByName(linkName(b.underlay.Prefix(), l.ring().Current))
		if err == nil {
			err = netlink.LinkDel(link)
		}
		return err
	}))
	await(t, "the lost interface is replaced", func() bool { return a.ask(t, port(b)) && b.ask(t, port(c)) })
	if got := l.keys(b.id); len(got) != 1 || got[0].Public != keys[0].Public {
		t.Errorf("keys %v instead of %v", got, keys)
	}

	during := a.stream(t, port(b))
	l.change(func(cl *Cluster) {
		cl.Nodes = slices.DeleteFunc(cl.Nodes, func(n Node) bool { return n.ID == c.id })
		delete(l.nodes, c.id) // it does not learn that it was removed
	})
	await(t, "the removed node does not reach the others", func() bool { return !c.ask(t, port(a)) && !c.ask(t, port(b)) })
	if a.ask(t, port(c)) {
		t.Error("after the removal of a node, the others reach it")
	}
	during.lossless(t)

	l.change(func(cl *Cluster) { *cl = Cluster{} })
	await(t, "nothing is left without encrypted networks", func() bool { return !a.underlay.Exists() && !b.underlay.Exists() })
}

// Interfaces that are created at the same moment each get a port at the first attempt.
func TestPortsDoNotConflict(t *testing.T) {
	_, nodes := cluster(t, 3)
	for _, n := range nodes {
		n.stop()
	}
	var all sync.WaitGroup
	for _, n := range nodes {
		all.Go(func() {
			if _, err := n.mesh.create(t.Context(), 2000, nil); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
}
