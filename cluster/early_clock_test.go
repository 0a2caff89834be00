// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

// A node whose root is not valid yet runs its services, and new ones.
func TestNodeStartsBeforeItsCertificates(t *testing.T) {
	dir := stateDir(t)
	n := startNode(t, dir, newFake(), nil)
	web := create(t, n, replicas("web", 1))
	awaitLive(t, n, web.ID, 1)
	cluster := clusterOf(n)
	authority, err := tls.X509KeyPair(cluster.RootCA.CACert, cluster.RootCA.CAKey)
	if err != nil {
		t.Fatal(err)
	}
	root := authority.Leaf
	root.NotBefore = time.Now().Add(72 * time.Hour)
	der, err := x509.CreateCertificate(rand.Reader, root, root, root.PublicKey, authority.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	cluster.RootCA.CACert = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	if err := n.Store().Update(func(tx store.Tx) error { return store.UpdateCluster(tx, cluster) }); err != nil {
		t.Fatal(err)
	}
	id, path := n.NodeID(), n.m().id.paths.RootCA.Cert
	if err := n.stop(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, cluster.RootCA.CACert, 0o644); err != nil {
		t.Fatal(err)
	}

	n = startNode(t, dir, newFake(), nil)
	if n.NodeID() != id {
		t.Errorf("the node is %s, was %s", n.NodeID(), id)
	}
	awaitLive(t, n, web.ID, 1)
	awaitLive(t, n, create(t, n, replicas("db", 2)).ID, 2)
	_, err = n.Control().UpdateCluster(t.Context(), &api.UpdateClusterRequest{ClusterID: cluster.ID, Spec: &cluster.Spec, ClusterVersion: &clusterOf(n).Meta.Version})
	if err == nil || !strings.Contains(err.Error(), "check the leader's clock") {
		t.Errorf("an update of the cluster: %v", err)
	}
}

// The leader issues certificates again once its clock has reached the root's validity.
func TestSignerAfterClockSetBack(t *testing.T) {
	const back = 10 * 365 * 24 * time.Hour
	dir := t.TempDir()
	var cluster *api.Cluster
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(back)
		id, err := openIdentity(t.Context(), dir, true, 0, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer id.close()
		cluster = newCluster(id, clusterSeed{}, netip.MustParsePrefix("10.0.0.0/8"), 0)
		if err := id.forgetRootKey(); err != nil {
			t.Fatal(err)
		}
	})
	synctest.Test(t, func(t *testing.T) { // every bubble begins at the same time
		id, err := openIdentity(t.Context(), dir, false, 0, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer id.close()
		s := store.NewMemoryStore(nil)
		defer s.Close()
		if err := s.Update(func(tx store.Tx) error { return store.CreateCluster(tx, cluster) }); err != nil {
			t.Fatal(err)
		}
		server := &caServer{Server: ca.NewServer(s, id.sec), store: s}
		if err := server.loadSigner(t.Context()); err == nil || !strings.Contains(err.Error(), "check its clock") {
			t.Errorf("before the root is valid: %v", err)
		}
		time.Sleep(back)
		if err := server.loadSigner(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := server.RootCA().Signer(); err != nil {
			t.Error(err)
		}
	})
}
