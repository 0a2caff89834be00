// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"errors"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// stored returns a store with the site's objects, after a pass.
func (s *fixedSite) stored(t *testing.T) *store.MemoryStore {
	stored := store.NewMemoryStore(nil)
	t.Cleanup(func() { stored.Close() })
	err := stored.Update(func(tx store.Tx) error {
		err := store.CreateNetwork(tx, s.networks[0])
		for _, n := range s.nodes {
			err = errors.Join(err, store.CreateNode(tx, n))
		}
		for _, service := range s.services {
			err = errors.Join(err, store.CreateService(tx, service))
		}
		for _, task := range s.tasks {
			err = errors.Join(err, store.CreateTask(tx, task))
		}
		return err
	})
	lack, passErr := New(stored, defaultPool, slog.New(slog.DiscardHandler)).pass(scope{full: true}, time.Now())
	if err := errors.Join(err, lack, passErr); err != nil {
		t.Fatal(err)
	}
	return stored
}

func TestAddressUser(t *testing.T) {
	s := newFixedSite(overlay("net", fixedSubnet))
	web := s.deploy("web", "")
	runs, stops, ended := s.ran(web, "n1", api.TaskStateRunning), s.ran(web, "n1", api.TaskStateRunning), s.ran(web, "n1", api.TaskStateFailed)
	stops.DesiredState = api.TaskStateShutdown
	leaves := s.ran(s.deploy("leaving", fixedIP), "n1", api.TaskStateRunning)
	stored := s.stored(t)
	if err := GrantAddress(stored, "n2", Attachment{Network: "net", Container: "c", Address: netip.MustParseAddr("10.1.0.15")}); err != nil {
		t.Fatal(err)
	}
	keeps := func(service string) bool { return service == "web" }
	stored.View(func(tx store.ReadTx) {
		vips, err := VirtualIPs(tx)
		if err != nil {
			t.Fatal(err)
		}
		for addr, want := range map[string]string{
			addrOf(s.nodes[0].Attachments): "node n1",
			"10.1.0.15":                    "a container on node n2",
			addrOf(runs.Networks):          "a task of service web",
			vips["web"]["net"].String():    "the virtual IP of service web",
			addrOf(stops.Networks):         "",
			addrOf(ended.Networks):         "",
			addrOf(leaves.Networks):        "",
			"10.1.0.16":                    "",
		} {
			if got, err := AddressUser(tx, s.networks[0], netip.MustParseAddr(addr), keeps); got != want || err != nil {
				t.Errorf("%s: got %q, %v, want %q", addr, got, err, want)
			}
			if got, err := AddressUser(tx, overlay("other", fixedSubnet), netip.MustParseAddr(addr), keeps); got != "" || err != nil {
				t.Errorf("%s in another network: got %q, %v", addr, got, err)
			}
		}
	})
}

func TestContainerGetsNoFixedAddress(t *testing.T) {
	s := newFixedSite(lanNet(api.IPAMConfig{Subnet: fixedSubnet, Range: fixedIP + "/31"}))
	s.deploy("dns", fixedIP)
	stored := s.stored(t)
	if _, err := AttachContainer(stored, "n1", Attachment{Network: "net", Container: "a", Address: netip.MustParseAddr(fixedIP)}); status.Code(err) != codes.AlreadyExists {
		t.Errorf("a container that asks for the address: %v", err)
	}
	if addr, err := AttachContainer(stored, "n1", Attachment{Network: "net", Container: "b"}); err != nil || addr.String() != "10.1.0.21" {
		t.Errorf("the first container gets %v, %v", addr, err)
	}
	if addr, err := AttachContainer(stored, "n1", Attachment{Network: "net", Container: "c"}); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("the second container gets %v, %v", addr, err)
	}
}
