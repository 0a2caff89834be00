// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
)

// A running container can be connected to further networks, and disconnected.
func TestAttachMore(t *testing.T) {
	f := newFakeLinks()
	m := open(t, t.TempDir(), f)
	for _, id := range []string{"a", "b", "c"} {
		if _, err := m.Ensure(t.Context(), Network{ID: id, Name: id, Internal: id == "b"}); err != nil {
			t.Fatal(err)
		}
	}
	check := func(want string) {
		t.Helper()
		var got []string
		for _, w := range f.wired["c1"] {
			text := w.NetworkID + "=" + w.Interface
			if w.Default {
				text += "!"
			}
			got = append(got, text)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("links %v, want %s", got, want)
		}
	}
	attach := func(places ...Place) error {
		_, _, err := m.Attach(t.Context(), "c1", places)
		return err
	}
	a, b, c := Place{NetworkID: "a"}, Place{NetworkID: "b"}, Place{NetworkID: "c", Priority: 1}
	for _, step := range []struct {
		do   func() error
		want string
	}{
		{func() error { return attach(b) }, "b=eth0"},
		{func() error { return attach(b, a) }, "a=eth1! b=eth0"},
		{func() error { return m.Leave(t.Context(), "c1", "b") }, "a=eth1!"},
		{func() error { return m.Leave(t.Context(), "c1", "b") }, "a=eth1!"},
		{func() error { return attach(a, c) }, "c=eth0! a=eth1"},
		{func() error { return m.Leave(t.Context(), "c1", "c") }, "a=eth1!"},
		{func() error { return m.Leave(t.Context(), "c1", "a") }, ""},
	} {
		if err := step.do(); err != nil {
			t.Fatal(err)
		}
		check(step.want)
	}
	if err := m.Detach(t.Context(), "c1"); err != nil || len(m.file.get().Leases) > 0 {
		t.Errorf("Detach of a container without networks: %v, leases %v", err, m.file.get().Leases)
	}
}

// A failed connection leaves the container in its other networks.
func TestFailedAttachMore(t *testing.T) {
	f := newFakeLinks()
	m := open(t, t.TempDir(), f)
	if _, err := m.Ensure(t.Context(), Network{ID: "a"}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := m.Attach(t.Context(), "c1", Anywhere(DefaultID)); err != nil {
		t.Fatal(err)
	}
	f.attachErr = errdefs.ErrUnavailable
	if _, _, err := m.Attach(t.Context(), "c1", Anywhere(DefaultID, "a")); err == nil {
		t.Error("no error")
	}
	if at := m.Attachments("c1"); len(at) != 1 || at[0].NetworkID != DefaultID {
		t.Errorf("attachments %v, want the first one only", at)
	}
}

func TestWantedAddress(t *testing.T) {
	m := open(t, t.TempDir(), newFakeLinks())
	_, err := m.Ensure(t.Context(), Network{
		ID: "n", Name: "n", Subnet: netip.MustParsePrefix("10.5.0.0/24"), Gateway: netip.MustParseAddr("10.5.0.254"),
		Range: netip.MustParsePrefix("10.5.0.128/30"), Reserved: "10.5.0.128 10.5.0.130",
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ id, addr, mac, got, err string }{
		{"picked", "", "", "10.5.0.129/24 02:42:0a:05:00:81", ""},
		{"wanted", "10.5.0.7", "02:42:ac:11:00:0a", "10.5.0.7/24 02:42:ac:11:00:0a", ""},
		{"again", "10.5.0.7", "", "", "already in use"},
		{"reserved", "10.5.0.130", "", "10.5.0.130/24 02:42:0a:05:00:82", ""},
		{"gateway", "10.5.0.254", "", "", "not an address for a container"},
		{"outside", "10.6.0.7", "", "", "does not belong"},
		{"last", "", "", "10.5.0.131/24 02:42:0a:05:00:83", ""},
		{"full", "", "", "", "in use"},
	} {
		place := Place{NetworkID: "n", MAC: c.mac}
		if c.addr != "" {
			place.Addr = netip.MustParseAddr(c.addr)
		}
		_, at, err := m.Attach(t.Context(), c.id, []Place{place})
		if c.err != "" {
			if err == nil || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%s: error %v, want %q", c.id, err, c.err)
			}
		} else if err != nil || at[0].Addr.String()+" "+at[0].MAC != c.got {
			t.Errorf("%s: %v, %v; want %s", c.id, at, err, c.got)
		}
	}
}

// The next run of a jail with a fixed address waits until its earlier jail is gone.
func TestWantedAddressOfDyingJail(t *testing.T) {
	m := open(t, t.TempDir(), newFakeLinks())
	fixed := []Place{{NetworkID: DefaultID, Addr: netip.MustParseAddr("10.88.0.9")}}
	if _, _, err := m.Attach(t.Context(), "cid", fixed); err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() {
		_, err := m.Lease(t.Context(), "cid-2", fixed)
		done <- err
	}()
	if err := m.Detach(t.Context(), "cid"); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// A host has room for 200 Compose projects, each with a network of its own.
func TestManyNetworks(t *testing.T) {
	m := open(t, t.TempDir(), newFakeLinks())
	for i := range 240 {
		if _, err := m.Ensure(t.Context(), Network{ID: "n" + string(rune('A'+i%26)) + string(rune('a'+i/26))}); err != nil {
			t.Fatalf("network %d: %v", i, err)
		}
	}
}

func TestIfconfigLeave(t *testing.T) {
	b := newBSD()
	m := mustBSD(t, b, t.TempDir())
	if _, err := m.Ensure(t.Context(), Network{ID: "back", Name: "back"}); err != nil {
		t.Fatal(err)
	}
	b.jails["cid"] = &bsdJail{}
	if _, _, err := m.Attach(t.Context(), "cid", Anywhere(DefaultID)); err != nil {
		t.Fatal(err)
	}
	_, at, err := m.Attach(t.Context(), "cid", Anywhere(DefaultID, "back"))
	if err != nil {
		t.Fatal(err)
	}
	checkInside(t, b, m, "cid", at, "10.88.0.1")
	if err := m.Leave(t.Context(), "cid", DefaultID); err != nil {
		t.Fatal(err)
	}
	checkInside(t, b, m, "cid", at[1:], "10.88.16.1")
	if left := b.link("", m.mark.veth("cid", at[0].Interface)); left != nil {
		t.Errorf("the link still exists: %+v", left)
	}
}

// `docker compose down` removes a network right after its containers, whose jails can take a minute to die.
func TestRemoveNetworkOfDyingJail(t *testing.T) {
	b, ctx := newBSD(), t.Context()
	m := mustBSD(t, b, t.TempDir())
	if _, err := m.Ensure(ctx, Network{ID: "back", Name: "back"}); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Lease(ctx, "cid", Anywhere("back")); err != nil {
		t.Fatal(err)
	}
	if err := m.Remove(ctx, "back"); !errdefs.IsConflict(err) {
		t.Fatalf("with a container that is about to start: %v", err)
	}
	b.jails["cid"] = &bsdJail{}
	if _, _, err := m.Attach(ctx, "cid", Anywhere("back")); err != nil {
		t.Fatal(err)
	}
	outer := m.mark.veth("cid", "eth0")
	if err := m.Remove(ctx, "back"); !errdefs.IsConflict(err) || !b.link("", outer).up {
		t.Fatalf("with a running container: %v, link %+v", err, b.link("", outer))
	}
	b.jails["cid"].dying = true
	if err := m.Remove(ctx, "back"); err != nil {
		t.Fatalf("with a dying jail: %v", err)
	}
	b.remove("cid")
	if err := m.Detach(ctx, "cid"); err != nil || b.link("", outer) != nil {
		t.Errorf("after the jail has died: %v, link %+v", err, b.link("", outer))
	}
}
