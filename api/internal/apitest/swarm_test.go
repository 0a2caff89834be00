// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/system"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster"
	"satld/cluster/objects"
)

func TestTaskList(t *testing.T) {
	f := newFixture(t)
	web, _ := f.create(t, webSpec("1"))
	db, _ := f.create(t, `{"Name":"db","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"}}}`)
	f.runTasks(t, web, 2)
	f.runTasks(t, db, 1)
	// A task of an older spec that is to be shut down.
	f.cluster.update(t, func(tx store.Tx) error {
		old := store.GetTask(tx, web[:20]+"1").Copy()
		old.ID, old.SpecVersion, old.DesiredState = "oldtask", &api.Version{Index: 77}, api.TaskStateShutdown
		old.Spec.GetContainer().Image = "bb:0"
		return store.CreateTask(tx, old)
	})
	w1, w2, d1 := web[:20]+"1", web[:20]+"2", db[:20]+"1"
	for filter, want := range map[string]string{
		``:                               w1 + " " + w2 + " " + d1 + " oldtask",
		`{"service":["web"]}`:            w1 + " " + w2 + " oldtask",
		`{"service":["` + db + `"]}`:     d1,
		`{"service":["web","db"]}`:       w1 + " " + w2 + " " + d1 + " oldtask",
		`{"id":["old"]}`:                 "oldtask",
		`{"name":["web.2"]}`:             w2,
		`{"label":["a=b"]}`:              w1 + " " + w2 + " oldtask",
		`{"label":["a=c"]}`:              "",
		`{"node":["self"]}`:              w1 + " " + w2 + " " + d1 + " oldtask",
		`{"node":["vm"]}`:                w1 + " " + w2 + " " + d1 + " oldtask",
		`{"desired-state":["running"]}`:  w1 + " " + w2 + " " + d1,
		`{"desired-state":["shutdown"]}`: "oldtask",
		`{"service":{"web":true},"_up-to-date":{"true":true}}`: w1 + " " + w2,
	} {
		seen := map[string]bool{}
		for _, task := range into[[]swarm.Task](t, f.must(t, 200, "GET", "/tasks?filters="+filter, "")) {
			seen[task.ID] = true
		}
		ok := len(seen) == len(strings.Fields(want))
		for _, id := range strings.Fields(want) {
			ok = ok && seen[id]
		}
		if !ok {
			t.Errorf("%s: %v, want %s", filter, seen, want)
		}
	}
	f.refused(t, 404, "service nope not found", "GET", `/tasks?filters={"service":["nope"]}`, "")
	f.refused(t, 404, "node nope not found", "GET", `/tasks?filters={"node":["nope"]}`, "")
	f.refused(t, 400, "desired-state", "GET", `/tasks?filters={"desired-state":["happy"]}`, "")
	f.refused(t, 400, "invalid filter 'health'", "GET", `/tasks?filters={"health":["x"]}`, "")

	task := into[swarm.Task](t, f.must(t, 200, "GET", "/tasks/"+w1, ""))
	if task.Status.State != swarm.TaskStateRunning || task.Slot != 1 || task.NodeID != fakeNodeID || task.Spec.ContainerSpec.Image != "bb:1" {
		t.Errorf("unexpected task: %+v", task)
	}
	f.must(t, 200, "GET", "/tasks/oldt", "")
	f.must(t, 200, "GET", "/tasks/web.1."+w1, "")
	f.refused(t, 404, "task nope not found", "GET", "/tasks/nope", "")
}

func TestNodes(t *testing.T) {
	f := newFixture(t)
	f.cluster.update(t, func(tx store.Tx) error {
		return store.CreateNode(tx, &api.Node{
			ID: "other0000000000000000000001", Role: api.NodeRoleWorker,
			Spec: api.NodeSpec{DesiredRole: api.NodeRoleWorker, Membership: api.NodeMembershipAccepted,
				Annotations: api.Annotations{Labels: map[string]string{"disk": "ssd"}}},
			Description: &api.NodeDescription{Hostname: "vm2", Engine: &api.EngineDescription{}},
			Status:      api.NodeStatus{State: api.NodeStatus_READY},
		})
	})
	for filter, want := range map[string]int{
		``: 2, `{"id":["node"]}`: 1, `{"name":["vm"]}`: 2, `{"name":["vm2"]}`: 1, `{"label":["rack=1"]}`: 1,
		`{"node.label":["disk"]}`: 1, `{"role":["manager"]}`: 1, `{"role":["worker"]}`: 1, `{"role":["manager","worker"]}`: 2,
		`{"membership":["accepted"]}`: 2, `{"membership":["pending"]}`: 0,
	} {
		if got := into[[]swarm.Node](t, f.must(t, 200, "GET", "/nodes?filters="+filter, "")); len(got) != want {
			t.Errorf("%s: %d nodes, want %d", filter, len(got), want)
		}
	}
	f.refused(t, 400, "invalid role filter", "GET", `/nodes?filters={"role":["boss"]}`, "")
	f.refused(t, 400, "invalid membership filter", "GET", `/nodes?filters={"membership":["boss"]}`, "")
	f.refused(t, 400, "invalid filter 'x'", "GET", `/nodes?filters={"x":["boss"]}`, "")

	node := into[swarm.Node](t, f.must(t, 200, "GET", "/nodes/self", ""))
	if node.ID != fakeNodeID || node.ManagerStatus == nil || !node.ManagerStatus.Leader || node.ManagerStatus.Addr != "127.0.0.1:2377" {
		t.Errorf("unexpected node: %+v", node)
	}
	f.refused(t, 404, "node nope not found", "GET", "/nodes/nope", "")
}

func TestNodeUpdate(t *testing.T) {
	f := newFixture(t)
	read := func() swarm.Node { return into[swarm.Node](t, f.must(t, 200, "GET", "/nodes/vm", "")) }
	send := func(version uint64, spec swarm.NodeSpec) (int, string) {
		body, err := json.Marshal(spec)
		if err != nil {
			t.Fatal(err)
		}
		code, _, got := f.do(t, "POST", fmt.Sprintf("/nodes/vm/update?version=%d", version), string(body))
		return code, got
	}
	before := read()
	// A change of status between the read and the update is not a conflict.
	f.cluster.update(t, func(tx store.Tx) error {
		n := store.GetNode(tx, fakeNodeID)
		n.Status.Message = "busy"
		return store.UpdateNode(tx, n)
	})
	spec := before.Spec
	spec.Availability, spec.Labels = swarm.NodeAvailabilityDrain, map[string]string{"disk": "ssd"}
	if code, got := send(before.Version.Index, spec); code != 200 {
		t.Fatalf("status %d: %s", code, got)
	}
	after := read()
	if after.Spec.Availability != swarm.NodeAvailabilityDrain || after.Spec.Labels["disk"] != "ssd" || after.Version == before.Version {
		t.Errorf("unexpected after: %+v", after)
	}
	var membership api.NodeSpec_Membership
	f.cluster.store.View(func(tx store.ReadTx) { membership = store.GetNode(tx, fakeNodeID).Spec.Membership })
	if membership != api.NodeMembershipAccepted {
		t.Errorf("an update changed the membership to %v", membership)
	}
	if code, got := send(before.Version.Index, spec); code != 500 || !strings.Contains(got, objects.ErrStale.Error()) {
		t.Errorf("stale: %d %s", code, got)
	}
	spec.Role = swarm.NodeRoleWorker
	if code, got := send(after.Version.Index, spec); code != 400 || !strings.Contains(got, "last manager") {
		t.Errorf("role: %d %s", code, got)
	}
	f.refused(t, 400, "invalid Availability", "POST", "/nodes/vm/update?version=1", `{"Role":"manager","Availability":"lazy"}`)
	f.refused(t, 400, "invalid node version", "POST", "/nodes/vm/update", `{"Role":"manager","Availability":"active"}`)
	f.refused(t, 404, "not found", "POST", "/nodes/nope/update?version=1", `{"Role":"manager","Availability":"active"}`)
	f.refused(t, 400, "must be demoted to worker before removal", "DELETE", "/nodes/vm?force=1", "")
	f.refused(t, 404, "not found", "DELETE", "/nodes/nope", "")
}

// A node takes the volumes of services with it only if the user says so.
func TestRemoveNodeWithVolumes(t *testing.T) {
	f := newFixture(t)
	f.addNode(t, "old", "old", api.NodeStatus_DOWN, nil)
	f.cluster.update(t, func(tx store.Tx) error {
		return store.CreateService(tx, &api.Service{ID: "db", Spec: api.ServiceSpec{Annotations: api.Annotations{Name: "shop_db"}}})
	})
	f.cluster.locations = []cluster.VolumeLocation{
		{Volume: "data", NodeID: "old", UsedBy: "shop_db"}, {Volume: "gone", NodeID: "old", UsedBy: "former"},
		{Volume: "other", NodeID: fakeNodeID, UsedBy: "shop_db"}, {Volume: "free", NodeID: "old"},
	}
	f.refused(t, 409, "has volumes of services: data (shop_db): start it", "DELETE", "/nodes/old", "")
	f.must(t, 200, "DELETE", "/nodes/old?force=1", "")
}

func TestRemoveNodeWithMember(t *testing.T) {
	f := newFixture(t)
	f.addNode(t, "old", "old", api.NodeStatus_DOWN, nil)
	container := &api.ContainerSpec{Mounts: []api.Mount{{Type: api.MountTypeVolume, Source: "{{.Service.Name}}{{.Task.Slot}}", Target: "/data"}}}
	for name, replicas := range map[string]uint64{"etcd": 3, "single": 1} {
		f.cluster.update(t, func(tx store.Tx) error {
			return store.CreateService(tx, &api.Service{ID: name, Spec: api.ServiceSpec{
				Annotations: api.Annotations{Name: name},
				Task:        api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: container}},
				Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: replicas}},
			}})
		})
		f.cluster.locations = append(f.cluster.locations, cluster.VolumeLocation{Volume: name + "1", NodeID: "old", UsedBy: name})
	}
	f.refused(t, 409, "But for etcd, replace the member as in docs/guides/replicated-database.md", "DELETE", "/nodes/old", "")
}

func TestSwarm(t *testing.T) {
	f := newFixture(t)
	sw := into[swarm.Swarm](t, f.must(t, 200, "GET", "/swarm", ""))
	if sw.ID != fakeClusterID || sw.JoinTokens.Worker != "SWMTKN-1-worker" || sw.JoinTokens.Manager != "SWMTKN-1-manager" {
		t.Errorf("swarm: got %+v", sw)
	}
	if body := f.must(t, 200, "GET", "/swarm/unlockkey", ""); !strings.Contains(body, `"UnlockKey":""`) {
		t.Errorf("unexpected response: %s", body)
	}

	update := func(query string, change func(*swarm.Spec)) (int, string) {
		now := into[swarm.Swarm](t, f.must(t, 200, "GET", "/swarm", ""))
		change(&now.Spec)
		body, err := json.Marshal(now.Spec)
		if err != nil {
			t.Fatal(err)
		}
		code, _, got := f.do(t, "POST", fmt.Sprintf("/swarm/update?version=%d%s", now.Version.Index, query), string(body))
		return code, got
	}
	limit := int64(9)
	if code, got := update("", func(s *swarm.Spec) {
		s.Orchestration.TaskHistoryRetentionLimit = &limit
		s.Labels = map[string]string{"a": "b"}
	}); code != 200 {
		t.Errorf("status %d: %s", code, got)
	}
	now := into[swarm.Swarm](t, f.must(t, 200, "GET", "/swarm", ""))
	if *now.Spec.Orchestration.TaskHistoryRetentionLimit != 9 || now.Spec.Labels["a"] != "b" || now.Spec.Raft.ElectionTick != 10 || now.Version == sw.Version {
		t.Errorf("unexpected now: %+v", now)
	}
	if code, got := update("&rotateWorkerToken=true", func(*swarm.Spec) {}); code != 200 {
		t.Errorf("status %d: %s", code, got)
	}
	rotated := into[swarm.Swarm](t, f.must(t, 200, "GET", "/swarm", ""))
	if rotated.JoinTokens.Worker == now.JoinTokens.Worker || rotated.JoinTokens.Manager != now.JoinTokens.Manager {
		t.Errorf("tokens %+v", rotated.JoinTokens)
	}
	for says, change := range map[string]func(*swarm.Spec){
		"ticks of raft": func(s *swarm.Spec) { s.Raft.ElectionTick = 99 },
		"certificate":   func(s *swarm.Spec) { s.CAConfig.ExternalCAs = []*swarm.ExternalCA{{URL: "https://ca"}} },
		"log driver":    func(s *swarm.Spec) { s.TaskDefaults.LogDriver = &swarm.Driver{Name: "json-file"} },
	} {
		if code, got := update("", change); code != 501 || !strings.Contains(got, says) {
			t.Errorf("%s: %d %s", says, code, got)
		}
	}
	if code, got := update("", func(s *swarm.Spec) { s.Name = "other" }); code != 400 {
		t.Errorf("status %d: %s", code, got)
	}
	f.refused(t, 500, objects.ErrStale.Error(), "POST", "/swarm/update?version=1", `{"Name":"default"}`)
	f.refused(t, 400, "autolock is not turned on", "POST", "/swarm/update?version=1&rotateManagerUnlockKey=1", `{}`)
	if code, got := update("", func(s *swarm.Spec) { s.EncryptionConfig.AutoLockManagers = true }); code != 200 {
		t.Errorf("turning autolock on: %d %s", code, got)
	}
	if sw := into[swarm.Swarm](t, f.must(t, 200, "GET", "/swarm", "")); !sw.Spec.EncryptionConfig.AutoLockManagers {
		t.Errorf("autolock is not on: %+v", sw.Spec)
	}
	if code, got := update("&rotateManagerUnlockKey=1", func(*swarm.Spec) {}); code != 200 {
		t.Errorf("rotating the unlock key: %d %s", code, got)
	}
	// docker-py sends no spec with a rotation.
	rotate := fmt.Sprintf("/swarm/update?rotateManagerUnlockKey=True&version=%d", into[swarm.Swarm](t, f.must(t, 200, "GET", "/swarm", "")).Version.Index)
	f.refused(t, 400, "autolock is not turned on", "POST", rotate, `{"EncryptionConfig":{"AutoLockManagers":false}}`)
	f.must(t, 200, "POST", rotate, `{}`)
	if sw := into[swarm.Swarm](t, f.must(t, 200, "GET", "/swarm", "")); !sw.Spec.EncryptionConfig.AutoLockManagers {
		t.Error("a rotation without a spec turned autolock off")
	}
}

// A locked manager answers like Docker's, and still serves its containers.
func TestLockedManager(t *testing.T) {
	f := newFixture(t)
	f.cluster.locked, f.cluster.key = true, "SWMKEY-1-x"
	for _, c := range [][3]string{
		{"GET", "/swarm", ""}, {"GET", "/services", ""}, {"GET", "/nodes", ""}, {"GET", "/secrets", ""}, {"GET", "/swarm/unlockkey", ""},
		{"POST", "/services/create", "{}"}, {"POST", "/swarm/update?version=1", "{}"}, {"POST", "/swarm/init", "{}"}, {"POST", "/satl/v1/swarm/backup", ""},
	} {
		f.refused(t, 503, "Swarm is encrypted and needs to be unlocked before it can be used", c[0], c[1], c[2])
	}
	f.must(t, 200, "GET", "/containers/json", "")
	info := into[system.Info](t, f.must(t, 200, "GET", "/info", ""))
	if info.Swarm.LocalNodeState != swarm.LocalNodeStateLocked || info.Swarm.ControlAvailable || info.Swarm.NodeID != fakeNodeID {
		t.Errorf("unexpected info: %+v", info.Swarm)
	}
	f.must(t, 200, "POST", "/swarm/unlock", `{"UnlockKey":"SWMKEY-1-x"}`)
	f.must(t, 200, "GET", "/swarm", "")
}

func TestUnsupportedObjects(t *testing.T) {
	f := newFixture(t)
	for _, path := range []string{"/plugins"} {
		if body := f.must(t, 200, "GET", path, ""); strings.TrimSpace(body) != "[]" {
			t.Errorf("%s: %s", path, body)
		}
		f.refused(t, 400, "invalid filter 'x'", "GET", path+`?filters={"x":["y"]}`, "")
	}
	for _, c := range []struct {
		status             int
		says, method, path string
	}{
		{501, "squashing", "POST", "/build?squash=1"},
		{400, "session", "POST", "/build?version=2"},
		{400, "h2c", "POST", "/grpc"},
		{501, "checkpoints", "GET", "/containers/x/checkpoints"},
		{501, "plugins", "POST", "/plugins/pull?remote=x"},
		{404, "plugin", "GET", "/plugins/x/json"},
	} {
		f.refused(t, c.status, c.says, c.method, c.path, "")
	}
}

// The cluster does init, join and leave; unsupported options are refused.
func TestMembership(t *testing.T) {
	f := newFixture(t)
	if body := f.must(t, 200, "POST", "/swarm/init", `{"ListenAddr":"0.0.0.0:2377","AdvertiseAddr":"10.0.0.1","SubnetSize":24}`); strings.TrimSpace(body) != `"`+fakeNodeID+`"` {
		t.Errorf("init: %s", body)
	}
	f.must(t, 200, "POST", "/swarm/init", `{"ListenAddr":"0.0.0.0:2377","ForceNewCluster":true}`)
	f.must(t, 200, "POST", "/swarm/join", `{"ListenAddr":"0.0.0.0:2377","RemoteAddrs":["10.0.0.9:2377"],"JoinToken":"t","Availability":"drain"}`)
	f.must(t, 200, "POST", "/swarm/leave?force=1", "")
	m := f.cluster.membership
	if len(m.inits) != 1 || m.inits[0].AdvertiseAddr != "10.0.0.1" || m.inits[0].ListenAddr != "" || m.forced != 1 || len(m.left) != 1 || !m.left[0] {
		t.Errorf("calls of the cluster: got %+v", m)
	}
	if len(m.joined) != 1 || m.joined[0].Managers[0] != "10.0.0.9:2377" || m.joined[0].Token != "t" || m.joined[0].Availability != api.NodeAvailabilityDrain {
		t.Errorf("unexpected m.joined: %+v", m.joined)
	}
	f.refused(t, 400, "not in the valid range", "POST", "/swarm/init", `{"DataPathPort":80}`)
	f.refused(t, 400, "subnet size 30 is out of range", "POST", "/swarm/init", `{"SubnetSize":30}`)
	f.refused(t, 400, "invalid default address pool", "POST", "/swarm/init", `{"DefaultAddrPool":["10.0.0.0"]}`)
	f.refused(t, 400, "too small for subnets of size 24", "POST", "/swarm/init", `{"DefaultAddrPool":["10.0.0.0/25"]}`)
	f.refused(t, 400, "overlaps another", "POST", "/swarm/init", `{"DefaultAddrPool":["10.0.0.0/8","10.1.0.0/16"]}`)
	f.refused(t, 400, "invalid availability", "POST", "/swarm/init", `{"Availability":"lazy"}`)
	f.refused(t, 501, "certificate authorities", "POST", "/swarm/init", `{"Spec":{"CAConfig":{"ExternalCAs":[{"Protocol":"cfssl","URL":"https://ca"}]}}}`)
	f.refused(t, 501, "ticks of raft", "POST", "/swarm/init", `{"Spec":{"Raft":{"ElectionTick":5}}}`)
	f.refused(t, 501, "old snapshots", "POST", "/swarm/init", `{"Spec":{"Raft":{"KeepOldSnapshots":7}}}`)
	if len(f.cluster.inits) != 1 {
		t.Errorf("refused requests were passed to the cluster: %+v", f.cluster.inits)
	}
	f.must(t, 200, "POST", "/swarm/init", `{"DataPathPort":4789,"Spec":{"Orchestration":{"TaskHistoryRetentionLimit":7},"Dispatcher":{"HeartbeatPeriod":7000000000}}}`)
	if spec := into[swarm.Swarm](t, f.must(t, 200, "GET", "/swarm", "")).Spec; *spec.Orchestration.TaskHistoryRetentionLimit != 7 || spec.Dispatcher.HeartbeatPeriod != 7*time.Second {
		t.Errorf("begun with %+v", spec)
	}
	f.must(t, 200, "POST", "/swarm/init", `{"ListenAddr":"10.0.0.7:2378","DataPathAddr":"eth1","DataPathPort":4242,"DefaultAddrPool":["2.0.0.0/16"," 3.0.0.0/16"],"SubnetSize":28,"Availability":"drain"}`)
	want := cluster.InitOptions{
		Addresses: cluster.Addresses{ListenAddr: "10.0.0.7:2378", DataPathAddr: "eth1"}, VXLANPort: 4242, SubnetSize: 28,
		Pools: []netip.Prefix{netip.MustParsePrefix("2.0.0.0/16"), netip.MustParsePrefix("3.0.0.0/16")},
	}
	if got := f.cluster.inits[len(f.cluster.inits)-1]; !reflect.DeepEqual(got, want) {
		t.Errorf("init: got %+v, want %+v", got, want)
	}
	if node := into[swarm.Node](t, f.must(t, 200, "GET", "/nodes/self", "")); node.Spec.Availability != swarm.NodeAvailabilityDrain {
		t.Errorf("the new cluster's node is %s, want drain", node.Spec.Availability)
	}
	f.refused(t, 400, "invalid availability", "POST", "/swarm/join", `{"Availability":"lazy"}`)
	f.cluster.err = cluster.ErrMember
	f.refused(t, 503, "This node is already part of a swarm", "POST", "/swarm/join", `{}`)
	f.refused(t, 503, "This node is already part of a swarm", "POST", "/swarm/init", `{}`)
	f.cluster.err = cluster.ErrLeaveManager
	f.refused(t, 503, "participating as a manager", "POST", "/swarm/leave", "")
}

// After it has left its cluster, a node answers as Docker's: it is inactive, and refuses to show
// a cluster, but serves its own networks.
func TestInactiveNode(t *testing.T) {
	f := newFixture(t)
	f.cluster.inactive = true
	for _, path := range []string{"/swarm", "/services", "/nodes", "/tasks", "/secrets", "/configs"} {
		f.refused(t, 503, `This node is not a swarm manager. Use "docker swarm init"`, "GET", path, "")
	}
	f.must(t, 201, "POST", "/networks/create", `{"Name":"near"}`)
	info := into[system.Info](t, f.must(t, 200, "GET", "/info", "")).Swarm
	if !reflect.DeepEqual(info, swarm.Info{LocalNodeState: swarm.LocalNodeStateInactive}) {
		t.Errorf("info: got %+v, want an inactive node", info)
	}
	f.must(t, 200, "POST", "/swarm/init", `{}`)
}

// A new object of the cluster makes an inactive node a cluster of one. An invalid one does not.
func TestCreateOnInactiveNode(t *testing.T) {
	for path, c := range map[string]struct{ valid, invalid string }{
		"/services/create": {`{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"app:1"}}}`, `{"Name":"web"}`},
		"/secrets/create":  {`{"Name":"key","Data":"eA=="}`, `{"Name":"key","Data":"eA==","Templating":{"Name":"none"}}`},
		"/configs/create":  {`{"Name":"conf","Data":"eA=="}`, `{"Name":"conf","Data":"eA==","Templating":{"Name":"none"}}`},
		"/networks/create": {`{"Name":"wide","Driver":"overlay"}`, `{"Name":"a b","Driver":"overlay"}`},
	} {
		f := newFixture(t)
		f.cluster.inactive = true
		if code, _, body := f.do(t, "POST", path, c.invalid); code < 400 || code == 503 || len(f.cluster.inits) > 0 {
			t.Errorf("%s, invalid: status %d, %s, inits %+v", path, code, body, f.cluster.inits)
		}
		f.must(t, 201, "POST", path, c.valid)
		if want := []cluster.InitOptions{{Implicit: true}}; !reflect.DeepEqual(f.cluster.inits, want) {
			t.Errorf("%s: inits %+v, want %+v", path, f.cluster.inits, want)
		}
	}
}

// Between a leave and the creation of the next cluster, the store is empty. The node's bridges stay.
func TestBridgesOutliveACluster(t *testing.T) {
	f := newNetworkFixture(t)
	made := into[network.CreateResponse](t, f.must(t, 201, "POST", "/networks/create", `{"Name":"near"}`))
	f.cluster.update(t, func(tx store.Tx) error {
		if err := store.DeleteNetwork(tx, made.ID); err != nil {
			return err
		}
		return store.DeleteCluster(tx, fakeClusterID)
	})
	f.sweep(t)
	if _, there := f.networks.Get(made.ID); !there {
		t.Error("the bridge of network near was removed")
	}
}
