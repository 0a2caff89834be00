// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost || fakefreebsd

package jail

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"satld/internal/host/bsdsys"
	"satld/internal/host/mounttable"
	"satld/jail/shim"
	"satld/test/fakefreebsd/toolkernel"
)

// tool runs one of the host's commands, which must succeed.
func (n *node) tool(argv ...string) string {
	n.t.Helper()
	out, err := hostTool(context.Background(), argv...)
	if err != nil {
		n.t.Fatal(err)
	}
	return out
}

// mounted returns the mount points below a container's root.
func (n *node) mounted(s Spec) []string {
	n.t.Helper()
	mounts, err := toolkernel.ParseMounts(n.tool("mount", "-p"))
	if err != nil {
		n.t.Fatal(err)
	}
	return slices.DeleteFunc(mounttable.Below(mounts, s.Rootfs), func(p string) bool { return p == s.Rootfs })
}

// jailed reports whether a jail with this name exists, and whether it is dying.
func (n *node) jailed(name string) (there, dying bool) {
	n.t.Helper()
	p, ok, err := bsdsys.FindJail(context.Background(), bsdsys.Host, name)
	if err != nil {
		n.t.Fatal(err)
	}
	return ok, p.Dying
}

func (n *node) remove(id string) {
	n.t.Helper()
	if err := n.Delete(context.Background(), id); err != nil {
		n.t.Fatalf("delete %s: %v", id, err)
	}
}

func TestJailMatchesSpec(t *testing.T) {
	n := newNode(t)
	src := t.TempDir()
	os.WriteFile(filepath.Join(src, "inside"), nil, 0o644)
	os.WriteFile(filepath.Join(src, "hosts"), []byte("10.0.0.1 web\n"), 0o644)
	s := n.spec("cat /etc/hosts; ls /bound /made; touch /bound/new 2>/dev/null || echo kept; touch /made/new && ls /made; hostname; pwd")
	s.Cwd = "/a/b"
	s.Mounts = []Mount{
		{Type: "bind", Source: filepath.Join(src, "hosts"), Target: "/etc/hosts"},
		{Type: "bind", Source: src, Target: "/bound", ReadOnly: true},
		{Type: "tmpfs", Target: "/made", Options: []string{"size=1m"}},
	}
	n.start(s)
	n.wait(s.ID)
	out, errs := n.output(s.ID)
	if want := "10.0.0.1 web\n/bound:\nhosts\ninside\n\n/made:\nkept\nnew\n" + s.Hostname + "\n/a/b\n"; out != want {
		t.Errorf("got\n%s%s\nwant\n%s", out, errs, want)
	}
	n.remove(s.ID)
	n.gone(s.ID)
	if left := n.mounted(s); len(left) > 0 {
		t.Errorf("mounted after its end: %v", left)
	}
	if _, err := os.Stat(filepath.Join(src, "new")); err == nil {
		t.Error("a read-only mount was written to")
	}
}

func TestJailReadOnlyRoot(t *testing.T) {
	n := newNode(t)
	s := n.spec("touch /x 2>/dev/null || echo kept; touch /tmp/x && echo made; exec sleep 1000")
	s.ReadOnly = true
	s.Mounts = []Mount{{Type: "tmpfs", Target: "/tmp"}}
	n.start(s)
	n.says(s.ID, "made")
	if out, _ := n.logText(s.ID); out != "kept\nmade\n" {
		t.Errorf("got %q", out)
	}
	if code, _, _, err := n.probe(s.ID, patience, "true"); code != 0 || err != nil {
		t.Errorf("probe: %d, %v", code, err)
	}
	n.remove(s.ID)
	n.gone(s.ID)
}

// logText returns the log of a running container as the text of each stream.
func (n *node) logText(id string) (stdout, stderr string) {
	n.t.Helper()
	var out [2]strings.Builder
	err := n.Logs(context.Background(), id, LogQuery{}, func(l LogLine) error {
		out[map[string]int{"stdout": 0, "stderr": 1}[l.Stream]].Write(l.Line)
		return nil
	})
	if err != nil {
		n.t.Fatal(err)
	}
	return out[0].String(), out[1].String()
}

func TestJailCreateRefuses(t *testing.T) {
	n := newNode(t)
	ctx := context.Background()
	for _, c := range []struct {
		change func(*Spec)
		want   string
		is     func(error) bool
	}{
		{func(s *Spec) { s.Args = []string{"/no/such"} }, `/no/such: No such file or directory`, startFailed(127)},
		{func(s *Spec) { s.Args = []string{"nosuch"} }, `'nosuch' not found in $PATH: No such file or directory`, startFailed(127)},
		{func(s *Spec) { s.Args = []string{"/etc/passwd"} }, `/etc/passwd: Permission denied`, startFailed(126)},
		{func(s *Spec) { s.Args, s.TTY = []string{"nosuch"}, true }, `'nosuch' not found`, startFailed(127)},
		{func(s *Spec) { s.Mounts = []Mount{{Type: "bind", Source: "/nowhere/at/all", Target: "/x"}} }, "mounting ", startFailed(128)},
		{func(s *Spec) { s.OS = "linux" }, "Linuxulator is not loaded", errdefs.IsNotImplemented},
		{func(s *Spec) { s.JailParams = map[string]string{"vnet": "disable"} }, "satl.jail.vnet", errdefs.IsInvalidArgument},
	} {
		s := n.spec("true")
		c.change(&s)
		if s.OS == "linux" && n.RunsLinux(ctx) == nil {
			continue // it would be run
		}
		_, err := n.Create(ctx, s)
		if err == nil || !strings.Contains(err.Error(), c.want) || !c.is(err) {
			t.Errorf("want %q, got %v", c.want, err)
		} else if strings.Contains(err.Error(), "level") || strings.Contains(err.Error(), "Error:") {
			t.Errorf("the error contains the runtime's log format: %v", err)
		}
		n.gone(s.ID)
		if left := n.mounted(s); len(left) > 0 {
			t.Errorf("after %q something is still mounted: %v", c.want, left)
		}
	}
	if ids, err := n.List(ctx); err != nil || len(ids) > 0 {
		t.Errorf("containers left after refusals: %v, %v", ids, err)
	}
}

func TestJailDeleteKillsAll(t *testing.T) { // case jail-4
	n := newNode(t)
	ctx := context.Background()
	s := n.spec(`trap '' TERM; (setsid sleep 1000 &); echo deaf; while :; do sleep 1; done`)
	n.start(s)
	n.says(s.ID, "deaf")
	if err := n.Kill(ctx, s.ID, 15); err != nil {
		t.Fatal(err)
	}
	pids, err := n.Pids(ctx, s.ID)
	if err != nil || len(pids) < 2 {
		t.Fatalf("got %v, %v", pids, err)
	}
	n.remove(s.ID)
	for _, pid := range pids {
		if _, err := shim.StartTicks(pid); err == nil {
			t.Errorf("process %d is still running", pid)
		}
	}
	if there, dying := n.jailed(s.ID); there && !dying {
		t.Error("the jail still exists")
	}
	if left := n.mounted(s); len(left) > 0 {
		t.Errorf("still mounted: %v", left)
	}
	if e := n.wait(s.ID); e.Code != 137 {
		t.Errorf("unexpected exit %+v", e)
	}
	if err := n.Kill(ctx, s.ID, 9); err != nil {
		t.Errorf("kill after the end: %v", err)
	}
	n.remove(s.ID) // and again
}

// Processes that outlive the first one are killed at once, as in a PID namespace. They
// would hold the output and the jail until the container is deleted.
func TestJailEndsWithItsFirstProcess(t *testing.T) { // case jail-4
	n := newNode(t)
	s := n.spec(`(setsid sh -c 'trap "" TERM HUP; while :; do sleep 1; done' &); echo gone; exit 3`)
	n.start(s)
	if e := n.wait(s.ID); e.Code != 3 {
		t.Errorf("unexpected exit %+v", e)
	}
	if left, _ := n.processes(s.ID); len(left) > 0 {
		t.Errorf("processes outlived the first one: %v", left)
	}
	if out, _ := n.output(s.ID); out != "gone\n" {
		t.Errorf("unexpected output %q", out)
	}
	if log, _ := os.ReadFile(n.dir.ShimLog()); strings.Contains(string(log), "still open") {
		t.Errorf("the output was still open:\n%s", log)
	}
}

// Create refuses the name of an existing jail, and does not remove that jail.
func TestJailNameIsTaken(t *testing.T) {
	n := newNode(t)
	s := n.spec("sleep 1000")
	n.foreignJail(s.ID)
	if _, err := n.Create(context.Background(), s); !errdefs.IsConflict(err) || !strings.Contains(err.Error(), "still exists (alive)") {
		t.Errorf("unexpected error %v", err)
	}
	if there, dying := n.jailed(s.ID); !there || dying {
		t.Error("the foreign jail was removed")
	}
	n.removeForeign(s.ID)
}

// The next daemon removes a jail that was left by a crash between jail_set(2) and the
// writing of ocijail's state, and mounts in the root of an unknown container. It leaves
// foreign jails and mounts alone.
func TestJailStraysAreRemoved(t *testing.T) {
	n := newNode(t)
	s := n.spec("sleep 1000") // never created; only its root is used
	stray, foreign := newID(), "satltest"+newID()[:8]
	n.strayJail(stray, s.Rootfs)
	n.foreignJail(foreign)
	dev := filepath.Join(s.Rootfs, "dev")
	n.tool("mount", "-t", "tmpfs", "tmpfs", dev)
	os.Mkdir(filepath.Join(dev, "fd"), 0o755)
	n.tool("mount", "-t", "tmpfs", "tmpfs", filepath.Join(dev, "fd"))
	other := filepath.Join(n.state, "containers", s.ID, "cache") // not in a root
	os.Mkdir(other, 0o755)
	n.tool("mount", "-t", "tmpfs", "tmpfs", other)
	n.restart()
	eventually(t, "the end of the stray", func() bool { there, _ := n.jailed(stray); return !there })
	if left := n.mounted(s); len(left) > 0 {
		t.Errorf("still mounted: %v", left)
	}
	if there, dying := n.jailed(foreign); !there || dying {
		t.Error("a foreign jail was removed")
	}
	if !strings.Contains(n.tool("mount", "-p"), other) {
		t.Error("a mount outside of a root was unmounted")
	}
	n.tool("umount", other)
	n.removeForeign(foreign)
}

// Delete removes a jail and its mounts without ocijail's state.
func TestJailWithoutState(t *testing.T) {
	n := newNode(t)
	s := n.spec("sleep 1000")
	n.start(s)
	if err := os.RemoveAll(filepath.Join(n.dir.Runtime(), s.ID)); err != nil {
		t.Fatal(err)
	}
	n.remove(s.ID)
	if there, dying := n.jailed(s.ID); there && !dying {
		t.Error("the jail still exists")
	}
	n.gone(s.ID)
	if left := n.mounted(s); len(left) > 0 {
		t.Errorf("still mounted: %v", left)
	}
}

// A mount in a container's root that a process on the host uses stays mounted, and no data
// is lost. It is unmounted once that process is done (case jail-3).
func TestJailBusyMount(t *testing.T) {
	n := newNode(t)
	data := t.TempDir()
	if err := os.WriteFile(filepath.Join(data, "precious"), []byte("kept"), 0o644); err != nil {
		t.Fatal(err)
	}
	s := n.spec("sleep 1000")
	n.start(s)
	extra := filepath.Join(s.Rootfs, "extra")
	os.Mkdir(extra, 0o755)
	n.tool("mount", "-t", "nullfs", data, extra)
	holder, err := os.Open(filepath.Join(extra, "precious"))
	if err != nil {
		t.Fatal(err)
	}
	defer holder.Close()
	n.remove(s.ID) // returns, because no process is left in the jail
	if err := n.Forget(context.Background(), s.ID); err != nil {
		t.Fatal(err)
	}
	if left, err := n.JailRemains(context.Background(), s.ID); !left || err != nil {
		t.Errorf("JailRemains = %v, %v", left, err)
	}
	if got := n.mounted(s); !slices.Equal(got, []string{extra}) {
		t.Errorf("mounted: %v", got)
	}
	if _, err := n.jails().Sweep(context.Background(), s.ID); err == nil || !strings.Contains(err.Error(), "still mounted: "+extra) {
		t.Errorf("the error does not name the mount: %v", err)
	}
	holder.Close()
	n.gone(s.ID)
	if got := n.mounted(s); len(got) > 0 {
		t.Errorf("mounted: %v", got)
	}
	if b, err := os.ReadFile(filepath.Join(data, "precious")); string(b) != "kept" {
		t.Errorf("data was lost: %q, %v", b, err)
	}
}

// Deleting a container leaves the mounts of a later run with the same root alone.
func TestJailNextRunKeepsItsMounts(t *testing.T) {
	n := newNode(t)
	s := n.spec("exit 0")
	n.start(s)
	n.wait(s.ID)
	next := s
	next.ID, next.Args = s.ID+"-2", []string{"/bin/sh", "-c", "sleep 1000"}
	n.ids = append(n.ids, next.ID)
	n.remove(s.ID)
	n.start(next)
	before := n.mounted(next)
	if len(before) < 2 {
		t.Fatalf("too few mounts: %v", before)
	}
	n.remove(s.ID)
	n.gone(s.ID)
	if got := n.mounted(next); !slices.Equal(got, before) {
		t.Errorf("mounted %v, before %v", got, before)
	}
	if code, _, _, err := n.probe(next.ID, patience, "true"); code != 0 || err != nil {
		t.Errorf("probe: %d, %v", code, err)
	}
}
