// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/allocator"
	"satld/cluster/internal/keys"
	"satld/cluster/peers"
	"satld/healthcheck"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/network"
	"satld/network/wireguard"
	"satld/swarmspec"
)

func storedNode(id string) *api.Node {
	return &api.Node{
		ID: id, Status: api.NodeStatus{State: api.NodeStatus_READY},
		Description: &api.NodeDescription{Engine: &api.EngineDescription{Labels: map[string]string{swarmspec.AddrLabel: id + ":2377"}}},
	}
}

func storedNetwork(id, driver string) *api.Network {
	return &api.Network{ID: id, Spec: api.NetworkSpec{Annotations: api.Annotations{Name: id}, DriverConfig: &api.Driver{Name: driver}}}
}

func attachment(networkID string, addr netip.Addr) []*api.NetworkAttachment {
	return []*api.NetworkAttachment{{Network: storedNetwork(networkID, "overlay"), Addresses: []string{addr.String() + "/8"}}}
}

func storedTask(id, service, node string) *api.Task {
	return &api.Task{
		ID: id, ServiceID: service, NodeID: node, Slot: 1, ServiceAnnotations: api.Annotations{Name: service},
		Spec:         api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{}}},
		DesiredState: api.TaskStateRunning, Status: api.TaskStatus{State: api.TaskStateRunning},
	}
}

func newStore(t *testing.T) *store.MemoryStore {
	s := store.NewMemoryStore(nil)
	t.Cleanup(func() { s.Close() })
	return s
}

func update(t *testing.T, s *store.MemoryStore, change func(store.Tx) error) {
	t.Helper()
	if err := s.Update(change); err != nil {
		t.Fatal(err)
	}
}

// write creates, updates or removes an object.
func write[T api.StoreObject](tx store.Tx, o T, exists bool, create, update func(store.Tx, T) error, remove func(store.Tx, string) error) error {
	var err error
	if !exists {
		err = remove(tx, o.GetID())
	} else if err = update(tx, o); errors.Is(err, store.ErrNotExist) {
		err = create(tx, o)
	}
	if errors.Is(err, store.ErrNotExist) {
		return nil
	}
	return err
}

// writeAny makes a random change.
func writeAny(tx store.Tx, random *rand.Rand) error {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	exists, node, service, net := random.IntN(5) > 0, pick("a", "b"), pick("web", "db"), pick("n", "m")
	addr := netip.AddrFrom4([4]byte{10, 0, 0, byte(2 + random.IntN(3))})
	ready := map[string]string{swarmspec.ReadyLabel: pick("true", "true", "false")}
	resource := func(kind, id string, value any) error {
		if exists {
			return records.Put(tx, kind, id, value)
		}
		return write(tx, &api.Resource{ID: id}, false, nil, nil, store.DeleteResource)
	}
	switch random.IntN(11) {
	case 0, 1:
		n := storedNode(node)
		n.Spec.Annotations.Labels = ready
		switch pick("", "", "down", "unknown", "attached") {
		case "down":
			n.Status.State = api.NodeStatus_DOWN
		case "unknown":
			n.Description = nil
		case "attached":
			n.Attachments = attachment(net, addr)
			n.Attachments[0].Aliases = []string{"container"}
		}
		return write(tx, n, exists, store.CreateNode, store.UpdateNode, store.DeleteNode)
	case 2:
		s := &api.Service{ID: service, Spec: api.ServiceSpec{
			Annotations: api.Annotations{Name: service}, Task: api.TaskSpec{Networks: []*api.NetworkAttachmentConfig{{Target: net}}},
		}}
		return write(tx, s, exists, store.CreateService, store.UpdateService, store.DeleteService)
	case 3:
		return write(tx, storedNetwork(net, pick("overlay", "host")), exists, store.CreateNetwork, store.UpdateNetwork, store.DeleteNetwork)
	case 4:
		c := &api.Cluster{ID: "c", Spec: api.ClusterSpec{Annotations: api.Annotations{
			Name: store.DefaultClusterName, Labels: map[string]string{swarmspec.LabelNameVIP: pick("true", "false")},
		}}}
		return write(tx, c, true, store.CreateCluster, store.UpdateCluster, nil)
	case 5, 6:
		claim := network.Claim{NetworkID: net, Owner: network.Owner{ServiceID: service}, VIP: random.IntN(3) == 0}
		return resource(allocator.ClaimKind, net+"."+addr.String(), allocator.StoredClaim{Addr: addr, Claim: claim})
	case 7:
		return resource("satl.ring", "satl.ring", wireguard.Ring{Current: random.Int64N(3)})
	}
	task := storedTask(pick("1", "2", "3", "4"), service, node)
	task.Annotations.Labels = ready
	task.Status.State = []api.TaskState{api.TaskStatePending, api.TaskStateStarting, api.TaskStateRunning, api.TaskStateRunning, api.TaskStateFailed}[random.IntN(5)]
	task.ServiceAnnotations.Labels = map[string]string{healthcheck.LabelRequires: pick("", "", "", "", "db")}
	if random.IntN(3) > 0 {
		task.Networks = attachment(net, addr)
	}
	return write(tx, task, exists, store.CreateTask, store.UpdateTask, store.DeleteTask)
}

// followItems is followStore without indexes.
func followItems(t *testing.T, s *store.MemoryStore, onChange func(peers.Items)) {
	followStore(t.Context(), s, func() uint64 { return 0 }, func(change peers.Items, _ uint64) {
		if len(change) > 0 {
			onChange(change)
		}
	})
}

// After any writes and restored snapshots, the changes add up to the whole store.
func TestChangesAgreeWithReadingAll(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			s, random, have := newStore(t), rand.New(rand.NewPCG(seed, 0)), make(peers.Items)
			go followItems(t, s, have.Apply)
			snapshot := new(api.StoreSnapshot)
			for step := range 100 {
				update(t, s, func(tx store.Tx) (err error) {
					for range 1 + random.IntN(3) {
						err = errors.Join(err, writeAny(tx, random))
					}
					return err
				})
				var err error
				if step%40 == 10 {
					s.View(func(tx store.ReadTx) { snapshot, err = s.Save(tx) })
				} else if step%40 == 30 {
					err = s.Restore(snapshot)
				}
				if err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				s.View(func(tx store.ReadTx) {
					v, nodes := readClusterView(tx), storepeek.Nodes(tx)
					v.take()
					claims := allocator.ReadClusterClaims(tx, nodes, storepeek.Tasks(tx), storepeek.Services(tx))
					if page := have.Page(); !reflect.DeepEqual(have, v.items) || !reflect.DeepEqual(page.Claims, claims) || !reflect.DeepEqual(page.Keys, keys.ReadPublic(tx, nodes)) {
						t.Fatalf("seed %d, step %d:\ngot  %+v\nwant %+v\nwith %+v", seed, step, page, v.items.Page(), claims)
					}
				})
			}
		})
	}
}

// Each transaction replaces the only serving task by the next, while the view lags behind.
func TestNoViewLacksTheSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, have := newStore(t), make(peers.Items)
		task := func(i int) *api.Task {
			task := storedTask(fmt.Sprint(i), "web", "a")
			task.Networks = attachment("n", netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}))
			return task
		}
		update(t, s, func(tx store.Tx) error {
			return errors.Join(store.CreateNode(tx, storedNode("a")), store.CreateTask(tx, task(0)))
		})
		go followItems(t, s, func(change peers.Items) {
			have.Apply(change)
			var tasks []string
			for _, v := range have {
				if v.Entry != nil && v.Entry.Backend.TaskID != "" {
					tasks = append(tasks, v.Entry.Backend.TaskID)
				}
			}
			if len(tasks) != 1 {
				t.Errorf("the view has %+v", tasks)
			}
			time.Sleep(rereadInterval / 7)
		})
		for i := range 50 {
			time.Sleep(rereadInterval / 20)
			update(t, s, func(tx store.Tx) error {
				return errors.Join(store.DeleteTask(tx, task(i).ID), store.CreateTask(tx, task(i+1)))
			})
		}
		time.Sleep(10 * rereadInterval)
		synctest.Wait()
		if have[peers.Key{Kind: peers.KindEntry, ID: "50"}].Entry == nil {
			t.Error("the view lacks the last task")
		}
	})
}

// An event that the store never had stands for one that was missed: the view differs from the store.
func TestMissedEventIsMadeUpFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, have := newStore(t), make(peers.Items)
		var changes pending
		go followItems(t, s, changes.add)
		synctest.Wait()
		s.WatchQueue().Publish(api.EventCreateNode{Node: storedNode("phantom")})
		update(t, s, func(tx store.Tx) error { return store.CreateNode(tx, storedNode("a")) })
		for _, want := range []int{2, 1} {
			synctest.Wait()
			change, _ := changes.take()
			have.Apply(change)
			if nodes := have.Page().Nodes; len(nodes) != want {
				t.Errorf("%+v, want %d", nodes, want)
			}
			time.Sleep(rereadInterval + time.Second)
		}
	})
}
