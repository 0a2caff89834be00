// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/internal/backup"
	"satld/test/testutil"
)

const passphrase = "correct horse"

func ask() (string, error) { return passphrase, nil }

func encryptedBackup(t testing.TB, n *running) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := n.Backup(&b, passphrase, time.Now()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// plainBackup returns a backup that is not encrypted.
func plainBackup(t testing.TB, n *running) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := n.Backup(&b, "", time.Now()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func clusterOf(n *running) (c *api.Cluster) {
	n.Store().View(func(tx store.ReadTx) { c = store.GetCluster(tx, n.ClusterID()) })
	return c
}

// A follower's backup contains the whole cluster. Restored on another machine,
// with another address, it has the same services, tokens and key, one manager,
// and accepts nodes.
func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, stateDir(t), newFake(), nil), startNode(t, stateDir(t), newFake(), nil)
	join(t, b, a, api.NodeRoleManager)
	s := create(t, a, replicas("web", 4))
	awaitLive(t, a, s.ID, 4)
	eventually(t, 5*time.Second, "all on the follower", func() string {
		if len(live(b, s.ID)) != 4 {
			return "not yet"
		}
		return ""
	})
	saved := encryptedBackup(t, b)
	was, id := clusterOf(b), b.NodeID()
	create(t, a, replicas("later", 1))
	if err := errors.Join(a.stop(), b.stop()); err != nil {
		t.Fatal(err)
	}

	dir := stateDir(t)
	info, err := Restore(dir, bytes.NewReader(saved), ask, testLogger())
	if err != nil {
		t.Fatal(err)
	}
	if info.NodeID != id || info.ClusterID != was.ID || info.Services != 1 || info.Nodes != 2 || info.Hostname != "host" {
		t.Errorf("it says %+v", info)
	}
	n := startNode(t, dir, newFake(), nil)
	now := clusterOf(n)
	if n.NodeID() != id || !n.Leader() || now == nil || now.RootCA.JoinTokens != was.RootCA.JoinTokens || !bytes.Equal(now.RootCA.CAKey, was.RootCA.CAKey) {
		t.Errorf("node %s, leader %t, cluster %+v", n.NodeID(), n.Leader(), now)
	}
	if got := service(n, s.ID); got == nil || len(services(n)) != 1 {
		t.Errorf("services %v", services(n))
	}
	if m := n.m().raft.Members(); len(m) != 1 || m[0].ID != id || m[0].Addr != n.AdvertiseAddr() {
		t.Errorf("members %+v, address %s", m, n.AdvertiseAddr())
	}
	if other := nodeOf(n, a.NodeID()); other.Role != api.NodeRoleWorker || other.Spec.DesiredRole != api.NodeRoleWorker {
		t.Errorf("the other manager is %+v", other)
	}
	eventually(t, 5*time.Second, "its tasks here go on", func() string {
		for _, x := range live(n, s.ID) {
			if x.NodeID == id {
				return ""
			}
		}
		return "none"
	})
	c := startNode(t, stateDir(t), newFake(), nil)
	join(t, c, n, api.NodeRoleManager)
	if l := leader(t, n, c); len(l.m().raft.Members()) != 2 {
		t.Errorf("members %v", l.m().raft.Members())
	}
	create(t, c, replicas("more", 1))
}

func services(n *running) (out []*api.Service) {
	n.Store().View(func(tx store.ReadTx) { out, _ = store.FindServices(tx, store.All) })
	return out
}

// Restore refuses incomplete backups, and nodes that have a cluster. A failed
// attempt leaves nothing behind, so that a good backup can then be restored.
func TestRestoreRefused(t *testing.T) {
	t.Parallel()
	n := startNode(t, stateDir(t), newFake(), nil)
	create(t, n, replicas("web", 1))
	good := plainBackup(t, n)
	n.stop()
	dir := stateDir(t)
	refuse := func(what string, data []byte, want string) {
		t.Helper()
		_, err := Restore(dir, bytes.NewReader(data), ask, testLogger())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("%s: %v, want %q", what, err, want)
		}
		if left, _ := filepath.Glob(filepath.Join(dir, "*")); len(left) > 0 {
			t.Fatalf("%s: left behind %v", what, left)
		}
	}
	refuse("nothing", nil, "truncated")
	refuse("something else", bytes.Repeat([]byte("text "), 1000), "not a backup")
	for cut := 0; cut < len(good)-1024; cut += 1024 { // what ends a tar is 1024 zeros
		refuse("cut short", good[:cut], "truncated")
	}
	whole, err := backup.Read(bytes.NewReader(good))
	if err != nil {
		t.Fatal(err)
	}
	for name, part := range map[string][]byte{"info": []byte(`"Hostname"`), "root": whole.Root, "certificate": whole.Cert, "key": whole.Key, "store": whole.Store} {
		bad := bytes.Clone(good)
		bad[bytes.Index(good, part)+len(part)/2] ^= 1
		refuse(name+" damaged", bad, "damaged")
	}
	remade := func(change func(*backup.Archive)) []byte {
		a := whole
		change(&a)
		var b bytes.Buffer
		if err := a.Write(&b); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	other := startNode(t, stateDir(t), newFake(), nil)
	others, err := backup.Read(bytes.NewReader(plainBackup(t, other)))
	if err != nil {
		t.Fatal(err)
	}
	refuse("of a later satld", remade(func(a *backup.Archive) { a.Info.Format = 2 }), "format is 2")
	refuse("another's key", remade(func(a *backup.Archive) { a.Key = others.Key }), "certificate")
	refuse("another's certificate", remade(func(a *backup.Archive) { a.Key, a.Cert = others.Key, others.Cert }), other.NodeID())
	refuse("another's store", remade(func(a *backup.Archive) { a.Store = others.Store }), "lacks the cluster")
	refuse("half a store", remade(func(a *backup.Archive) { a.Store = a.Store[:len(a.Store)/2] }), "restore the store")

	if _, err := Restore(dir, bytes.NewReader(good), ask, testLogger()); err != nil {
		t.Fatal(err)
	}
	if _, err := Restore(dir, bytes.NewReader(good), ask, testLogger()); err == nil || !strings.Contains(err.Error(), "move raft, certificates and cluster.json away") {
		t.Errorf("over a cluster: %v", err)
	}
	if len(services(startNode(t, dir, newFake(), nil))) != 1 {
		t.Error("the service is not back")
	}
}

// A backup shows no secret. It needs its passphrase, or the unlock key of that time. The restored
// manager starts without the unlock key once, and is then locked with the key that it had.
func TestEncryptedBackup(t *testing.T) {
	t.Parallel()
	n := startNode(t, stateDir(t), newFake(), nil)
	createSecret(t, n)
	withPassphrase := encryptedBackup(t, n)
	key := setAutolock(t, n, true, false)
	var withKey bytes.Buffer
	if err := n.Backup(&withKey, "", time.Now()); err != nil {
		t.Fatal(err)
	}
	n.stop()

	dir := stateDir(t)
	for _, b := range [][]byte{withPassphrase, withKey.Bytes()} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(dir, "backup")
		if err := os.WriteFile(file, b, 0o600); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{secretText, "PRIVATE KEY", "password"} {
			if len(testutil.FindText(t, dir, text)) > 0 {
				t.Errorf("the backup shows %q", text)
			}
		}
		os.Remove(file)
	}
	for name, c := range map[string]struct {
		data []byte
		key  string
		want string
	}{
		"wrong passphrase": {withPassphrase, key, "wrong passphrase"},
		"wrong key":        {withKey.Bytes(), passphrase, "wrong passphrase"},
		"cut short":        {withKey.Bytes()[:withKey.Len()-100], key, "truncated"},
		"only a header":    {withKey.Bytes()[:60], key, "decrypt backup"},
	} {
		if _, err := Restore(dir, bytes.NewReader(c.data), func() (string, error) { return c.key, nil }, testLogger()); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := Restore(dir, &withKey, func() (string, error) { return key, nil }, testLogger()); err != nil {
		t.Fatal(err)
	}
	n = startNode(t, dir, newFake(), nil)
	eventually(t, 20*time.Second, "the unlock key protects the files", func() string {
		if n.m().id.File.UnlockKey() == nil {
			return "not yet"
		}
		return ""
	})
	n.stop()
	n = openRunning(t, dir)
	if !n.Locked() {
		t.Fatal("not locked after the second start")
	}
	if err := n.Unlock(t.Context(), key); err != nil {
		t.Fatal(err)
	}
	awaitReady(t, n)
	if found := testutil.FindText(t, dir, secretText); len(found) > 0 {
		t.Errorf("found the secret in %v", found)
	}
}

// The next start completes an interrupted restore, wherever it stopped.
func TestInterruptedRestore(t *testing.T) {
	t.Parallel()
	n := startNode(t, stateDir(t), newFake(), nil)
	create(t, n, replicas("web", 1))
	saved := plainBackup(t, n)
	n.stop()
	for done := range 3 {
		dir := stateDir(t)
		if _, err := Restore(dir, bytes.NewReader(saved), ask, testLogger()); err != nil {
			t.Fatal(err)
		}
		d := dirsOf(dir)
		back := []struct{ from, to string }{{recordPath(dir), d.nextRecord}, {d.certificates, d.nextCertificates}, {d.raft, d.nextRaft}}
		for _, r := range back[:3-done] {
			if err := os.Rename(r.from, r.to); err != nil {
				t.Fatal(err)
			}
		}
		again := startNode(t, dir, newFake(), nil)
		if again.NodeID() != n.NodeID() || len(services(again)) != 1 {
			t.Errorf("interrupted after %d steps: node %s, %d services", done, again.NodeID(), len(services(again)))
		}
		again.stop()
	}
}

// The last of three managers continues alone, and its tasks stay. If the lost
// managers return together, they change nothing here.
func TestForceNewCluster(t *testing.T) {
	t.Parallel()
	nodes := trio(t)
	l := leader(t, nodes...)
	s := create(t, l, replicas("web", 6))
	awaitLive(t, l, s.ID, 6)
	last := nodes[2]
	if last == l {
		last = nodes[1]
	}
	eventually(t, 5*time.Second, "all there", func() string {
		if len(live(last, s.ID)) != 6 {
			return "not yet"
		}
		return ""
	})
	here := map[string]bool{}
	for _, x := range live(last, s.ID) {
		here[x.ID] = x.NodeID == last.NodeID()
	}
	var lost []*running
	for _, n := range nodes {
		if n != last {
			lost = append(lost, n)
			if err := n.stop(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := last.ForceNewCluster(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := last.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	if m := last.m().raft.Members(); len(m) != 1 || m[0].ID != last.NodeID() {
		t.Errorf("members %v", m)
	}
	for _, x := range lost {
		if node := nodeOf(last, x.NodeID()); node.Role != api.NodeRoleWorker || node.Spec.DesiredRole != api.NodeRoleWorker {
			t.Errorf("the lost manager is %+v", node)
		}
	}
	create(t, last, replicas("after", 1))
	for _, x := range live(last, s.ID) {
		if mine, before := here[x.ID]; !before && x.NodeID == last.NodeID() {
			t.Errorf("task %s is new here", x.ID)
		} else if mine {
			delete(here, x.ID)
		}
	}
	for id, mine := range here {
		if mine {
			t.Errorf("task %s is gone", id)
		}
	}

	// The two are a majority of the managers that they know, so one of them
	// leads.
	var returned []*running
	for _, x := range lost {
		returned = append(returned, startLater(t, x))
	}
	r := leader(t, returned...)
	create(t, r, replicas("elsewhere", 1))
	eventually(t, 20*time.Second, "their leader's heartbeats to the last one fail", func() string {
		for _, m := range leader(t, returned...).m().raft.Members() {
			if m.ID == last.NodeID() && m.Unreachable {
				return ""
			}
		}
		return "not yet"
	})
	if !last.Leader() || len(last.m().raft.Members()) != 1 || len(services(last)) != 2 {
		t.Errorf("leader %t, members %v, services %v", last.Leader(), last.m().raft.Members(), services(last))
	}
	// One of them leaves its old cluster and joins.
	if err := returned[0].Leave(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	join(t, returned[0], last, api.NodeRoleManager)
	if got := services(returned[0]); len(got) != 2 {
		t.Errorf("services %v", got)
	}
}

// startLater restarts a node at its previous address, without waiting for a
// leader.
func startLater(t testing.TB, n *running) *running {
	t.Helper()
	cfg := n.cfg
	cfg.ListenAddr = awaitClosed(t, n.AdvertiseAddr())
	return run(t, cfg)
}
