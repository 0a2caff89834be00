// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jail

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/internal/host/finding"
	"satld/jail/internal/ocijail"
	"satld/jail/shim"
)

// inside runs a command in a container and returns its output.
func (n *node) inside(id string, argv ...string) string {
	n.t.Helper()
	var out bytes.Buffer
	p, err := n.Exec(context.Background(), id, ExecSpec{Args: argv, Stdout: &out, Stderr: &out})
	if err != nil {
		n.t.Fatalf("%q: %v", argv, err)
	}
	if code, err := p.Wait(); code != 0 || err != nil {
		n.t.Fatalf("%q: %d, %v: %s", argv, code, err, out.String())
	}
	return out.String()
}

// A jail has its own network stack with only lo0, where closed connections linger for a
// shorter time than on the host.
func TestHostJailNetwork(t *testing.T) {
	n := newNode(t)
	s := n.spec(noReaper)
	s.JailParams = map[string]string{"allow.mlock": "true", "sysvmsg": "disable"}
	n.start(s)
	if got := strings.TrimSpace(n.inside(s.ID, "ifconfig", "-l")); got != "lo0" && got != "lo0 pflog0" { // if the host has loaded pflog
		t.Errorf("interfaces %q", got)
	}
	if got := strings.TrimSpace(n.inside(s.ID, "sysctl", "-n", "net.inet.tcp.msl")); got != "2000" {
		t.Errorf("net.inet.tcp.msl in the jail is %s", got)
	}
	if got := strings.TrimSpace(n.tool("sysctl", "-n", "net.inet.tcp.msl")); got == "2000" {
		t.Errorf("net.inet.tcp.msl of the host is %s", got)
	}
	for param, want := range map[string]string{"allow.mlock": "true", "sysvshm": "new", "sysvsem": "new", "sysvmsg": "disable", "allow.sysvipc": "false", "vnet": "new"} {
		if got := strings.TrimSpace(n.tool("jls", "-j", s.ID, param)); got != want {
			t.Errorf("%s is %s, want %s", param, got, want)
		}
	}
}

// Closed connections keep a jail dying for twice that time. Nothing waits for it.
func TestHostJailDies(t *testing.T) { // case jail-1
	n := newNode(t)
	s := n.spec(`ifconfig lo0 inet 127.0.0.1/8 up; nc -l 127.0.0.1 99 >/dev/null & sleep 1; (sleep 1000 | nc 127.0.0.1 99) & sleep 2; echo connected; wait`)
	n.start(s)
	n.says(s.ID, "connected")
	began := time.Now()
	n.remove(s.ID)
	deleted := time.Since(began)
	there, dying := n.jailed(s.ID)
	if there && !dying {
		t.Error("the jail still exists")
	}
	again := s
	again.ID, again.Args = s.ID+"-2", []string{"/bin/sh", "-c", noReaper}
	n.ids = append(n.ids, again.ID)
	n.start(again) // while the first one dies
	n.gone(s.ID)
	t.Logf("deleted in %v; dying afterwards: %v; gone after %v", deleted, there, time.Since(began))
}

// rctl(8) kills a process that exceeds the memory limit, and refuses to start too many.
func TestHostJailLimits(t *testing.T) {
	n := newNode(t)
	if len(finding.Warnings(n.Findings()...)) > 0 {
		t.Skipf("SKIPPED: %s", finding.Warnings(n.Findings()...)[0])
	}
	s := n.spec("")
	s.Args = []string{"dd", "if=/dev/zero", "of=/dev/null", "bs=200000000", "count=100"}
	s.MemoryBytes = 32 << 20
	n.start(s)
	if e := n.wait(s.ID); e.Code != 137 || !e.OOMKilled {
		t.Errorf("a process with too much memory: %+v", e)
	}
	s = n.spec("exit 137")
	s.MemoryBytes = 32 << 20
	n.start(s)
	if e := n.wait(s.ID); e.Code != 137 || e.OOMKilled {
		t.Errorf("a process within its memory limit: %+v", e)
	}
	s = n.spec(`sleep 1000 & sleep 1000 & sleep 1000 & sleep 1000 & echo all; wait`)
	s.Pids = 3
	n.start(s)
	eventually(t, "the refusal of a process", func() bool {
		out, errs := n.logText(s.ID)
		if strings.Contains(out, "all") {
			t.Fatal("five processes were started with a limit of three")
		}
		return strings.Contains(errs, "annot fork")
	})
	n.remove(s.ID)
	n.gone(s.ID)
	if out := n.tool("rctl"); strings.Contains(out, s.ID) {
		t.Errorf("rules are left: %s", out)
	}
}

// The kernel reports start times and names of processes, even of zombies.
func TestHostProcesses(t *testing.T) {
	pid := os.Getpid()
	at, err := shim.StartTime(pid)
	if err != nil || time.Since(at) > time.Hour || time.Since(at) < 0 {
		t.Errorf("this process was started at %v, %v", at, err)
	}
	if got := shim.Comm(pid); got == "" || !strings.HasPrefix(ocijail.CommOf(os.Args[0]), got) {
		t.Errorf("name %q, want %q", got, ocijail.CommOf(os.Args[0]))
	}
	dead, err := os.StartProcess("/usr/bin/true", []string{"true"}, &os.ProcAttr{})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the end of a child that was not waited for", func() bool {
		_, err := shim.StartTicks(dead.Pid)
		return err != nil
	})
	if got := shim.Comm(dead.Pid); got != "true" {
		t.Errorf("the name of a dead child is %q", got)
	}
	dead.Wait()
	if got := shim.Comm(dead.Pid); got != "" {
		t.Errorf("the name of a child that was waited for is %q", got)
	}
}

// An image for Linux runs if the Linuxulator is loaded.
func TestHostLinuxImage(t *testing.T) {
	n := newNode(t)
	if err := n.RunsLinux(context.Background()); err != nil {
		t.Skipf("SKIPPED: %v", err)
	}
	busybox := os.Getenv("SATL_LINUX_BUSYBOX")
	if busybox == "" {
		t.Skip("SKIPPED: SATL_LINUX_BUSYBOX does not name a static busybox for Linux")
	}
	s := n.spec("")
	for _, read := range []bool{false, true} {
		s := s
		s.ReadOnly = read
		if read {
			s.ID += "-2"
			n.ids = append(n.ids, s.ID)
		}
		copyProgram(t, busybox, filepath.Join(s.Rootfs, "bin/busybox"))
		s.OS = "linux"
		s.Args = []string{"/bin/busybox", "sh", "-c", `busybox uname -s; busybox grep -c '^cpu' /proc/stat >/dev/null && echo proc;
			echo x >/dev/shm/x && echo shm; busybox ls -d /sys/class; busybox readlink /proc/self/exe; echo up >/dev/stderr; exec busybox sleep 1000`}
		n.start(s)
		eventually(t, "its output", func() bool { _, errs := n.logText(s.ID); return strings.Contains(errs, "up") })
		if out, errs := n.logText(s.ID); out != "Linux\nproc\nshm\n/sys/class\n/bin/busybox\n" {
			t.Errorf("%q %q", out, errs)
		}
		if code, out, _, err := n.probe(s.ID, patience, "/bin/busybox", "sh", "-c", "busybox uname -s; exit 3"); code != 3 || out != "Linux\n" || err != nil {
			t.Errorf("probe: %d %q %v", code, out, err)
		}
		n.remove(s.ID)
		n.gone(s.ID)
		if left := n.mounted(s); len(left) > 0 {
			t.Errorf("still mounted: %v", left)
		}
	}
}
