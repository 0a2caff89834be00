// SPDX-License-Identifier: BSD-2-Clause

package storepeek

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

// fill creates objects whose IDs and slots are prefixes of each other.
func fill(tx store.Tx) error {
	err := store.CreateCluster(tx, &api.Cluster{ID: "c", Spec: api.ClusterSpec{Annotations: api.Annotations{Name: store.DefaultClusterName}}})
	err = errors.Join(err, store.CreateExtension(tx, &api.Extension{ID: "e", Annotations: api.Annotations{Name: "kind"}}))
	for _, id := range []string{"ab", "a", "b"} {
		a := api.Annotations{Name: "Name-" + id}
		err = errors.Join(err,
			store.CreateService(tx, &api.Service{ID: id, Spec: api.ServiceSpec{Annotations: a}}),
			store.CreateNode(tx, &api.Node{ID: id}),
			store.CreateNetwork(tx, &api.Network{ID: id, Spec: api.NetworkSpec{Annotations: a}}),
			store.CreateResource(tx, &api.Resource{ID: id, Kind: "kind", Annotations: a}),
			store.CreateSecret(tx, &api.Secret{ID: id, Spec: api.SecretSpec{Annotations: a}}),
			store.CreateConfig(tx, &api.Config{ID: id, Spec: api.ConfigSpec{Annotations: a}}))
		for i, slot := range []uint64{10, 1, 1, 0} {
			err = errors.Join(err, store.CreateTask(tx, &api.Task{ID: id + fmt.Sprint(i), ServiceID: id, NodeID: id[:i%2], Slot: slot, Endpoint: &api.Endpoint{}}))
		}
	}
	return err
}

// TestSameAsTheStore also fails if another version of SwarmKit has other tables or transactions.
func TestSameAsTheStore(t *testing.T) {
	compare := func(tx store.ReadTx) {
		same := func(what string, got any) func(any, error) {
			return func(want any, err error) {
				t.Helper()
				if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
					t.Errorf("%s = %v, want %v, %v", what, got, want, err)
				}
			}
		}
		same("Tasks", Tasks(tx))(store.FindTasks(tx, store.All))
		same("Services", Services(tx))(store.FindServices(tx, store.All))
		same("Nodes", Nodes(tx))(store.FindNodes(tx, store.All))
		same("EachTask", slices.Collect(EachTask(tx)))(store.FindTasks(tx, store.All))
		same("EachTaskInState", slices.Collect(EachTaskInState(tx, api.TaskStateNew)))(store.FindTasks(tx, store.ByTaskState(api.TaskStateNew)))
		same("EachService", slices.Collect(EachService(tx)))(store.FindServices(tx, store.All))
		same("EachNode", slices.Collect(EachNode(tx)))(store.FindNodes(tx, store.All))
		same("EachNetwork", slices.Collect(EachNetwork(tx)))(store.FindNetworks(tx, store.All))
		same("EachResource", slices.Collect(EachResource(tx, "a")))(store.FindResources(tx, store.ByIDPrefix("a")))
		same("Secrets", Secrets(tx))(store.FindSecrets(tx, store.All))
		same("Configs", Configs(tx))(store.FindConfigs(tx, store.All))
		same("Cluster", Cluster(tx))(store.GetCluster(tx, "c"), nil)
		for _, id := range []string{"a", "ab", "absent", ""} {
			same("Task "+id, Task(tx, id+"1"))(store.GetTask(tx, id+"1"), nil)
			same("Service "+id, Service(tx, id))(store.GetService(tx, id), nil)
			same("ServiceNamed "+id, ServiceNamed(tx, "NAME-"+id))(store.GetService(tx, id), nil)
			same("Node "+id, Node(tx, id))(store.GetNode(tx, id), nil)
			same("TasksOf "+id, TasksOf(tx, id))(store.FindTasks(tx, store.ByServiceID(id)))
			same("TasksOn "+id, TasksOn(tx, id))(store.FindTasks(tx, store.ByNodeID(id)))
			same("EachTaskOf "+id, slices.Collect(EachTaskOf(tx, id)))(store.FindTasks(tx, store.ByServiceID(id)))
			same("EachTaskOn "+id, slices.Collect(EachTaskOn(tx, id)))(store.FindTasks(tx, store.ByNodeID(id)))
			same("TasksIn "+id, TasksIn(tx, id, 1))(store.FindTasks(tx, store.BySlot(id, 1)))
		}
	}
	s := store.NewMemoryStore(nil)
	defer s.Close()
	s.View(compare)
	if err := s.Update(func(tx store.Tx) error {
		defer compare(tx) // sees its own writes
		return fill(tx)
	}); err != nil {
		t.Fatal(err)
	}
	s.View(compare)
}

func TestCopiesAreShallow(t *testing.T) {
	s := store.NewMemoryStore(nil)
	defer s.Close()
	if err := s.Update(fill); err != nil {
		t.Fatal(err)
	}
	s.View(func(tx store.ReadTx) {
		one, listed := Task(tx, "a0"), Tasks(tx)[0]
		if one.Endpoint != listed.Endpoint {
			t.Error("a read makes a deep copy")
		}
		one.Slot, listed.Slot = 98, 99
		if got := store.GetTask(tx, "a0").Slot; got != 10 {
			t.Errorf("an assignment has changed the stored slot to %d", got)
		}
	})
}
