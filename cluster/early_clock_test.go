// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

// A node whose root is not valid yet runs its services, and new ones.
func TestNodeStartsBeforeItsCertificates(t *testing.T) {
	t.Parallel()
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
	id, path := n.NodeID(), n.m().id.Paths.RootCA.Cert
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
