// SPDX-License-Identifier: BSD-2-Clause

package compat

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// passphrase encrypts the backup of a release that can do so.
const passphrase = "pass wörd\n"

// clusterContent returns what a backup holds: a line for each question, with its answer.
func (n *node) clusterContent() (lines []string) {
	n.t.Helper()
	const meta = "{{.ID}} {{.CreatedAt.UTC}} {{.Spec.Labels}} "
	const spec = `{{.TaskTemplate.ContainerSpec.Image}} {{.TaskTemplate.ContainerSpec.Args}} {{.TaskTemplate.ContainerSpec.Env}} {{.TaskTemplate.ContainerSpec.Labels}} ` +
		`{{.Mode.Replicated.Replicas}} {{json .TaskTemplate.Resources}} {{json .TaskTemplate.Placement}} {{json .TaskTemplate.RestartPolicy}} {{json .TaskTemplate.Networks}}`
	const network = "{{.ID}} {{.Driver}} {{.Attachable}} {{.Labels}} {{range .IPAM.Config}}{{.Subnet}}{{end}}"
	task := n.task()
	return []string{
		n.answer("info -f", "{{.Swarm.Cluster.ID}}"),
		n.answer("swarm join-token -q worker"),
		n.answer("node inspect self -f", meta+"{{.Spec.Role}}"),
		n.answer("secret inspect password -f", meta),
		n.answer("config inspect settings -f", meta+"{{json .Spec.Data}}"),
		n.answer("network inspect wide near -f", network),
		n.answer("service inspect web idle -f", meta+"{{json .Endpoint.Ports}} {{with .Spec}}"+spec+"{{end}}"),
		n.answer("service inspect idle -f", "{{with .PreviousSpec}}"+spec+"{{end}}"),
		"files of the task: " + oneLine(n.script("exec "+task+" busybox cat /run/secrets/password /settings")),
		"published port: " + oneLine(n.fetch("http://127.0.0.1:8080/replaced")),
	}
}

// checkRevisions returns a service to the spec that a release has replaced.
func (n *node) checkRevisions() {
	n.t.Helper()
	n.script("service rollback -d --to 1 idle")
	const want = "1 []; 2 [environment +VERSION]; 3 [rollback to 1 environment -VERSION];"
	if got := n.script("service versions idle --format", "{{range .Revisions}}{{.Number}} {{.Changes}}; {{end}}"); got != want {
		n.t.Errorf("the revisions are %q, want %q", got, want)
	}
}

// nodeContent is like clusterContent, for the rest of a state directory. It starts containers.
func (n *node) nodeContent(volumes bool) []string {
	n.t.Helper()
	n.script("start running")
	run := "run --rm " + busybox + " "
	lines := []string{
		n.answer("image inspect app:1 -f", "{{.ID}} {{.RepoTags}} {{.RootFS.Layers}} {{.Config.Cmd}} {{.Config.Labels}}"),
		n.answer(run + "app:1 busybox grep -r . /app/kept /app/replaced"),
		n.answer(run + "app:1 busybox ls -A /app"),
		n.answer("inspect running exited created -f", "{{.ID}} {{.Name}} {{.Created}} {{.Image}} {{.State.Status}} {{.State.ExitCode}} {{.Config.Cmd}} {{.Config.Env}} "+
			"{{.Config.Labels}} {{.HostConfig.Tmpfs}} {{json .HostConfig.PortBindings}} {{range .Mounts}}{{if .Source}}{{.Destination}};{{end}}{{end}}"),
		n.answer("inspect running -f", "{{.NetworkSettings.Networks.near.NetworkID}} {{.NetworkSettings.Networks.near.Gateway}}"),
		n.answer("logs exited"),
		n.answer("exec running busybox sh -c", "busybox ls -A /app; busybox cat /app/own"),
		n.answer("start -a created"),
	}
	if volumes {
		n.script("volume clone data@before copy")
		lines = append(lines,
			n.answer("volume inspect data -f", "{{.CreatedAt}} {{.Labels}} {{.Mountpoint}}"),
			n.answer("volume snapshots -q data"),
			n.answer("start -a reader"),
			n.answer(run+"-v data:/data -v copy:/copy app:1 busybox sh -c", "busybox stat -c %u:%g:%a /data/file; busybox cat /copy/file"))
	}
	return lines
}

// answer returns a line with a command, without its last argument, and its output.
func (n *node) answer(line string, last ...string) string {
	n.t.Helper()
	return strings.ReplaceAll(line, busybox+" ", "") + ": " + oneLine(n.script(line, last...))
}

func oneLine(text string) string { return strings.ReplaceAll(text, "\n", " | ") }

// hasVolumes reports whether the release in a directory of testdata has volumes.
func hasVolumes(dir string) bool { return since(dir, "3095a71") }

// sameContent compares content with what the release showed.
func sameContent(t *testing.T, dir, kind string, got []string) {
	t.Helper()
	for _, want := range readList(t, filepath.Join(dir, kind+".txt")) {
		if !in(got)(want) {
			t.Errorf("the release showed\n%s", want)
		}
	}
	if t.Failed() {
		t.Logf("this tree shows\n%s", strings.Join(got, "\n"))
	}
}

// eachRelease runs a test with a new node for each release. Only different releases run in parallel:
// the containers of one have the same IDs, and so the same cgroups.
func eachRelease(t *testing.T, test func(t *testing.T, n *node, dir string)) {
	if runtime.GOARCH != "amd64" {
		t.Skip("SKIPPED: the recorded images and services are for amd64")
	}
	for _, dir := range releases(t) {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			t.Parallel()
			test(t, newNode(t, ""), dir)
		})
	}
}

// tarOptions keep what overlayfs needs.
const tarOptions = "--xattrs --xattrs-include=trusted.overlay.opaque --numeric-owner --sparse"

// unpack gives the node a part of the state directory of a release.
func (n *node) unpack(dir, part string) {
	n.t.Helper()
	n.tool(append(strings.Fields("tar -x "+tarOptions), "-f", filepath.Join(dir, "state.tar.gz"), "-C", n.path("lib"), part)...)
}

// A release wrote the state directory until its machine lost power, with running containers.
func TestStateOfRelease(t *testing.T) {
	eachRelease(t, func(t *testing.T, n *node, dir string) {
		n.unpack(dir, "satl")
		if expires := n.certificateEnd(); expires.Before(farFuture) {
			t.Errorf("the recorded state expires on %v", expires)
		}
		n.start()
		sameContent(t, dir, "cluster", n.clusterContent())
		n.checkRevisions()
		n.checkHistory(dir)
		n.checkProject(dir)
		n.checkForum(dir)
		sameContent(t, dir, "node", n.nodeContent(hasVolumes(dir)))
	})
}

func TestBackupOfRelease(t *testing.T) {
	eachRelease(t, func(t *testing.T, n *node, dir string) {
		n.unpack(dir, "satl/images") // a backup has none
		n.tool("cp", filepath.Join(dir, "backup"), n.path("lib/backup"))
		n.offline(passphrase, "restore", "/var/lib/backup")
		if expires := n.certificateEnd(); expires.Before(farFuture) {
			t.Errorf("the recorded backup expires on %v", expires)
		}
		n.start()
		sameContent(t, dir, "cluster", n.clusterContent())
		n.checkRevisions()
		n.checkHistory(dir)
	})
}

// farFuture is when recorded certificates are still valid.
var farFuture = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)

// certificateEnd returns when the first of the node's certificates expires.
func (n *node) certificateEnd() time.Time {
	n.t.Helper()
	files, err := filepath.Glob(n.path("lib/satl/certificates/*.crt"))
	if err != nil || len(files) == 0 {
		n.t.Fatalf("the node has no certificates: %v", err)
	}
	first := farFuture
	for _, file := range files {
		text, err := os.ReadFile(file)
		check(n.t, err)
		for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
			cert, err := x509.ParseCertificate(block.Bytes)
			check(n.t, err)
			if cert.NotAfter.Before(first) {
				first = cert.NotAfter
			}
		}
	}
	return first
}

// extendCertificates gives the cluster certificates for a century.
func (n *node) extendCertificates() {
	n.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(n.t, err)
	root := &x509.Certificate{
		Subject: pkix.Name{CommonName: "swarm-ca"}, NotBefore: time.Unix(0, 0), NotAfter: farFuture.AddDate(100, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	cert, err := x509.CreateCertificate(rand.Reader, root, root, key.Public(), key)
	check(n.t, err)
	private, err := x509.MarshalECPrivateKey(key)
	check(n.t, err)
	check(n.t, os.WriteFile(n.path("ca.crt"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600))
	check(n.t, os.WriteFile(n.path("ca.key"), pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: private}), 0o600))
	n.script("swarm update --cert-expiry 876000h")
	n.script("swarm ca --rotate --quiet --ca-cert ca.crt --ca-key ca.key")
	n.eventually(func() error {
		if end := n.certificateEnd(); end.Before(farFuture) {
			return fmt.Errorf("a certificate expires on %v", end)
		}
		return nil
	})
}
