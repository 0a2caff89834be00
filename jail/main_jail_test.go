// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost || fakefreebsd

package jail

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

func cleanMain() { cleanRoot() }

func needRuntime(t testing.TB) { needJails(t) }

func testConfig(state string) Config {
	return Config{StateDir: state, ShimArgs: []string{"test-shim"}, Logger: slog.New(slog.NewTextHandler(io.Discard, nil))}
}

// sweeper is what the host of jails does in the background.
type sweeper interface {
	Sweep(ctx context.Context, name string) (dying bool, err error)
	SweepAll(ctx context.Context) (left bool)
}

// jails returns the sweeper of the node's Manager.
func (n *node) jails() sweeper { return n.host.(sweeper) }

// hostTool runs one of the host's commands.
func hostTool(ctx context.Context, argv ...string) (string, error) {
	return command.Run(ctx, command.Command{Argv: argv, Timeout: patience})
}

// recordFile returns the path of a jail's record.
func (n *node) recordFile(name string) string {
	return filepath.Join(n.state, "jail", "jails", name+".json")
}

// records returns the files of all records of jails.
func (n *node) records() ([]string, error) { return filepath.Glob(n.recordFile("*")) }

// savedRecord is the content of a recordFile.
type savedRecord struct {
	Rootfs  string
	Limits  bool
	Deleted time.Time
}

func (n *node) record(name string) (r savedRecord, err error) {
	b, err := os.ReadFile(n.recordFile(name))
	if err != nil {
		return r, err
	}
	err = json.Unmarshal(b, &r)
	return r, err
}

// spec returns a container that runs a shell script. Its root is where package image would
// put it.
func (n *node) spec(script string) Spec {
	n.t.Helper()
	id := newID()
	n.ids = append(n.ids, id)
	root := filepath.Join(n.state, "containers", id, "rootfs")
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
	p, ok, err := bsdsys.FindJail(ctx, bsdsys.Host, id)
	if err != nil {
		n.t.Fatal(err)
	}
	if !ok {
		return nil, 0
	}
	out, err := hostTool(ctx, "ps", "-ax", "-o", "jid=", "-o", "pid=", "-o", "stat=")
	if err != nil {
		n.t.Fatal(err)
	}
	for line := range strings.Lines(out) {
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
		for _, id := range n.ids {
			if there, _ := n.jailed(id); there {
				return false
			}
		}
		return true
	})
	n.jails().SweepAll(ctx)
	out, err := hostTool(ctx, "mount", "-p")
	if err != nil || strings.Contains(out, n.state) {
		n.t.Errorf("a mount is left under %s: %v\n%s", n.state, err, out)
	}
	if records, err := n.records(); err != nil || len(records) > 0 {
		n.t.Errorf("records are left: %v, %v", records, err)
	}
	if entries, _ := os.ReadDir(n.dir.Runtime()); len(entries) > 0 {
		n.t.Errorf("states of the runtime are left: %v", entries)
	}
	if out, err := hostTool(ctx, "rctl"); err == nil {
		for _, id := range n.ids {
			if strings.Contains(out, id) {
				n.t.Errorf("limits of %s are left", id)
			}
		}
	}
}

// showGroups is a command that prints all groups, including the primary one.
const showGroups = "id -G"
