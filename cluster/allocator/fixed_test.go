// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/diskspace"
	"satld/internal/model/fixedaddr"
	"satld/internal/model/taskstate"
	"satld/internal/util/nested"
	"satld/orchestrator"
	"satld/swarmspec"
)

const (
	fixedSubnet = "10.1.0.0/27"
	fixedIP     = "10.1.0.20"
	fixedIP6    = "2001:db8::20"
	fixedMAC    = "02:00:00:00:00:20"
)

// lanNet returns a network of driver macvlan.
func lanNet(config api.IPAMConfig) *api.Network {
	n := overlay("net", config.Subnet)
	n.Spec.DriverConfig = &api.Driver{Name: swarmspec.LANDriver, Options: map[string]string{swarmspec.ParentOption: "bridge0"}}
	n.Spec.IPAM.Configs[0] = &config
	return n
}

// asksFor returns the attachment to the network "net" with an address of any kind, or with none for "".
func asksFor(addr string) []*api.NetworkAttachmentConfig {
	c := &api.NetworkAttachmentConfig{Target: "net"}
	if addr != "" {
		option := cmp.Or(map[string]string{fixedIP6: fixedaddr.OptionIPv6, fixedMAC: fixedaddr.OptionMAC}[addr], fixedaddr.OptionIPv4)
		c.DriverAttachmentOpts = map[string]string{option: addr}
	}
	return []*api.NetworkAttachmentConfig{c}
}

// fixedSite is a cluster with the nodes n1 and n2, and one network.
type fixedSite struct{ allocView }

func newFixedSite(n *api.Network) *fixedSite {
	s := &fixedSite{allocView{networks: []*api.Network{n}}}
	for _, id := range []string{"n1", "n2"} {
		s.nodes = append(s.nodes, &api.Node{ID: id, Status: api.NodeStatus{State: api.NodeStatus_READY}, Description: &api.NodeDescription{Hostname: id}})
	}
	return s
}

// deploy creates or updates a service that asks for an address.
func (s *fixedSite) deploy(name, addr string) *api.Service {
	service := &api.Service{ID: name, Spec: api.ServiceSpec{
		Annotations: api.Annotations{Name: name},
		Task:        api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{}}, Networks: asksFor(addr)},
	}}
	if i := slices.IndexFunc(s.services, func(o *api.Service) bool { return o.ID == name }); i >= 0 {
		service.PreviousSpec, s.services[i] = &s.services[i].Spec, service
	} else {
		s.services = append(s.services, service)
	}
	return service
}

// add creates a task, and returns its index.
func (s *fixedSite) add(service *api.Service, slot uint64) int {
	i := len(s.tasks)
	s.tasks = append(s.tasks, &api.Task{
		ID: fmt.Sprint("t", i), ServiceID: service.ID, ServiceAnnotations: service.Spec.Annotations, Spec: *service.Spec.Task.Copy(), Slot: slot,
		DesiredState: api.TaskStateRunning, Meta: api.Meta{CreatedAt: &gogotypes.Timestamp{Seconds: int64(i + 1)}},
	})
	return i
}

// pass applies a plan.
func (s *fixedSite) pass() {
	s.claimants = claimServices(s.services, s.networks, nil)
	plan := planReadOnly(s.allocView, time.Unix(1e9, 0))
	apply(&s.allocView, plan)
	if s.claims == nil {
		s.claims = overlayClaims{}
	}
	for _, c := range plan.claims.put {
		nested.Put(s.claims, c.NetworkID, c.Addr, c.Claim)
	}
	for _, c := range plan.claims.deleted {
		delete(s.claims[c.NetworkID], c.Addr)
	}
}

// next returns a new task of a service after a pass.
func (s *fixedSite) next(service *api.Service, slot uint64) *api.Task {
	i := s.add(service, slot)
	s.pass()
	return s.tasks[i]
}

// ran returns a new task that has started on a node, and has reached a state there.
func (s *fixedSite) ran(service *api.Service, nodeID string, state api.TaskState) *api.Task {
	t := s.next(service, 1)
	t.NodeID, t.Status = nodeID, api.TaskStatus{State: state, RuntimeStatus: &api.TaskStatus_Container{Container: &api.ContainerStatus{}}}
	if state > api.TaskStateRunning {
		t.DesiredState = api.TaskStateShutdown
	}
	return t
}

// set gives n1 a condition.
func (s *fixedSite) set(condition string) {
	switch n := s.nodes[0]; condition {
	case "down":
		n.Status.State = api.NodeStatus_DOWN
	case "drained":
		n.Spec.Availability = api.NodeAvailabilityDrain
	case "paused":
		n.Spec.Availability = api.NodeAvailabilityPause
	case "excluded":
		s.services[0].Spec.Task.Placement = &api.Placement{Constraints: []string{"node.hostname!=n1"}}
	case "shutting down":
		n.Description.Engine = &api.EngineDescription{Labels: map[string]string{swarmspec.ShutdownLabel: "true"}}
	case "full":
		n.Description.Engine = &api.EngineDescription{Labels: map[string]string{diskspace.Label: diskspace.Encode([]diskspace.Disk{{Level: diskspace.Full}})}}
	case "removed":
		s.nodes = s.nodes[1:]
	}
}

// addrOf returns the address in the first of some attachments, or "".
func addrOf(attachments []*api.NetworkAttachment) string {
	if all := addressesOf(attachments); len(all) > 0 {
		return all[0].addr.String()
	}
	return ""
}

// fill adds ordinary tasks until the network is full, and returns their addresses.
func (s *fixedSite) fill() (addrs []string) {
	web := s.deploy("web", "")
	for slot := uint64(1); ; slot++ {
		addr := addrOf(s.next(web, slot).Networks)
		if addr == "" {
			return addrs
		}
		addrs = append(addrs, addr)
	}
}

// requireWait fails unless a task waits without an address, for a reason that contains a text.
func requireWait(t *testing.T, task *api.Task, text string) {
	t.Helper()
	if task.Status.State != api.TaskStateNew || !strings.Contains(task.Status.Err, text) || addrOf(task.Networks) != "" {
		t.Fatalf("the task is %v at %q with the error %q, want it to wait with %q", task.Status.State, addrOf(task.Networks), task.Status.Err, text)
	}
}

// requirePlace fails unless a task is allocated for a node, or for any if that is "".
func requirePlace(t *testing.T, task *api.Task, nodeID string) {
	t.Helper()
	if task.Status.State != api.TaskStatePending || volumeNode(task) != nodeID {
		t.Fatalf("the task is %v for node %q with the error %q, want it pending for %q", task.Status.State, volumeNode(task), task.Status.Err, nodeID)
	}
}

func TestFixedAddressKeepsItsNode(t *testing.T) {
	const runs, failed, orphaned = api.TaskStateRunning, api.TaskStateFailed, api.TaskStateOrphaned
	const waitsForReturn = "is on node n1, which is down and may still use it: start that node. If it is lost, switch it off and run `docker node rm --force n1`"
	for _, c := range []struct {
		old        api.TaskState // of the predecessor on n1
		n1         string
		node, wait string
	}{
		{old: runs, n1: "up", node: "n1"},
		{old: runs, n1: "full", node: "n1"},
		{old: runs, n1: "down", wait: waitsForReturn},
		{old: runs, n1: "drained", wait: "is drained: the address moves when its task has stopped"},
		{old: runs, n1: "paused", wait: "is paused: activate it"},
		{old: runs, n1: "excluded", wait: "placement constraints exclude"},
		{old: api.TaskStateAssigned, n1: "down", wait: waitsForReturn},
		{old: failed, n1: "up", node: "n1"},
		{old: failed, n1: "down"},
		{old: failed, n1: "drained"},
		{old: failed, n1: "paused"},
		{old: failed, n1: "excluded"},
		{old: failed, n1: "shutting down"},
		{old: failed, n1: "full"},
		{old: orphaned, n1: "down", wait: waitsForReturn},
		{old: orphaned, n1: "up", node: "n1"},
		{old: orphaned, n1: "full", node: "n1"},
		{old: orphaned, n1: "drained"},
		{old: orphaned, n1: "removed"},
	} {
		for addr, n := range map[string]*api.Network{
			fixedIP:  overlay("net", fixedSubnet),
			fixedIP6: lanNet(api.IPAMConfig{Subnet: fixedSubnet, Range: fixedSubnet}),
			fixedMAC: lanNet(api.IPAMConfig{Subnet: fixedSubnet, Range: fixedSubnet}),
		} {
			t.Run(fmt.Sprint(c.old, " on ", c.n1, " node with ", addr), func(t *testing.T) {
				s := newFixedSite(n)
				dns, web := s.deploy("dns", addr), s.deploy("web", "")
				s.ran(dns, "n1", c.old)
				s.ran(web, "n1", c.old)
				s.set(c.n1)
				i := s.add(dns, 1)
				s.tasks[i].DesiredState = api.TaskStateReady
				requirePlace(t, s.next(web, 1), "")
				if c.wait != "" {
					requireWait(t, s.tasks[i], c.wait)
					return
				}
				requirePlace(t, s.tasks[i], c.node)
				if got := addrOf(s.tasks[i].Networks); addr == fixedIP && got != addr {
					t.Errorf("the task has the address %q", got)
				}
			})
		}
	}
}

func TestFixedAddressMovesAfterItsTask(t *testing.T) {
	s := newFixedSite(overlay("net", fixedSubnet))
	dns := s.deploy("dns", fixedIP)
	old := s.ran(dns, "n1", api.TaskStateRunning)
	old.DesiredState = api.TaskStateShutdown
	requireWait(t, s.next(dns, 1), "address "+fixedIP+" is still used on node n1 by the previous task, which is stopping")
	s.set("drained")
	s.pass()
	requireWait(t, s.tasks[1], "is drained")
	old.Status.State = api.TaskStateShutdown
	s.pass()
	requirePlace(t, s.tasks[1], "")
}

func TestOrphanHoldsNoAddressThatHasMoved(t *testing.T) {
	s := newFixedSite(overlay("net", fixedSubnet))
	dns := s.deploy("dns", fixedIP)
	s.ran(dns, "n1", api.TaskStateOrphaned)
	s.ran(dns, "n2", api.TaskStateFailed)
	s.set("down")
	requirePlace(t, s.next(dns, 1), "n2")
}

// The scheduler could give two tasks without a node different ones.
func TestFixedAddressGoesToOneUnboundTask(t *testing.T) {
	for _, addr := range []string{fixedIP, fixedIP6, fixedMAC} {
		t.Run(addr, func(t *testing.T) {
			s := newFixedSite(lanNet(api.IPAMConfig{Subnet: fixedSubnet, Range: fixedSubnet}))
			dns := s.deploy("dns", addr)
			s.add(dns, 1)
			s.add(dns, 1)
			for range 2 { // the second pass finds the first task in the store
				s.pass()
				requirePlace(t, s.tasks[0], "")
				requireWait(t, s.tasks[1], "address "+addr+" in network net is in use by task dns.1")
			}
			s.tasks[0].DesiredState = api.TaskStateShutdown
			s.pass()
			requirePlace(t, s.tasks[1], "")
		})
	}
}

func TestFixedAddressWaitsForARemovedService(t *testing.T) {
	for _, addr := range []string{fixedIP, fixedIP6, fixedMAC} {
		t.Run(addr, func(t *testing.T) {
			s := newFixedSite(lanNet(api.IPAMConfig{Subnet: fixedSubnet, Range: "10.1.0.8/29"}))
			old := s.ran(s.deploy("old", addr), "n1", api.TaskStateRunning)
			old.DesiredState, s.services = api.TaskStateRemove, nil
			requireWait(t, s.next(s.deploy("dns", addr), 1), "is in use by task old.1")
			requirePlace(t, s.next(s.deploy("other", "10.1.0.21"), 1), "")
			old.Status.State = api.TaskStateShutdown
			s.pass()
			requirePlace(t, s.tasks[1], "")
		})
	}
}

// A Compose project is taken down and deployed again while the node with its address is down.
func TestFixedAddressOutlastsItsNetwork(t *testing.T) {
	lan := api.IPAMConfig{Subnet: fixedSubnet}
	for name, c := range map[string]struct {
		old, next *api.Network
		waits     bool
	}{
		"on a LAN":      {lanNet(lan), lanNet(lan), true},
		"in an overlay": {overlay("net", fixedSubnet), overlay("net", fixedSubnet), false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixedSite(c.old)
			old := s.ran(s.deploy("old", fixedIP), "n1", api.TaskStateRunning)
			old.DesiredState, old.Networks[0].Network.ID = api.TaskStateRemove, "removed"
			s.services, s.networks[0], s.claims = nil, c.next, nil
			s.set("down")
			next := s.next(s.deploy("dns", fixedIP), 1)
			if c.waits {
				requireWait(t, next, "is in use by task old.1 on node n1, which is down and may still use it: start that node")
			} else {
				requirePlace(t, next, "")
			}
		})
	}
}

func TestFixedAddressWaitsForOtherUsers(t *testing.T) {
	for user, addr := range map[string]string{"a node or a container": "10.1.0.2", "task web.1": "10.1.0.4", "a virtual IP": "10.1.0.30"} {
		t.Run(user, func(t *testing.T) {
			s := newFixedSite(overlay("net", fixedSubnet))
			s.ran(s.deploy("web", ""), "n1", api.TaskStateRunning)
			requireWait(t, s.next(s.deploy("dns", addr), 1), "address "+addr+" in network net is in use by "+user)
		})
	}
}

func TestChangeOfFixedAddress(t *testing.T) {
	for name, c := range map[string]struct{ from, to, node string }{
		"to another one":              {fixedIP, "10.1.0.21", "n1"},
		"to the one that was picked":  {"", "10.1.0.4", "n1"},
		"to one that no task has had": {"", fixedIP, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixedSite(overlay("net", fixedSubnet))
			s.ran(s.deploy("dns", c.from), "n1", api.TaskStateRunning)
			next := s.next(s.deploy("dns", c.to), 1)
			requirePlace(t, next, c.node)
			if got := addrOf(next.Networks); got != c.to {
				t.Errorf("the task has the address %q", got)
			}
		})
	}
}

func TestRollbackFindsItsFixedAddress(t *testing.T) {
	s := newFixedSite(overlay("net", fixedSubnet))
	s.ran(s.deploy("dns", fixedIP), "n1", api.TaskStateShutdown)
	s.ran(s.deploy("dns", "10.1.0.21"), "n1", api.TaskStateFailed)
	s.fill()
	if got := s.next(s.deploy("dns", fixedIP), 1); addrOf(got.Networks) != fixedIP {
		t.Errorf("the task has the address %q: %s", addrOf(got.Networks), got.Status.Err)
	}
}

func TestFixedAddressAndVolumeOnTwoNodes(t *testing.T) {
	s := newFixedSite(overlay("net", fixedSubnet))
	s.volumes = placementRow{Has: map[string]string{"data": "n2"}}.view(t).volumes
	old := s.ran(s.deploy("dns", fixedIP), "n1", api.TaskStateRunning)
	dns := s.deploy("dns", fixedIP)
	dns.Spec.Task.GetContainer().Mounts = []api.Mount{{Type: api.MountTypeVolume, Source: "data", Target: "/data"}}
	requireWait(t, s.next(dns, 1), "is still used on node n1")
	old.Status.State = api.TaskStateShutdown
	s.pass()
	requirePlace(t, s.tasks[1], "n2")
}

func TestAdviceForFixedAddressWithoutRoom(t *testing.T) {
	s := newFixedSite(overlay("net", fixedSubnet))
	dns := s.deploy("dns", fixedIP)
	s.ran(dns, "n1", api.TaskStateRunning)
	next := s.next(dns, 1)
	next.Status.Err = "no suitable node"
	taskstate.Update(next, func(state *taskstate.State) { state.Placement.Refusals = taskstate.NoResources })
	if got, want := orchestrator.ErrorOf(next), "address "+fixedIP+" is on node n1, which cannot take the task: no suitable node; make room there"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The reserved addresses are those that nodes, tasks and virtual IPs would get first.
func TestReservedAddressesAreNeverPicked(t *testing.T) {
	n := overlay("net", fixedSubnet)
	auxiliary, fixed := []string{"10.1.0.2", "10.1.0.6", "10.1.0.30"}, []string{"10.1.0.3", "10.1.0.7", "10.1.0.29"}
	n.Spec.IPAM.Configs[0].Reserved = map[string]string{"a": auxiliary[0], "b": auxiliary[1], "c": auxiliary[2]}
	s := newFixedSite(n)
	for i, addr := range fixed {
		s.deploy(fmt.Sprint("dns", i), addr)
	}
	picked := s.fill()
	for _, node := range s.nodes {
		picked = append(picked, addrOf(node.Attachments))
	}
	vips := 0
	for addr, c := range s.claims["net"] {
		if c.VIP {
			picked, vips = append(picked, addr.String()), vips+1
		}
	}
	var want []string
	for addr := netip.MustParseAddr("10.1.0.2"); addr != netip.MustParseAddr("10.1.0.31"); addr = addr.Next() {
		if !slices.Contains(slices.Concat(auxiliary, fixed), addr.String()) {
			want = append(want, addr.String())
		}
	}
	if slices.Sort(picked); vips != len(s.services) || !slices.Equal(picked, slices.Sorted(slices.Values(want))) {
		t.Errorf("picked %v with %d virtual IPs, want %v with %d", picked, vips, want, len(s.services))
	}
	for _, addr := range []string{auxiliary[0], fixed[0]} {
		if got := s.next(s.deploy("asks for "+addr, addr), 1); addrOf(got.Networks) != addr {
			t.Errorf("a task does not get %s: %s", addr, got.Status.Err)
		}
	}
}

func TestAddressesOnALAN(t *testing.T) {
	for name, c := range map[string]struct {
		config api.IPAMConfig
		want   string // the last bytes
	}{
		"no range":                {api.IPAMConfig{}, ""},
		"a range":                 {api.IPAMConfig{Range: "10.1.0.8/30"}, "8 9 10 11"},
		"the start of the LAN":    {api.IPAMConfig{Range: "10.1.0.0/30"}, "2 3"},
		"its end":                 {api.IPAMConfig{Range: "10.1.0.28/30"}, "28 29 30"},
		"another gateway":         {api.IPAMConfig{Range: "10.1.0.0/30", Gateway: "10.1.0.2"}, "1 3"},
		"an auxiliary address":    {api.IPAMConfig{Range: "10.1.0.8/30", Reserved: map[string]string{"nas": "10.1.0.9"}}, "8 10 11"},
		"the fixed address in it": {api.IPAMConfig{Range: "10.1.0.20/30"}, "21 22 23"},
	} {
		t.Run(name, func(t *testing.T) {
			c.config.Subnet = fixedSubnet
			s := newFixedSite(lanNet(c.config))
			dns := s.deploy("dns", fixedIP)
			if got := strings.ReplaceAll(strings.Join(s.fill(), " "), "10.1.0.", ""); got != c.want {
				t.Errorf("tasks get %q, want %q", got, c.want)
			}
			if got := s.next(dns, 1).Networks[0].Addresses; !slices.Equal(got, []string{fixedIP + "/27"}) {
				t.Errorf("the task with a fixed address gets %v", got)
			}
			if len(s.nodes[0].Attachments)+len(s.claims["net"]) > 0 {
				t.Errorf("a node has %v, and the claims are %v", s.nodes[0].Attachments, s.claims)
			}
		})
	}
}
