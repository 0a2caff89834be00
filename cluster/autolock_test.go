// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bytes"
	"encoding/pem"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"

	"satld/cluster/internal/keys"
	"satld/raft"
	"satld/test/testutil"
)

const secretText = "the bytes of a secret 0123456789"

func createSecret(t testing.TB, n *running) {
	t.Helper()
	_, err := n.Control().CreateSecret(t.Context(), &api.CreateSecretRequest{
		Spec: &api.SecretSpec{Annotations: api.Annotations{Name: "password"}, Data: []byte(secretText)},
	})
	if err != nil {
		t.Fatal(err)
	}
}

// setAutolock changes autolock, or rotates the key, and returns the cluster's unlock key.
func setAutolock(t testing.TB, n *running, on, rotate bool) string {
	t.Helper()
	c := clusterOf(n).Copy()
	c.Spec.EncryptionConfig.AutoLockManagers = on
	_, err := n.Control().UpdateCluster(t.Context(), &api.UpdateClusterRequest{
		ClusterID: c.ID, Spec: &c.Spec, ClusterVersion: &c.Meta.Version, Rotation: api.KeyRotation{ManagerUnlockKey: rotate},
	})
	if err != nil {
		t.Fatal(err)
	}
	key, err := n.UnlockKey()
	if err != nil || (key != "") != on {
		t.Fatalf("unlock key %q, %v", key, err)
	}
	if on && n.UsesUnlockKey() {
		t.Error("the key is used before anyone has read it")
	}
	if err := n.UseUnlockKey(t.Context()); err != nil {
		t.Fatal(err)
	}
	return key
}

// openRunning opens and runs a node without waiting for a leader.
func openRunning(t testing.TB, dir string) *running {
	return run(t, Config{StateDir: dir, ListenAddr: "127.0.0.1:0", Hostname: "host", Executor: newFake(), Logger: testLogger()})
}

func awaitReady(t testing.TB, n *running) {
	t.Helper()
	eventually(t, 20*time.Second, "node is ready", func() string { return nodeState(n, api.NodeStatus_READY) })
}

// privateKey returns the TLS key in a node's key file.
func privateKey(t testing.TB, n *running) []byte {
	t.Helper()
	_, key, err := n.m().id.File.Read()
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(key)
	return block.Bytes
}

func awaitNewPrivateKey(t testing.TB, n *running, old []byte) {
	t.Helper()
	eventually(t, 30*time.Second, "the private key is replaced", func() string {
		if bytes.Equal(privateKey(t, n), old) {
			return "not yet"
		}
		return ""
	})
}

// TestAutolockRenewsKey checks that a key that was in plain text is replaced, even if the manager ends right after
// it was locked, and that no renewal leaves a key unprotected.
func TestAutolockRenewsKey(t *testing.T) {
	t.Parallel()
	dir := stateDir(t)
	n := startNode(t, dir, newFake(), nil)
	old := privateKey(t, n)
	key := setAutolock(t, n, true, false)
	n.stop()
	n = openRunning(t, dir)
	if err := n.Unlock(t.Context(), key); err != nil {
		t.Fatal(err)
	}
	awaitReady(t, n)
	awaitNewPrivateKey(t, n, old)

	c, unlock := clusterOf(n).Copy(), n.m().id.File.UnlockKey()
	if _, err := n.Control().UpdateCluster(t.Context(), &api.UpdateClusterRequest{
		ClusterID: c.ID, Spec: &c.Spec, ClusterVersion: &c.Meta.Version, Rotation: api.KeyRotation{ManagerUnlockKey: true},
	}); err != nil {
		t.Fatal(err)
	}
	old = privateKey(t, n)
	n.m().cert.Renew()
	awaitNewPrivateKey(t, n, old)
	if unlock == nil || !bytes.Equal(n.m().id.File.UnlockKey(), unlock) {
		t.Error("a renewal has dropped the unlock key, although no client has read the next one")
	}
}

func TestAutolock(t *testing.T) {
	t.Parallel()
	dir := stateDir(t)
	n := startNode(t, dir, newFake(), nil)
	id, cluster := n.NodeID(), n.ClusterID()
	createSecret(t, n)
	if err := n.Unlock(t.Context(), "SWMKEY-1-x"); !errors.Is(err, errNotLocked) {
		t.Errorf("unlock a node that is not locked: %v", err)
	}
	first := setAutolock(t, n, true, false)
	second := setAutolock(t, n, true, true)
	if first == second {
		t.Error("the key was not rotated")
	}
	eventually(t, 10*time.Second, "the store has one key", func() string {
		if len(n.m().id.File.StoreKeys()) != 1 {
			return "several keys"
		}
		return ""
	})
	n.stop()

	n = openRunning(t, dir)
	if !n.Locked() || n.Manager() || n.NodeID() != id || n.ClusterID() != cluster {
		t.Fatalf("locked %v, manager %v, node %s of cluster %s", n.Locked(), n.Manager(), n.NodeID(), n.ClusterID())
	}
	if _, err := n.Control().ListNodes(t.Context(), &api.ListNodesRequest{}); err == nil {
		t.Error("a locked manager lists nodes")
	}
	if err := n.Leave(t.Context(), false); !errors.Is(err, errLeaveLocked) {
		t.Errorf("leave: %v", err)
	}
	for key, want := range map[string]string{first: "invalid key provided", "x": "invalid key string"} {
		if err := n.Unlock(t.Context(), key); err == nil || !strings.Contains(err.Error(), want) || !n.Locked() {
			t.Errorf("unlock with %q: %v", key, err)
		}
	}
	if err := n.Unlock(t.Context(), second); err != nil {
		t.Fatal(err)
	}
	leader(t, n) // the store says "ready" from before the restart
	resp, err := n.Control().ListSecrets(t.Context(), &api.ListSecretsRequest{})
	if err != nil || len(resp.Secrets) != 1 || n.NodeID() != id {
		t.Errorf("secrets %v, %v; node %s", resp, err, n.NodeID())
	}
	setAutolock(t, n, false, false)
	n.stop()
	awaitReady(t, startNode(t, dir, newFake(), nil))
	if found := testutil.FindText(t, dir, secretText); len(found) > 0 {
		t.Errorf("found the secret in %v", found)
	}
}

// TestLockedLeave forces a locked manager out of its cluster.
func TestLockedLeave(t *testing.T) {
	t.Parallel()
	dir := stateDir(t)
	n := startNode(t, dir, newFake(), nil)
	setAutolock(t, n, true, false)
	n.stop()
	n = openRunning(t, dir)
	if err := n.Leave(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	if n.Locked() || n.Active() {
		t.Errorf("locked %v, active %v", n.Locked(), n.Active())
	}
	if err := n.Init(t.Context(), InitOptions{}); err != nil || !n.Active() {
		t.Errorf("init: %v", err)
	}
}

// TestAutolockOnAllManagers checks that each manager, also a new or a promoted one, is locked after a
// restart, and a worker is not.
func TestAutolockOnAllManagers(t *testing.T) {
	t.Parallel()
	dirs := []string{stateDir(t), stateDir(t), stateDir(t)}
	var nodes []*running
	for _, dir := range dirs {
		nodes = append(nodes, startNode(t, dir, newFake(), nil))
	}
	a, b, c := nodes[0], nodes[1], nodes[2]
	join(t, b, a, api.NodeRoleManager)
	exposed := privateKey(t, b)
	key := setAutolock(t, a, true, false)
	join(t, c, a, api.NodeRoleWorker)
	protected := func(n *running, want bool) {
		t.Helper()
		eventually(t, 20*time.Second, "the key file is protected, or not", func() string {
			if (n.m().id.File.UnlockKey() != nil) != want {
				return "not yet"
			}
			return ""
		})
	}
	protected(b, true)
	awaitNewPrivateKey(t, b, exposed)
	protected(c, false)
	if err := setRole(t, a, c.NodeID(), api.NodeRoleManager); err != nil {
		t.Fatal(err)
	}
	protected(c, true)
	c.stop()
	c = openRunning(t, dirs[2])
	if !c.Locked() {
		t.Fatal("a promoted manager is not locked after a restart")
	}
	if err := c.Unlock(t.Context(), key); err != nil {
		t.Fatal(err)
	}
	eventually(t, 20*time.Second, "it is a manager again", func() string {
		if !c.Manager() || clusterOf(c) == nil {
			return "not yet"
		}
		return ""
	})
	if err := setRole(t, a, c.NodeID(), api.NodeRoleWorker); err != nil {
		t.Fatal(err)
	}
	protected(c, false)
}

// TestInterruptedKeyChange starts a manager whose key file already has the next key of the store, which
// is still encrypted with the last one.
func TestInterruptedKeyChange(t *testing.T) {
	t.Parallel()
	dir := stateDir(t)
	n := startNode(t, dir, newFake(), nil)
	createSecret(t, n)
	was := n.m().id.File.StoreKeys()
	n.stop()
	next := append(keys.StoreKeys{raft.NewKey()}, was...)
	if err := n.m().id.File.ViewAndUpdateHeaders(func(ca.PEMKeyHeaders) (ca.PEMKeyHeaders, error) { return next, nil }); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second start needs only the new key
		n = startNode(t, dir, newFake(), nil)
		eventually(t, 10*time.Second, "only the new key is left", func() string {
			if got := n.m().id.File.StoreKeys(); len(got) != 1 || got[0] != next[0] {
				return "not yet"
			}
			return ""
		})
		if resp, err := n.Control().ListSecrets(t.Context(), &api.ListSecretsRequest{}); err != nil || len(resp.Secrets) != 1 {
			t.Errorf("secrets %v, %v", resp, err)
		}
		n.stop()
	}
}
