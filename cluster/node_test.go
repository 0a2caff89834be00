// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/keys"
	"satld/test/testutil"
)

func TestServiceRuns(t *testing.T) {
	f := newFake()
	n := startNode(t, stateDir(t), f, nil)
	s := create(t, n, replicas("web", 1))
	x := awaitLive(t, n, s.ID, 1)[0]
	if x.NodeID != n.NodeID() || x.Slot != 1 {
		t.Errorf("task on node %s in slot %d", x.NodeID, x.Slot)
	}
	begin := time.Now()
	if err := n.stop(); err != nil {
		t.Fatal(err)
	}
	if d := time.Since(begin); d > testutil.Scaled(2*time.Second) {
		t.Errorf("stopping took %v", d)
	}
	if c := f.called("shutdown") + f.called("terminate") + f.called("remove"); c != 0 {
		t.Errorf("%d tasks were touched by the daemon's stop", c)
	}
}

// TestFreshNode checks what `docker info`, `node ls` and `swarm join-token`
// need of a new node.
func TestFreshNode(t *testing.T) {
	t.Parallel()
	dir := stateDir(t)
	n := startNode(t, dir, newFake(), nil)
	eventually(t, 5*time.Second, "node is ready", func() string { return nodeState(n, api.NodeStatus_READY) })
	r, err := n.Control().ListNodes(t.Context(), &api.ListNodesRequest{})
	if err != nil || len(r.Nodes) != 1 {
		t.Fatalf("nodes %v, %v", r, err)
	}
	node := r.Nodes[0]
	host, _, _ := net.SplitHostPort(n.AdvertiseAddr())
	if m := node.ManagerStatus; m == nil || !m.Leader || m.Reachability != api.RaftMemberStatus_REACHABLE || m.Addr != n.AdvertiseAddr() {
		t.Errorf("manager status %+v", m)
	}
	if node.ID != n.NodeID() || node.Role != api.NodeRoleManager || node.Status.Addr != host ||
		node.Description.Hostname != "host" || node.Description.Engine.EngineVersion != "test" {
		t.Errorf("node %+v", node)
	}
	g, err := n.Control().GetNode(t.Context(), &api.GetNodeRequest{NodeID: node.ID})
	if err != nil || g.Node.ManagerStatus == nil {
		t.Errorf("inspected: %v %v", g, err)
	}
	c, err := n.Control().ListClusters(t.Context(), &api.ListClustersRequest{})
	if err != nil || len(c.Clusters) != 1 {
		t.Fatal(c, err)
	}
	cluster := c.Clusters[0]
	if cluster.ID != n.ClusterID() || cluster.Spec.Orchestration.TaskHistoryRetentionLimit != 5 ||
		!strings.HasPrefix(cluster.RootCA.JoinTokens.Worker, "SWMTKN-1-") || len(cluster.RootCA.CACert) == 0 {
		t.Errorf("cluster %+v", cluster)
	}
	if !n.Manager() || !n.Leader() {
		t.Errorf("manager %v leader %v", n.Manager(), n.Leader())
	}
	if _, err := os.Stat(filepath.Join(dir, "certificates", "swarm-root-ca.key")); !os.IsNotExist(err) {
		t.Errorf("the root's key is still on disk: %v", err)
	}
	st, err := os.Stat(filepath.Join(dir, "certificates", "swarm-node.key"))
	if err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("the node's key: %v %v", st, err)
	}
}

func TestRoleIsKept(t *testing.T) {
	t.Parallel()
	n := startNode(t, stateDir(t), newFake(), nil)
	r, err := n.Control().GetNode(t.Context(), &api.GetNodeRequest{NodeID: n.NodeID()})
	if err != nil {
		t.Fatal(err)
	}
	r.Node.Spec.DesiredRole = api.NodeRoleWorker
	_, err = n.Control().UpdateNode(t.Context(), &api.UpdateNodeRequest{NodeID: n.NodeID(), NodeVersion: &r.Node.Meta.Version, Spec: &r.Node.Spec})
	if status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "last manager") {
		t.Errorf("demoting: %v", err)
	}
	_, err = n.Control().RemoveNode(t.Context(), &api.RemoveNodeRequest{NodeID: n.NodeID(), Force: true})
	if status.Code(err) != codes.FailedPrecondition {
		t.Errorf("removing: %v", err)
	}
	if _, err := n.Control().RemoveNode(t.Context(), &api.RemoveNodeRequest{NodeID: "none"}); status.Code(err) != codes.NotFound {
		t.Errorf("removing an unknown node: %v", err)
	}
}

// TestRenewal renews the node's certificate within this process. Tasks do not
// notice.
func TestRenewal(t *testing.T) {
	t.Parallel()
	dir := stateDir(t)
	f := newFake()
	n := startNode(t, dir, f, nil)
	s := create(t, n, replicas("web", 1))
	was := awaitLive(t, n, s.ID, 1)[0].ID
	old, err := os.ReadFile(n.m().id.Paths.Node.Cert)
	if err != nil {
		t.Fatal(err)
	}
	if err := ca.RenewTLSConfigNow(t.Context(), n.m().id.Sec, n.m().broker, n.m().id.Paths.RootCA); err != nil {
		t.Fatal(err)
	}
	renewed, err := os.ReadFile(n.m().id.Paths.Node.Cert)
	if err != nil || string(renewed) == string(old) {
		t.Fatalf("the certificate is the old one (%v)", err)
	}
	if id, _, err := keys.CertificateSubject(n.m().id.Paths.Node.Cert); err != nil || id != n.NodeID() || n.m().id.NodeID() != id {
		t.Errorf("certificate of %s (%v), node %s", id, err, n.NodeID())
	}
	n.stop()
	n = startNode(t, dir, f, nil)
	if x := awaitLive(t, n, s.ID, 1)[0].ID; x != was || f.called("start") != 1 {
		t.Errorf("task %s runs instead of %s", x, was)
	}
}

// TestSecondNode checks that the leader's components do not restart when a node
// joins.
func TestSecondNode(t *testing.T) {
	t.Parallel()
	f := newFake()
	n := startNode(t, stateDir(t), f, nil)
	s := create(t, n, replicas("web", 1))
	was := awaitLive(t, n, s.ID, 1)[0].ID
	join(t, startNode(t, stateDir(t), newFake(), nil), n, api.NodeRoleWorker)
	// No event tells that a restart is not pending. A busy machine cannot make this fail.
	for begun := time.Now(); time.Since(begun) < 4*time.Second; time.Sleep(10 * time.Millisecond) {
		if starts := n.m().leadership.starts.Load(); starts != 1 {
			t.Fatalf("the leader's parts started %d times", starts)
		}
	}
	awaitLive(t, n, create(t, n, replicas("more", 1)).ID, 1)
	if x := awaitLive(t, n, s.ID, 1)[0].ID; x != was || f.called("shutdown") != 0 {
		t.Errorf("task %s runs instead of %s", x, was)
	}
}

func TestLock(t *testing.T) {
	dir := stateDir(t)
	unlock, err := LockState(dir)
	if err != nil {
		t.Fatal(err)
	}
	_, err = LockState(dir)
	if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("pid %d", os.Getpid())) || !strings.Contains(err.Error(), "--state-dir") {
		t.Errorf("a second daemon: %v", err)
	}
	unlock()
	unlock, err = LockState(dir)
	if err != nil {
		t.Fatalf("after the first has ended: %v", err)
	}
	unlock()
}

func TestListenAddressInUse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, err = open(t, Config{StateDir: stateDir(t), ListenAddr: l.Addr().String(), Executor: newFake(), Logger: testLogger()})
	if err == nil || !strings.Contains(err.Error(), "--listen-addr") || !strings.Contains(err.Error(), l.Addr().String()) {
		t.Errorf("open: %v", err)
	}
}

// The task database of an earlier release is not needed, even if it is damaged.
func TestDamagedTaskDB(t *testing.T) {
	t.Parallel()
	dir := stateDir(t)
	n := startNode(t, dir, newFake(), nil)
	s := create(t, n, replicas("web", 2))
	awaitLive(t, n, s.ID, 2)
	n.stop()
	path := filepath.Join(dir, "worker", "tasks.db")
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(strings.Repeat("garbage", 10000)), 0o600); err != nil {
		t.Fatal(err)
	}
	f := newFake()
	n = startNode(t, dir, f, nil)
	eventually(t, 5*time.Second, "both tasks are adopted", func() string {
		if f.called("wait") == 2 {
			return ""
		}
		return fmt.Sprint(f.called("wait"))
	})
	if len(tasks(n, s.ID)) != 2 || f.called("start") != 0 {
		t.Errorf("%d tasks, %d started", len(tasks(n, s.ID)), f.called("start"))
	}
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Errorf("a downgrade would find the outdated file: %v", err)
	}
}

// TestDamagedStore checks that the daemon's error names the file and a remedy
// (case store-4). Package raft tests every kind of damage.
func TestDamagedStore(t *testing.T) {
	t.Parallel()
	dir := stateDir(t)
	n := startNode(t, dir, newFake(), nil)
	n.stop()
	path := filepath.Join(dir, "raft", "log.db")
	if err := os.WriteFile(path, []byte(strings.Repeat("garbage", 10000)), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := open(t, Config{StateDir: dir, ListenAddr: "127.0.0.1:0", Executor: newFake(), Logger: testLogger()})
	if err == nil || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), "--force-new-cluster") {
		t.Errorf("open: %v", err)
	}
}

// TestLostStore checks that a node whose log is missing or empty does not start
// as a new one, and keeps its certificates and tasks.
func TestLostStore(t *testing.T) {
	t.Parallel()
	dir := stateDir(t)
	n := startNode(t, dir, newFake(), nil)
	s := create(t, n, replicas("web", 1))
	was := awaitLive(t, n, s.ID, 1)[0].ID
	n.stop()
	path := filepath.Join(dir, "raft", "log.db")
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	refused := func(what string, force bool) {
		t.Helper()
		_, err := open(t, Config{StateDir: dir, ListenAddr: "127.0.0.1:0", Executor: newFake(), Logger: testLogger(), ForceNewCluster: force})
		if err == nil || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), what) ||
			!strings.Contains(err.Error(), "copy") || !strings.Contains(err.Error(), "--force-new-cluster") {
			t.Errorf("%s (forced: %v): %v", what, force, err)
		}
	}
	if err := os.Truncate(path, 0); err != nil {
		t.Fatal(err)
	}
	refused("empty", false)
	refused("empty", true) // there is no snapshot yet
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	refused("missing", false)
	refused("missing", true)
	if err := os.WriteFile(path, good, 0o600); err != nil {
		t.Fatal(err)
	}
	f := newFake()
	n = startNode(t, dir, f, nil)
	if x := awaitLive(t, n, s.ID, 1)[0].ID; x != was || f.called("start") != 0 {
		t.Errorf("with the file back task %s runs instead of %s", x, was)
	}
}

// TestCrashAtTheFirstStart checks that a node with an empty store directory
// starts as a new one.
func TestCrashAtTheFirstStart(t *testing.T) {
	t.Parallel()
	dir := stateDir(t)
	if err := os.MkdirAll(filepath.Join(dir, "raft", "snapshots"), 0o700); err != nil {
		t.Fatal(err)
	}
	id, err := keys.OpenIdentity(t.Context(), filepath.Join(dir, "certificates"), true, 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer id.Close()
	if err := os.WriteFile(filepath.Join(dir, "raft", "raft.db"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, dir, newFake(), nil)
	if n.NodeID() != id.NodeID() {
		t.Errorf("node %s instead of %s", n.NodeID(), id.NodeID())
	}
}

// TestStoreOfAnotherCluster starts a node with certificates and store from
// different copies.
func TestStoreOfAnotherCluster(t *testing.T) {
	t.Parallel()
	dir := stateDir(t)
	old := startNode(t, dir, newFake(), nil)
	was := keys.StoreKeys(old.m().id.File.StoreKeys())
	old.stop()
	certificates := filepath.Join(dir, "certificates")
	id, err := keys.OpenIdentity(t.Context(), certificates, true, 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer id.Close()
	cfg := Config{StateDir: dir, ListenAddr: "127.0.0.1:0", Executor: newFake(), Logger: testLogger()}
	if _, err := open(t, cfg); err == nil || !strings.Contains(err.Error(), certificates) || !strings.Contains(err.Error(), filepath.Join(dir, "raft")) {
		t.Errorf("open: %v", err)
	}
	// The same, but with the keys of the store.
	if err := id.File.ViewAndUpdateHeaders(func(ca.PEMKeyHeaders) (ca.PEMKeyHeaders, error) { return was, nil }); err != nil {
		t.Fatal(err)
	}
	n, err := open(t, cfg)
	if err != nil {
		t.Fatal(err)
	}
	err = n.Run(t.Context())
	if err == nil || !strings.Contains(err.Error(), certificates) || !strings.Contains(err.Error(), filepath.Join(dir, "raft")) || !strings.Contains(err.Error(), id.ClusterID()) {
		t.Errorf("run: %v", err)
	}
}

func TestAdvertiseAddr(t *testing.T) {
	local := func() (netip.Addr, error) { return netip.MustParseAddr("10.0.0.5"), nil }
	for _, c := range []struct{ want, listening, addr, err string }{
		{"", "0.0.0.0:2377", "10.0.0.5:2377", ""},
		{"", "[::]:2377", "10.0.0.5:2377", ""},
		{"", "192.0.2.1:2377", "192.0.2.1:2377", ""},
		{"192.0.2.9", "0.0.0.0:2377", "192.0.2.9:2377", ""},
		{"192.0.2.9:99", "0.0.0.0:2377", "192.0.2.9:99", ""},
		{"192.0.2.9:0", "0.0.0.0:2377", "192.0.2.9:2377", ""},
		{"node.example:99", "0.0.0.0:2377", "node.example:99", ""},
		{"2001:db8::1", "0.0.0.0:2377", "[2001:db8::1]:2377", ""},
		{"0.0.0.0:99", "0.0.0.0:2377", "", "--advertise-addr"},
	} {
		l, err := net.ResolveTCPAddr("tcp", c.listening)
		if err != nil {
			t.Fatal(err)
		}
		addr, err := advertiseAddr(c.want, l, local)
		if addr != c.addr || (err != nil) != (c.err != "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%q on %s: %q, %v; want %q, %q", c.want, c.listening, addr, err, c.addr, c.err)
		}
	}
}

// A node whose port fails ends with that error. It would otherwise run on, unreachable.
func TestListenerFails(t *testing.T) {
	t.Parallel()
	n, err := open(t, Config{StateDir: stateDir(t), ListenAddr: "127.0.0.1:0", Hostname: "host", Executor: newFake(), Logger: testLogger()})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.listener.Close(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), testutil.Scaled(time.Minute))
	defer cancel()
	if err := n.Run(ctx); !errors.Is(err, net.ErrClosed) || ctx.Err() != nil {
		t.Errorf("Run returned %v (context: %v), want the error of the listener", err, ctx.Err())
	}
}
