// SPDX-License-Identifier: BSD-2-Clause

//go:build !fakefreebsd

package jail

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"satld/internal/model/resources"
	"satld/jail/internal/runc"
)

// printed runs a container to its end and returns its output without the last newline.
func (n *node) printed(s Spec) string {
	n.t.Helper()
	n.start(s)
	out, errs := n.output(s.ID)
	if errs != "" {
		n.t.Errorf("stderr of the container: %s", errs)
	}
	return strings.TrimSuffix(out, "\n")
}

func TestSharedNamespaces(t *testing.T) {
	n := newNode(t)
	donor := n.spec("echo mine > /dev/shm/x; echo ready; exec sleep 1000")
	donor.ShareIPC = true
	n.start(donor)
	n.says(donor.ID, "ready")
	read := n.spec("cat /dev/shm/x; ps -o args | grep -c '^sleep'")
	read.IPC.Of, read.PID.Of = donor.ID, donor.ID
	if out := n.printed(read); out != "mine\n1" {
		t.Errorf("in the namespaces of another container: %q", out)
	}

	link := func(name string) string {
		target, err := os.Readlink("/proc/self/ns/" + name)
		if err != nil {
			t.Fatal(err)
		}
		return target
	}
	host := n.spec("for ns in pid ipc uts cgroup mnt; do readlink /proc/self/ns/$ns; done")
	host.PID.Host, host.IPC.Host, host.HostUTS, host.HostCgroups, host.Hostname = true, true, true, true, "unused"
	got := strings.Fields(n.printed(host))
	for i, name := range []string{"pid", "ipc", "uts", "cgroup"} {
		if i >= len(got) || got[i] != link(name) {
			t.Errorf("the container does not share the host's %s namespace: %q", name, got)
		}
	}
	if len(got) != 5 || got[4] == link("mnt") {
		t.Errorf("the container is in the host's mount namespace: %q", got)
	}

	// A crash between prepare and the creation leaves nothing behind.
	stray := n.spec("true")
	stray.ShareIPC, stray.CgroupParent = true, "/x"
	if err := n.host.Prepare(t.Context(), stray, nil); err != nil {
		t.Fatal(err)
	}
	n.restart()
	shm := filepath.Join(n.state, "jail/shm")
	if left, err := os.ReadDir(shm); err != nil || len(left) != 1 || left[0].Name() != donor.ID {
		t.Errorf("in %s: %v, %v, want only that of the running container", shm, left, err)
	}

	late := n.spec("true")
	late.PID.Of = read.ID
	if _, err := n.Create(t.Context(), late); !errdefs.IsConflict(err) {
		t.Errorf("joining an ended container: %v", err)
	}
}

// The processes of a container in another PID namespace end with its first one, and probes work.
func TestEndInHostPIDNamespace(t *testing.T) {
	n := newNode(t)
	s := n.spec("sleep 1000 & echo $!; exec sleep 1000")
	s.PID.Host = true
	n.start(s)
	if code, out, _, err := n.probe(s.ID, patience, "sh", "-c", "echo hi"); code != 0 || err != nil || out != "hi\n" {
		t.Errorf("a probe: %d, %q, %v", code, out, err)
	}
	var pids []int
	eventually(t, "two processes", func() bool { pids, _ = n.Pids(t.Context(), s.ID); return len(pids) == 2 })
	if err := n.Kill(t.Context(), s.ID, 9); err != nil {
		t.Fatal(err)
	}
	n.wait(s.ID)
	if err := n.Delete(t.Context(), s.ID); err != nil {
		t.Fatal(err)
	}
	for _, pid := range pids {
		if err := unix.Kill(pid, 0); err == nil {
			t.Errorf("process %d is left", pid)
		}
	}
}

func TestDevicesAndSysctls(t *testing.T) {
	n := newNode(t)
	s := n.spec("ls /dev/mine /dev/dir; true < /dev/mine && echo readable; (true > /dev/mine) 2>/dev/null || echo read-only; " +
		"cat /proc/sys/net/ipv4/ip_unprivileged_port_start /.dockerenv; readlink /etc/mtab")
	if _, err := os.Stat("/dev/fuse"); err != nil {
		t.Skip("SKIPPED: ", err)
	}
	dir := t.TempDir()
	if err := unix.Mknod(dir+"/a", unix.S_IFCHR|0o600, int(unix.Mkdev(1, 3))); err != nil {
		t.Skip("SKIPPED: cannot create a device node: ", err)
	}
	s.Devices = []Device{{Host: "/dev/fuse", Inside: "/dev/mine", Access: "r"}, {Host: dir, Inside: "/dev/dir"}}
	if out, want := n.printed(s), "/dev/mine\n\n/dev/dir:\na\nreadable\nread-only\n0\n/proc/mounts"; out != want {
		t.Errorf("got %q, want %q", out, want)
	}
	for path, want := range map[string]string{"/dev/nope": "no such file", t.TempDir(): "not a device node"} {
		s := n.spec("true")
		s.Devices = []Device{{Host: path}}
		if _, err := n.Create(t.Context(), s); !errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("device %s: %v", path, err)
		}
	}
}

// A container's limits can be changed while it runs, also with a parent cgroup.
func TestUpdateAndUsage(t *testing.T) {
	n := newNode(t)
	s := n.spec("exec sleep 1000")
	s.MemoryBytes, s.MemorySwap, s.CgroupParent = 64<<20, -1, "/satl-test-parent"
	n.start(s)
	for _, l := range []resources.Limits{
		{MemoryBytes: 32 << 20, MemorySwap: 64 << 20, Pids: 50, NanoCPUs: 5e8}, {MemoryBytes: 48 << 20, MemorySwap: -1, Pids: -1},
	} {
		if err := n.Update(t.Context(), s.ID, l); err != nil {
			t.Fatal(err)
		}
		u, err := n.Usage(t.Context(), s.ID)
		if err != nil || u.MemoryStats.Limit != uint64(l.MemoryBytes) || u.PidsStats.Limit != uint64(max(0, l.Pids)) ||
			u.PidsStats.Current != 1 || u.CPUStats.CPUUsage.TotalUsage == 0 || u.CPUStats.SystemUsage == 0 || u.CPUStats.OnlineCPUs == 0 || u.MemoryStats.Usage == 0 {
			t.Errorf("after %+v: %+v, %v", l, u, err)
		}
	}
	err := n.Update(t.Context(), s.ID, resources.Limits{CPUs: "99999"})
	if want := "change the limits of container " + s.ID + `: failed to write "99999"`; err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("an impossible limit: %v, want %s", err, want)
	}
	if err := n.Delete(t.Context(), s.ID); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Usage(t.Context(), s.ID); !errdefs.IsConflict(err) {
		t.Errorf("usage of an ended container: %v", err)
	}
	if err := n.Update(t.Context(), s.ID, resources.Limits{}); !errdefs.IsConflict(err) {
		t.Errorf("update of an ended container: %v", err)
	}
	runc.RemoveParents("/satl-test-parent")
}
