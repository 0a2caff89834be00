// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/internal/model/nodeid"
	"satld/test/e2e/internal/harness"
)

// A node's certificate expires while it is off. The commands of the message bring it back with its volume.
func TestExpiredCertificate(t *testing.T) {
	for role, roles := range map[string][]string{"worker": {"worker"}, "manager": {"manager", "manager"}} {
		t.Run(role, func(t *testing.T) {
			harness.Parallel(t)
			s := newWebSite(t, roles)
			manager, node := s.Nodes[0], s.Nodes[1]
			id := harness.Node(t, node)
			node.Docker("run", "--rm", "-v", "data:/data", "app:1", "sh", "-c", "echo orders >/data/file")
			harness.Eventually(t, time.Minute, "the manager knows the volume", func() bool {
				out, _ := manager.Satl("volume", "ls")
				return strings.Contains(out, "n1")
			})
			manager.CreateChecked("db", "--mount", "type=volume,source=data,target=/data")
			harness.Eventually(t, time.Minute, "the database runs", func() bool { return manager.Placement("db")[id] == 1 })

			root := rootOf(manager)
			s.PowerOff(1)
			expireCertificate(node, root)
			const want = "the certificate of this node expired"
			expectDoctor(node, want)
			s.Cut(1, false)
			node.Start()
			expectDoctor(node, want)
			awaitStatus(node, 1, want)
			awaitStatus(node, 1, "satl node rm --force "+id)

			if role == "manager" {
				manager.Docker("node", "demote", id)
			}
			node.ExpectSatl(0, "", "swarm leave --force")
			s.Join(1, role)
			manager.ExpectSatl(0, "", "node rm --force "+id)
			id = harness.Node(t, node)
			harness.Eventually(t, time.Minute, "the database is back on its machine", func() bool { return manager.Placement("db")[id] == 1 })
			if got := node.Docker("exec", node.OnlyContainer("db").ID, "cat", "/data/file"); got != "orders" {
				t.Errorf("the volume has %q", got)
			}
			s.awaitWhole()
		})
	}
}

// Managers whose certificates have all expired elect no leader, until one of them continues alone.
func TestExpiredCertificatesOfAllManagers(t *testing.T) {
	harness.Parallel(t)
	s := newWebSite(t, []string{"manager"})
	root, id := rootOf(s.Nodes[0]), harness.Node(t, s.Nodes[1])
	for _, d := range s.Nodes {
		d.Term()
		expireCertificate(d, root)
	}
	for _, d := range s.Nodes {
		d.Start()
	}
	awaitStatus(s.Nodes[0], 1, "satl swarm init --force-new-cluster")
	s.Nodes[0].ExpectSatl(0, "", "swarm init --force-new-cluster")
	s.Nodes[1].ExpectSatl(0, "", "swarm leave --force")
	s.Join(1, "manager")
	s.Nodes[0].ExpectSatl(0, "", "node rm --force "+id)
	s.awaitWhole()
}

func expectDoctor(d *harness.Daemon, want string) {
	d.T.Helper()
	argv := slices.Concat(d.InNamespace(d.Program(), "doctor"), d.Flags())
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
		d.T.Errorf("satld doctor: %v, want a failure with %q:\n%s", err, want, out)
	}
}

// rootOf returns a cluster's root certificate with its key, which is in a backup.
func rootOf(manager *harness.Daemon) tls.Certificate {
	t := manager.T
	t.Helper()
	file := filepath.Join(t.TempDir(), "backup")
	manager.ExpectSatl(0, "", "swarm backup "+file)
	backup, err := os.ReadFile(file)
	must(t, err)
	cert := []byte(manager.Docker("swarm", "ca"))
	for _, key := range regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*KEY-----.*?KEY-----`).FindAll(backup, -1) {
		if root, err := tls.X509KeyPair(cert, key); err == nil {
			return root
		}
	}
	t.Fatal("the backup lacks the key of the root certificate")
	return tls.Certificate{}
}

// expireCertificate signs a stopped node's certificate again, with an end in the past.
func expireCertificate(d *harness.Daemon, root tls.Certificate) {
	t := d.T
	t.Helper()
	file := filepath.Join(d.State, "certificates", "swarm-node.crt")
	text, err := os.ReadFile(file)
	must(t, err)
	cert, err := nodeid.ParseCertificate(text)
	must(t, err)
	cert.NotAfter = time.Now().Add(-time.Minute)
	signed, err := x509.CreateCertificate(rand.Reader, cert, root.Leaf, cert.PublicKey, root.PrivateKey)
	must(t, err)
	must(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}), 0o644))
}
