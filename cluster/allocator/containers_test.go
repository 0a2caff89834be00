// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A container without a task always gets the same address, which no other has,
// and its network cannot be removed while it exists.
func TestAttachContainer(t *testing.T) {
	s := store.NewMemoryStore(nil)
	defer s.Close()
	back := overlay("back", "")
	back.Spec.Attachable = true
	v := allocView{
		networks: []*api.Network{back, overlay("closed", ""), ingressNet()},
		nodes:    []*api.Node{{ID: "n1"}, {ID: "n2"}}, pool: rangeOf(defaultPool.String()),
	}
	apply(&v, planReadOnly(v, time.Unix(1000, 0)))
	if err := s.Update(func(tx store.Tx) error {
		for _, n := range v.networks {
			if err := store.CreateNetwork(tx, n); err != nil {
				return err
			}
		}
		for _, n := range v.nodes {
			if err := store.CreateNode(tx, n); err != nil {
				return err
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		network string
		want    codes.Code
	}{{"closed", codes.PermissionDenied}, {"ingress", codes.PermissionDenied}, {"none", codes.NotFound}} {
		if _, err := AttachContainer(s, "n1", Attachment{Network: c.network, Container: "c1"}); status.Code(err) != c.want {
			t.Errorf("%s: %v", c.network, err)
		}
	}
	addrs := map[netip.Addr]bool{}
	for _, at := range []struct{ node, container string }{{"n1", "c1"}, {"n2", "c2"}, {"n1", "c3"}} {
		for range 2 {
			addr, err := AttachContainer(s, at.node, Attachment{Network: "back", Container: at.container})
			if err != nil {
				t.Fatal(err)
			}
			addrs[addr] = true
		}
	}
	// A user can choose an address that is free and not reserved.
	for _, c := range []struct {
		address string
		want    codes.Code
	}{{"10.89.0.99", codes.OK}, {"10.89.0.99", codes.FailedPrecondition}, {"10.89.0.1", codes.FailedPrecondition}, {"10.89.0.255", codes.FailedPrecondition}, {"10.88.0.5", codes.FailedPrecondition}} {
		wanted := netip.MustParseAddr(c.address)
		addr, err := AttachContainer(s, "n1", Attachment{"back", "wants " + c.address + c.want.String(), wanted})
		if status.Code(err) != c.want || err == nil && addr != wanted {
			t.Errorf("%s: %s, %v, want %s", c.address, addr, err, c.want)
		}
	}
	if err := DetachContainer(s, "n1", Attachment{Network: "back", Container: "wants 10.89.0.99OK"}); err != nil {
		t.Fatal(err)
	}
	var nodes []*api.Node
	var user string
	s.View(func(tx store.ReadTx) {
		nodes, _ = store.FindNodes(tx, store.All)
		user = NodeWithContainerIn(tx, "back")
	})
	taken := newAddressPool(back, netip.MustParsePrefix("10.89.0.0/24"), nodes, nil)
	if len(addrs) != 3 || len(taken.used) != 5 || user == "" {
		t.Errorf("%v of %v in use, network in use by %q", addrs, taken.used, user)
	}
	// The allocator leaves them alone.
	v.nodes = nodes
	if plan := planReadOnly(v, time.Unix(2000, 0)); len(plan.nodes) != 0 {
		t.Errorf("%+v", plan.nodes)
	}
	for range 2 {
		for _, at := range []struct{ node, container string }{{"n1", "c1"}, {"n2", "c2"}, {"n1", "c3"}, {"n1", "c2"}} {
			if err := DetachContainer(s, at.node, Attachment{Network: "back", Container: at.container}); err != nil {
				t.Fatal(err)
			}
		}
	}
	s.View(func(tx store.ReadTx) { user = NodeWithContainerIn(tx, "back") })
	if user != "" {
		t.Errorf("still in use by %s", user)
	}
}

// Containers get and free addresses while a pass plans.
func TestAttachContainerDuringPass(t *testing.T) {
	must := func(t *testing.T, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, change := range map[string]func(store.Tx) error{
		"new network": func(tx store.Tx) error { return store.CreateNetwork(tx, overlay("front", "")) },
		"new node":    func(tx store.Tx) error { return store.CreateNode(tx, &api.Node{ID: "n2"}) },
		"new task": func(tx store.Tx) error {
			spec := api.TaskSpec{Networks: []*api.NetworkAttachmentConfig{{Target: "back"}}}
			return store.CreateTask(tx, &api.Task{ID: "t1", Spec: spec, DesiredState: api.TaskStateRunning})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := store.NewMemoryStore(nil)
			defer s.Close()
			a := New(s, defaultPool, slog.New(slog.DiscardHandler))
			pass := func() { must(t, errors.Join(a.pass(scope{full: true}, time.Now()))) }
			read := func() (v allocView) {
				var err error
				s.View(func(tx store.ReadTx) { v, err = readAllocView(tx, defaultPool, scope{full: true}) })
				must(t, err)
				return v
			}
			must(t, s.Update(func(tx store.Tx) error {
				return errors.Join(store.CreateNetwork(tx, overlay("back", "")), store.CreateNode(tx, &api.Node{ID: "n1"}))
			}))
			pass()
			removed, added := Attachment{Network: "back", Container: "removed"}, Attachment{Network: "back", Container: "added"}
			must(t, GrantAddress(s, "n1", removed))
			must(t, s.Update(change))

			old := read()
			must(t, GrantAddress(s, "n1", added))
			must(t, DetachContainer(s, "n1", removed))
			must(t, ignoreConflict(a.apply(old, planAllocation(old, time.Now()))))
			pass()

			var all []*api.NetworkAttachment
			for _, n := range read().nodes {
				all = append(all, n.Attachments...)
			}
			for _, task := range read().tasks {
				all = append(all, task.Networks...)
			}
			if !slices.ContainsFunc(all, added.matches) || slices.ContainsFunc(all, removed.matches) {
				t.Error("the pass has undone the containers' changes")
			}
			addrs := map[string]bool{}
			for _, at := range all {
				addrs[at.Addresses[0]] = true
			}
			if len(addrs) != 3 {
				t.Errorf("addresses %v, want 3 different ones", addrs)
			}
		})
	}
}

// The address of a removed container goes to no other while the subnet has room, and is there for its successor.
func TestDetachedAddressIsSpare(t *testing.T) {
	s := store.NewMemoryStore(nil)
	defer s.Close()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	back := overlay("back", "10.1.1.0/29")
	back.Spec.Attachable = true
	must(CreateNetwork(t.Context(), s, back, defaultPool))
	must(s.Update(func(tx store.Tx) error { return store.CreateNode(tx, &api.Node{ID: "n1"}) }))
	// run starts and removes a container, and returns the address that it had.
	run := func(in Attachment) netip.Addr {
		t.Helper()
		addr, err := AttachContainer(s, "n1", in)
		must(errors.Join(err, DetachContainer(s, "n1", in)))
		must(errors.Join(New(s, defaultPool, slog.Default()).pass(scope{full: true}, time.Now())))
		return addr
	}
	shop := run(Attachment{Network: "back", Container: "shop"})
	if got := run(Attachment{Network: "back", Container: "blog"}); got == shop {
		t.Errorf("the next container has %s too", got)
	}
	if got := run(Attachment{"back", "shop2", shop}); got != shop {
		t.Errorf("the successor has %s, want %s", got, shop)
	}
	for range 10 { // more than the subnet has addresses
		run(Attachment{Network: "back", Container: "once"})
	}
	s.View(func(tx store.ReadTx) {
		if told := ReadClusterClaims(tx, nil, nil, nil).Overlays; len(told) > 0 {
			t.Errorf("nodes would replace their own claims with %v", told)
		}
	})
}
