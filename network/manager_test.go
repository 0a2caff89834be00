// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"

	"satld/internal/host/bsdsys"
	"satld/internal/host/finding"
)

// fakeLinks is a simulated host.
type fakeLinks struct {
	links // nil: no test looks into the stack of a container

	mu        sync.Mutex // held by attach and detach
	hostUses  []usedPrefix
	foreign   map[string]bool
	bridges   map[string]Network
	wired     map[string][]wire
	attachErr error
	detachErr error
	onAttach  func(containerID string) // called by attach
	onDelete  func(link string) error  // called by deleteLink
	peers     map[string][]Peer        // by network ID
	carrier   int                      // MTU of the interface that carries tunnels
	uplink    int                      // MTU of the default route
	resizeErr error
	answers   map[string][]netip.Addr // by network ID
	dying     map[string]bool         // by container ID
	machines  []netip.Addr            // on the LAN
	announced []netip.Addr
}

func newFakeLinks() *fakeLinks {
	return &fakeLinks{foreign: map[string]bool{}, bridges: map[string]Network{}, wired: map[string][]wire{}, peers: map[string][]Peer{}, answers: map[string][]netip.Addr{}}
}

func (f *fakeLinks) boot(context.Context) (string, error)                        { return "boot", nil }
func (f *fakeLinks) findings(context.Context, []Network, bool) []finding.Finding { return nil }

func (f *fakeLinks) prepare(context.Context) error              { return nil }
func (f *fakeLinks) used(context.Context) ([]usedPrefix, error) { return f.hostUses, nil }
func (f *fakeLinks) owned(context.Context) (out []ownedLink, err error) {
	for name, n := range f.bridges {
		out = append(out, ownedLink{name, "n", n.ID})
	}
	for id := range f.wired {
		out = append(out, ownedLink{"v-" + id, "c", id})
	}
	return out, nil
}
func (f *fakeLinks) exists(_ context.Context, name string) (bool, bool, error) {
	_, ours := f.bridges[name]
	return ours || f.foreign[name], ours, nil
}
func (f *fakeLinks) ensureBridge(_ context.Context, n Network) error {
	f.bridges[n.Bridge] = n
	return nil
}
func (f *fakeLinks) uplinkMTU(context.Context) (int, error)                  { return f.uplink, nil }
func (f *fakeLinks) vxlans(context.Context) (map[string]bsdsys.VXLAN, error) { return nil, nil }

func (f *fakeLinks) mtuOf(context.Context, netip.Addr) (int, error) { return f.carrier, nil }
func (f *fakeLinks) resize(_ context.Context, containerID string, wires []wire) error {
	for _, w := range wires {
		for i, has := range f.wired[containerID] {
			if has.NetworkID == w.NetworkID && f.resizeErr == nil {
				f.wired[containerID][i].MTU = w.MTU
			}
		}
	}
	return f.resizeErr
}
func (*fakeLinks) uplinks(context.Context) ([]string, error) { return nil, errdefs.ErrNotImplemented }
func (*fakeLinks) stopOffload(string) error                  { return nil }
func (*fakeLinks) pinner() pinner                            { return nil }

func (f *fakeLinks) tunnel(_ context.Context, n Network, _ netip.Addr, peers []Peer) error {
	f.peers[n.ID] = peers
	return nil
}
func (f *fakeLinks) deleteLink(_ context.Context, name string) error {
	if f.onDelete != nil {
		if err := f.onDelete(name); err != nil {
			return err
		}
	}
	delete(f.bridges, name)
	return nil
}
func (f *fakeLinks) attach(_ context.Context, id string, wires []wire) (string, error) {
	if f.onAttach != nil {
		f.onAttach(id)
	}
	if f.attachErr != nil {
		return "", f.attachErr
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wired[id] = wires
	return "/ns/" + id, nil
}
func (f *fakeLinks) unplug(_ context.Context, id string, w wire) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wired[id] = slices.DeleteFunc(slices.Clone(f.wired[id]), func(o wire) bool { return o.Interface == w.Interface })
	return nil
}
func (f *fakeLinks) detach(_ context.Context, id string, _ []wire, _ time.Duration) error {
	if f.detachErr != nil {
		return f.detachErr
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.wired, id)
	return nil
}

func (f *fakeLinks) faults(_ context.Context, nets []Network, _ map[string][]wire) (out []Fault, err error) {
	for _, n := range nets {
		if _, has := f.bridges[n.Bridge]; !has {
			out = append(out, bridgeFault(n, "was gone"))
		}
	}
	return out, nil
}
func (f *fakeLinks) answer(_ context.Context, n Network, addrs []netip.Addr) error {
	f.answers[n.ID] = addrs
	return nil
}
func (f *fakeLinks) vacate(_ context.Context, id string, _ wire, _ bool) (bool, error) {
	return f.dying[id], nil
}
func (f *fakeLinks) closeSpare(string)                          {}
func (f *fakeLinks) join(context.Context, string, []wire) error { return nil }
func (f *fakeLinks) relay(context.Context, []relayed) error     { return nil }
func (f *fakeLinks) underlay() Underlay                         { return Underlay{} }

func open(t *testing.T, dir string, f *fakeLinks, change ...func(*Config)) *Manager {
	t.Helper()
	m, err := tryOpen(t, dir, f, change...)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func tryOpen(t *testing.T, dir string, f *fakeLinks, change ...func(*Config)) (*Manager, error) {
	t.Helper()
	cfg := Config{StateDir: dir, links: f}
	for _, c := range change {
		c(&cfg)
	}
	return Open(t.Context(), cfg)
}

func pool(p string) func(*Config) { return func(c *Config) { c.Pool = netip.MustParsePrefix(p) } }

func TestOpenMakesDefaultNetwork(t *testing.T) {
	f := newFakeLinks()
	m := open(t, t.TempDir(), f)
	n, ok := m.Get(DefaultID)
	want := Network{ID: DefaultID, Name: "satl0", Bridge: "satl0", Subnet: netip.MustParsePrefix("10.88.0.0/20"), Gateway: netip.MustParseAddr("10.88.0.1")}
	if !ok || n != want || f.bridges["satl0"] != want {
		t.Errorf("wrong default network %+v, bridges %v", n, f.bridges)
	}
	if err := m.Remove(t.Context(), DefaultID); !errdefs.IsPermissionDenied(err) {
		t.Errorf("removing the default network: unexpected error %v", err)
	}
}

func TestOpenRefuses(t *testing.T) {
	for _, c := range []struct {
		name string
		host func(*fakeLinks)
		want []string
	}{
		{"another daemon's network", func(f *fakeLinks) {
			f.hostUses = []usedPrefix{{netip.MustParsePrefix("10.88.0.0/20"), "interface satl9", false}}
		}, []string{"10.88.0.0/16", "interface satl9", "--network-pool"}},
		{"a wider route", func(f *fakeLinks) {
			f.hostUses = []usedPrefix{{netip.MustParsePrefix("10.0.0.0/8"), "a route through interface tun0", false}}
		}, []string{"tun0", "--network-pool"}},
		{"a foreign interface", func(f *fakeLinks) { f.foreign["satl0"] = true }, []string{"satl0", "--network-name"}},
	} {
		f := newFakeLinks()
		c.host(f)
		_, err := tryOpen(t, t.TempDir(), f, pool("10.88.0.0/16"))
		if !errdefs.IsConflict(err) {
			t.Errorf("%s: Open: unexpected error %v", c.name, err)
			continue
		}
		for _, w := range c.want {
			if !strings.Contains(err.Error(), w) {
				t.Errorf("%s: error %q does not mention %q", c.name, err, w)
			}
		}
		if len(f.bridges) > 0 {
			t.Errorf("%s: Open created %v", c.name, f.bridges)
		}
	}
}

func TestEnsureAndRemove(t *testing.T) {
	f := newFakeLinks()
	m := open(t, t.TempDir(), f, pool("10.9.0.0/23"))
	a, err := m.Ensure(t.Context(), Network{ID: "a", Name: "front"})
	if err != nil || a.Subnet.String() != "10.9.1.0/24" || len(a.Bridge) > maxIfName || a.Bridge == "satl0" {
		t.Fatalf("Ensure = %+v, %v", a, err)
	}
	if again, err := m.Ensure(t.Context(), Network{ID: "a", Name: "front"}); err != nil || again != a {
		t.Errorf("second Ensure = %+v, %v; want the same network", again, err)
	}
	if _, err := m.Ensure(t.Context(), Network{ID: "b", Name: "back"}); !errdefs.IsResourceExhausted(err) {
		t.Errorf("Ensure with all blocks taken: unexpected error %v", err)
	}
	for _, n := range []Network{
		{ID: "c", Subnet: netip.MustParsePrefix("10.9.1.128/25")},
		{ID: "a", Subnet: netip.MustParsePrefix("10.10.0.0/24")},
		{ID: "a", Internal: true},
	} {
		if _, err := m.Ensure(t.Context(), n); !errdefs.IsConflict(err) {
			t.Errorf("Ensure(%+v): unexpected error %v", n, err)
		}
	}
	own, err := m.Ensure(t.Context(), Network{ID: "d", Subnet: netip.MustParsePrefix("172.31.9.0/24"), Internal: true})
	if err != nil || own.Gateway.String() != "172.31.9.1" {
		t.Errorf("Ensure with a given subnet = %+v, %v", own, err)
	}
	if _, _, err := m.Attach(t.Context(), "c1", Anywhere("a")); err != nil {
		t.Fatal(err)
	}
	if err := m.Remove(t.Context(), "a"); !errdefs.IsConflict(err) {
		t.Errorf("Remove with a container attached: unexpected error %v", err)
	}
	if err := m.Detach(t.Context(), "c1"); err != nil {
		t.Fatal(err)
	}
	if err := m.Remove(t.Context(), "a"); err != nil {
		t.Error(err)
	}
	if _, ok := m.Get("a"); ok || len(f.bridges) != 2 {
		t.Errorf("the removed network still exists; bridges %v", f.bridges)
	}
	if err := m.Remove(t.Context(), "a"); err != nil {
		t.Errorf("second Remove: %v", err)
	}
}

// No container can be attached to a network that is being removed, but to one whose
// removal has failed.
func TestAttachWhileRemoving(t *testing.T) {
	f := newFakeLinks()
	m := open(t, t.TempDir(), f)
	n, err := m.Ensure(t.Context(), Network{ID: "n1", Name: "back"})
	if err != nil {
		t.Fatal(err)
	}
	attach := func() error {
		_, _, err := m.Attach(t.Context(), "c1", []Place{{NetworkID: n.ID}})
		return err
	}
	failed := errors.New("busy")
	f.onDelete = func(string) error {
		if err := attach(); !errdefs.IsNotFound(err) {
			t.Errorf("attach while the network is being removed: %v, want not found", err)
		}
		return failed
	}
	if err := m.Remove(t.Context(), n.ID); !errors.Is(err, failed) {
		t.Errorf("remove: %v, want %v", err, failed)
	}
	if err := attach(); err != nil {
		t.Errorf("attach after a failed removal: %v", err)
	}
}

func TestAttach(t *testing.T) {
	f := newFakeLinks()
	dir := t.TempDir()
	m := open(t, dir, f)
	if _, err := m.Ensure(t.Context(), Network{ID: "in", Internal: true}); err != nil {
		t.Fatal(err)
	}
	// Every lease is on disk before its link is created.
	f.onAttach = func(id string) {
		l, err := readState(filepath.Join(dir, "network", "leases.json"), "boot")
		if err != nil || len(l.Leases[id]) == 0 {
			t.Errorf("the link of %s is created before its lease is written: %v", id, err)
		}
	}
	ns, at, err := m.Attach(t.Context(), "c1", Anywhere("in", DefaultID))
	if err != nil || ns != "/ns/c1" || len(at) != 2 {
		t.Fatal(ns, at, err)
	}
	if at[0].Interface != "eth1" || at[1].Interface != "eth0" || at[0].Addr.String() != "10.88.0.2/20" || at[0].MAC != "02:42:0a:58:00:02" || at[1].Addr.String() != "10.88.16.2/24" {
		t.Errorf("wrong attachments %+v", at)
	}
	if w := f.wired["c1"]; !w[0].Default || w[1].Default {
		t.Errorf("the default route is not in the external network: %+v", w)
	}
	again := open(t, dir, f)
	if _, at2, err := again.Attach(t.Context(), "c1", Anywhere("in", DefaultID)); err != nil || at2[0] != at[0] || at2[1] != at[1] {
		t.Errorf("Attach after a restart = %v, %v; want the same addresses", at2, err)
	}
	if got := again.Attachments("c1"); len(got) != 2 || got[0] != at[0] {
		t.Errorf("Attachments = %v", got)
	}
	if _, _, err := again.Attach(t.Context(), "c1", Anywhere(DefaultID)); !errdefs.IsConflict(err) {
		t.Errorf("Attach with other networks: unexpected error %v", err)
	}
	if _, _, err := again.Attach(t.Context(), "c2", Anywhere("nope")); !errdefs.IsNotFound(err) {
		t.Errorf("Attach with an unknown network: unexpected error %v", err)
	}
	if _, _, err := again.Attach(t.Context(), "../c2", nil); !errdefs.IsInvalidArgument(err) {
		t.Errorf("Attach with a bad ID: unexpected error %v", err)
	}
}

func TestFailedAttachLeavesNothing(t *testing.T) {
	f := newFakeLinks()
	m := open(t, t.TempDir(), f)
	f.attachErr = errors.New("no more veth")
	if _, _, err := m.Attach(t.Context(), "c1", Anywhere(DefaultID)); !errors.Is(err, f.attachErr) {
		t.Errorf("unexpected error %v", err)
	}
	if at := m.Attachments("c1"); len(at) > 0 || len(f.wired) > 0 {
		t.Errorf("the failed Attach left %v, %v", at, f.wired)
	}
}

func TestFullDisk(t *testing.T) {
	f := newFakeLinks()
	dir := t.TempDir()
	m := open(t, dir, f)
	// Writes to a missing directory fail as on a full disk, even for root.
	if err := os.RemoveAll(filepath.Join(dir, "network")); err != nil {
		t.Fatal(err)
	}
	if _, _, err := m.Attach(t.Context(), "c1", Anywhere(DefaultID)); err == nil {
		t.Error("Attach succeeded without a lease on disk")
	}
	if len(f.wired) > 0 || len(m.Attachments("c1")) > 0 {
		t.Error("the failed Attach left a link or a lease")
	}
	if _, err := m.Ensure(t.Context(), Network{ID: "n"}); err == nil || len(f.bridges) != 1 {
		t.Errorf("a network was created without a record: %v", f.bridges)
	}
}

func TestReuseDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := open(t, t.TempDir(), newFakeLinks(), pool("10.9.9.0/30"))
		if _, _, err := m.Attach(t.Context(), "c1", Anywhere(DefaultID)); err != nil {
			t.Fatal(err)
		}
		if _, _, err := m.Attach(t.Context(), "c2", Anywhere(DefaultID)); !errdefs.IsResourceExhausted(err) {
			t.Errorf("Attach with no address left: unexpected error %v", err)
		}
		if err := m.Detach(t.Context(), "c1"); err != nil {
			t.Fatal(err)
		}
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, _, err := m.Attach(short, "c2", Anywhere(DefaultID)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Attach within the reuse delay: unexpected error %v", err)
		}
		start := time.Now()
		if _, _, err := m.Attach(t.Context(), "c2", Anywhere(DefaultID)); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(start); waited != reuseDelay-time.Second {
			t.Errorf("waited another %s for the address", waited)
		}
	})
}

func TestReuseDelaySurvivesRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, f := t.TempDir(), newFakeLinks()
		m := open(t, dir, f)
		if _, _, err := m.Attach(t.Context(), "c1", Anywhere(DefaultID)); err != nil {
			t.Fatal(err)
		}
		if err := m.Detach(t.Context(), "c1"); err != nil {
			t.Fatal(err)
		}
		_, at, err := open(t, dir, f).Attach(t.Context(), "c2", Anywhere(DefaultID))
		if err != nil || at[0].Addr.Addr().String() != "10.88.0.3" {
			t.Errorf("Attach = %v, %v; want 10.88.0.3", at, err)
		}
	})
}

func TestSweep(t *testing.T) {
	f := newFakeLinks()
	m := open(t, t.TempDir(), f)
	for i := range 4 {
		if _, _, err := m.Attach(t.Context(), fmt.Sprintf("c%d", i), Anywhere(DefaultID)); err != nil {
			t.Fatal(err)
		}
	}
	f.wired["stray"] = nil
	if err := m.Sweep(t.Context(), map[string]bool{"c1": true}); err != nil {
		t.Fatal(err)
	}
	if len(f.wired) != 1 || f.wired["c1"] == nil || len(m.Attachments("c1")) != 1 || len(m.Attachments("c2")) != 0 {
		t.Errorf("containers after Sweep: %v; want c1 alone", f.wired)
	}
	if err := m.Destroy(t.Context()); err != nil || len(f.wired)+len(f.bridges) > 0 {
		t.Errorf("Destroy = %v; left %v, %v", err, f.wired, f.bridges)
	}
}

// TestSweepDyingJail checks that an address still held by a dying jail when the
// daemon starts is released later, and not reused before.
func TestSweepDyingJail(t *testing.T) {
	f := newFakeLinks()
	m := open(t, t.TempDir(), f, pool("10.9.9.0/30"))
	if _, _, err := m.Attach(t.Context(), "c1", Anywhere(DefaultID)); err != nil {
		t.Fatal(err)
	}
	f.detachErr = fmt.Errorf("jail c1 is dying: %w", errdefs.ErrUnavailable)
	if err := m.Sweep(t.Context(), nil); !errdefs.IsUnavailable(err) {
		t.Errorf("Sweep: unexpected error %v", err)
	}
	if _, err := m.Repair(t.Context()); err != nil || len(f.wired) != 1 {
		t.Errorf("Repair with a dying jail = %v; links %v", err, f.wired)
	}
	if _, _, err := m.Attach(t.Context(), "c2", Anywhere(DefaultID)); !errdefs.IsResourceExhausted(err) {
		t.Errorf("Attach with the address still held: unexpected error %v", err)
	}
	f.detachErr = errors.New("ifconfig: out of luck")
	if _, err := m.Repair(t.Context()); !errors.Is(err, f.detachErr) {
		t.Errorf("Repair: unexpected error %v", err)
	}
	f.detachErr = nil
	for range 2 {
		if done, err := m.Repair(t.Context()); err != nil || len(done) > 0 || len(f.wired) > 0 || len(m.Attachments("c1")) > 0 {
			t.Errorf("Repair = %v, %v; left %v", done, err, f.wired)
		}
	}
}

func TestChangedFlags(t *testing.T) {
	f, dir := newFakeLinks(), t.TempDir()
	m := open(t, dir, f)
	if _, _, err := m.Attach(t.Context(), "c1", Anywhere(DefaultID)); err != nil {
		t.Fatal(err)
	}
	if _, err := tryOpen(t, dir, f, pool("10.99.0.0/16")); !errdefs.IsConflict(err) || !strings.Contains(err.Error(), "1 containers") {
		t.Errorf("another pool with a container attached: unexpected error %v", err)
	}
	if err := m.Detach(t.Context(), "c1"); err != nil {
		t.Fatal(err)
	}
	m = open(t, dir, f, pool("10.99.0.0/16"), func(c *Config) { c.Name = "other0" })
	if n, _ := m.Get(DefaultID); n.Subnet.String() != "10.99.0.0/20" || n.Bridge != "other0" || len(f.bridges) != 1 {
		t.Errorf("wrong default network after the change: %+v, bridges %v", n, f.bridges)
	}
}
