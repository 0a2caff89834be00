// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost || fakefreebsd

package jail

import (
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"satld/internal/bsdsys"
)

func cleanMain() { cleanRoot() }

func needRuntime(t testing.TB) { needJails(t) }

func testConfig(state string) Config {
	return Config{StateDir: state, ShimArgs: []string{"test-shim"}, Logger: slog.New(slog.NewTextHandler(io.Discard, nil))}
}

// jails returns the host of the node's Manager.
func (n *node) jails() *freebsdHost { return n.host.(*freebsdHost) }

// spec returns a container that runs a shell script. Its root is where package image would
// put it.
func (n *node) spec(script string) Spec {
	n.t.Helper()
	id := newID()
	n.ids = append(n.ids, id)
	root := filepath.Join(n.state, "containers", id, rootName)
	if err := os.MkdirAll(root, 0o755); err != nil {
		n.t.Fatal(err)
	}
	fillRoot(n.t, root)
	return Spec{ID: id, Rootfs: root, Args: []string{"/bin/sh", "-c", script}, Hostname: id[:12]}
}

// processes returns the container's live processes and the number of its zombies.
func (n *node) processes(id string) (names []string, zombies int) {
	n.t.Helper()
	ctx := context.Background()
	all, err := bsdsys.Host.Jails(ctx)
	if err != nil {
		n.t.Fatal(err)
	}
	p, ok := findJail(all, id)
	if !ok {
		return nil, 0
	}
	out, err := n.jails().tool(ctx, "ps", "-ax", "-o", "jid=", "-o", "pid=", "-o", "stat=")
	if err != nil {
		n.t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		switch f := strings.Fields(line); {
		case f[0] != strconv.Itoa(p.ID):
		case strings.HasPrefix(f[2], "Z"):
			zombies++
		default:
			names = append(names, strings.TrimSpace(line))
		}
	}
	return names, zombies
}

// gone waits until nothing is left of a deleted container's jail.
func (n *node) gone(id string) {
	n.t.Helper()
	eventually(n.t, "the end of jail "+id, func() bool {
		left, err := n.JailRemains(context.Background(), id)
		if err != nil {
			n.t.Fatal(err)
		}
		return !left
	})
}

// checkLeftovers fails the test if a jail, mount or record of this node is left.
func (n *node) checkLeftovers() {
	ctx := context.Background()
	eventually(n.t, "the end of all jails", func() bool {
		all, err := bsdsys.Host.Jails(ctx)
		if err != nil {
			n.t.Fatal(err)
		}
		for _, id := range n.ids {
			if _, ok := findJail(all, id); ok {
				return false
			}
		}
		return true
	})
	n.jails().sweepAll(ctx)
	out, err := n.jails().tool(ctx, "mount", "-p")
	if err != nil || strings.Contains(string(out), n.state) {
		n.t.Errorf("a mount is left under %s: %v\n%s", n.state, err, out)
	}
	if records, err := n.jails().records.all(); err != nil || len(records) > 0 {
		n.t.Errorf("records are left: %v, %v", records, err)
	}
	if entries, _ := os.ReadDir(n.dir.runtime()); len(entries) > 0 {
		n.t.Errorf("states of the runtime are left: %v", entries)
	}
	if out, err := n.jails().tool(ctx, "rctl"); err == nil {
		for _, id := range n.ids {
			if strings.Contains(string(out), id) {
				n.t.Errorf("limits of %s are left", id)
			}
		}
	}
}

// showGroups is a command that prints all groups, including the primary one.
const showGroups = "id -G"
