// SPDX-License-Identifier: BSD-2-Clause

package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestRecord writes the directory of a release in testdata.
func TestRecord(t *testing.T) {
	if *releaseTree == "" {
		t.Skip("SKIPPED: needs -release")
	}
	tree, err := filepath.Abs(*releaseTree)
	check(t, err)
	dir, bin := filepath.Join("testdata", filepath.Base(tree)), filepath.Join(tree, "bin")
	check(t, os.MkdirAll(dir, 0o755))
	s, err := readSource(tree)
	check(t, err)

	t.Run("source", func(t *testing.T) {
		writeList(t, dir, "labels", s.labels())
		keys := configKeys(s.declarations(t, "satld/cmd/satld"))
		for _, line := range keys {
			if !readsKey(t, bin, line) {
				t.Errorf("the release cannot read %s", line)
			}
		}
		writeList(t, dir, "keys", keys)
	})
	t.Run("satld", func(t *testing.T) { writeList(t, dir, "satld", satldFlags(t, bin, s.flagCandidates())) })
	t.Run("satl", func(t *testing.T) { writeList(t, dir, "satl", satlCommands(t, tree)) })
	t.Run("api", func(t *testing.T) {
		n, volumes := newNode(t, bin), hasVolumes(dir)
		n.start()
		for _, route := range s.routes() {
			if !n.serves(route) {
				t.Errorf("the release does not serve %s", route)
			}
		}
		writeList(t, dir, "routes", s.routes())
		n.populate(volumes)
		fields := n.fields(volumes)
		writeList(t, dir, "metrics", n.metrics(s))
		if hasHistory(dir) {
			fields = append(fields, n.historyFields()...)
		}
		writeList(t, dir, "fields", fields)
	})
	t.Run("data", func(t *testing.T) { recordData(newNode(t, bin), dir) })
}

// recordData writes a backup and a state directory, and what the release itself finds in the latter.
func recordData(n *node, dir string) {
	t, volumes := n.t, hasVolumes(dir)
	n.start()
	n.extendCertificates()
	n.populate(volumes)
	if hasHistory(dir) {
		n.populateHistory()
		writeList(t, dir, "releases", n.releaseContent())
		writeList(t, dir, "incidents", n.incidentContent())
	}
	if hasProject(dir) {
		n.populateProject()
	}
	if hasForum(dir) {
		n.populateForum()
	}
	writeList(t, dir, "cluster", n.clusterContent())

	backup := "swarm backup backup"
	if since(dir, "3095a71") {
		check(t, os.WriteFile(n.path("passphrase"), []byte(passphrase), 0o600))
		backup += " --passphrase-file passphrase"
	}
	n.script(backup)
	n.tool("install", "-m", "644", n.path("backup"), filepath.Join(dir, "backup"))

	n.powerOff()
	// The state of runc fits only hosts with the same version of cgroups. The reserve is random bytes.
	n.tool(append(strings.Fields("tar -cz --exclude satl/jail/runtime/* --exclude satl/images/reserve "+tarOptions), "-f", filepath.Join(dir, "state.tar.gz"), "-C", n.path("lib"), "satl")...)
	n.start()
	writeList(t, dir, "node", n.nodeContent(volumes))
}
