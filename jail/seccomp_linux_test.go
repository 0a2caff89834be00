// SPDX-License-Identifier: BSD-2-Clause

//go:build !fakefreebsd

package jail

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// mountTry mounts a file system in a new user namespace. Without a seccomp filter that
// takes no privileges.
const mountTry = `busybox unshare -U -r -m sh -c 'mount -t tmpfs none /tmp && echo mounted' 2>&1`

func (n *node) exec(id string, spec ExecSpec) (code int, out string) {
	n.t.Helper()
	var b bytes.Buffer
	spec.Stdout, spec.Stderr = &b, &b
	p, err := n.Exec(context.Background(), id, spec)
	if err != nil {
		n.t.Fatalf("exec %q: %v", spec.Args, err)
	}
	if code, err = p.Wait(); err != nil {
		n.t.Fatalf("exec %q: %v", spec.Args, err)
	}
	return code, b.String()
}

// A container, its probes and its execs have the same seccomp filter.
func TestSeccompProfiles(t *testing.T) {
	n := newNode(t)
	const denyMkdir = `{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [{"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO", "errnoRet": 28}]}`
	for _, c := range []struct {
		name   string
		change func(*Spec)
		try    string
		want   string // in the output
	}{
		{"default", func(*Spec) {}, mountTry, "Operation not permitted"},
		{"default of a user", func(s *Spec) { s.User = "web" }, mountTry, "Operation not permitted"},
		{"no-new-privileges", func(s *Spec) { s.NoNewPrivileges = true }, mountTry, "Operation not permitted"},
		{"able to trace", func(s *Spec) { s.CapAdd = []string{"SYS_PTRACE"} }, mountTry, "Operation not permitted"},
		{"able to trace, no-new-privileges", func(s *Spec) { s.CapAdd, s.NoNewPrivileges = []string{"SYS_PTRACE"}, true }, mountTry, "Operation not permitted"},
		{"builtin", func(s *Spec) { s.Seccomp = "builtin" }, mountTry, "Operation not permitted"},
		{"unconfined", func(s *Spec) { s.Seccomp = "unconfined" }, mountTry, "mounted"},
		{"able to mount", func(s *Spec) { s.CapAdd = []string{"SYS_ADMIN"} }, mountTry, "mounted"},
		{"privileged", func(s *Spec) { s.Privileged = true }, mountTry, "mounted"},
		{"custom", func(s *Spec) { s.Seccomp = denyMkdir }, "mkdir /tmp/x 2>&1", "No space left"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := n.spec(c.try + "; " + noReaper)
			c.change(&s)
			n.start(s)
			if _, out, _, err := n.probe(s.ID, patience, "sh", "-c", c.try); err != nil || !strings.Contains(out, c.want) {
				t.Errorf("a probe: %q, %v", out, err)
			}
			if _, out := n.exec(s.ID, ExecSpec{Args: []string{"sh", "-c", c.try}}); !strings.Contains(out, c.want) {
				t.Errorf("an exec: %q", out)
			}
			eventually(t, "the container's own output", func() bool { return len(n.lines(s.ID, LogQuery{})) > 0 })
			if out := strings.Join(n.lines(s.ID, LogQuery{}), "\n"); !strings.Contains(out, c.want) {
				t.Errorf("the container: %q", out)
			}
		})
	}
}

// A container that may trace processes sees none with more rights than its own during a probe.
func TestTraceableProbeIsConfined(t *testing.T) {
	n := newNode(t)
	for _, added := range []string{"SYS_PTRACE", "SYS_RESOURCE"} {
		if has, _ := unix.PrctlRetInt(unix.PR_CAPBSET_READ, unix.CAP_SYS_RESOURCE, 0, 0, 0); has != 1 && added == "SYS_RESOURCE" {
			continue
		}
		s := n.spec(noReaper)
		s.CapAdd, s.NoNewPrivileges = []string{added}, true
		n.start(s)
		const rights = `grep -h -e ^Cap -e ^Seccomp: /proc/[0-9]*/status 2>/dev/null | sort -u`
		_, want := n.exec(s.ID, ExecSpec{Args: []string{"sh", "-c", rights}})
		code, got, _, err := n.probe(s.ID, patience, "sh", "-c", rights+"; exit 7")
		if err != nil || code != 7 || got != want {
			t.Errorf("%s: exit code %d, %v, and processes with\n%swant\n%s", added, code, err, got, want)
		}
		if added == "SYS_PTRACE" {
			const others = `ls -l /proc/$PPID/fd/ | grep -v -e pipe: -e /dev/null -e ^total; kill -TERM $$`
			if code, out, _, err := n.probe(s.ID, patience, "sh", "-c", others); err != nil || code != 128+int(unix.SIGTERM) || out != "" {
				t.Errorf("exit code %d, %v; the command's parent has the files\n%s", code, err, out)
			}
		}
		if _, out, _, err := n.probe(s.ID, patience, "/etc/passwd"); !strings.Contains(out+fmt.Sprint(err), "permission denied") {
			t.Errorf("%s: a file that is no program: %q, %v", added, out, err)
		}
	}
}

// A probe does not see the keys of the daemon's session keyring.
func TestProbeDoesNotSeeDaemonKeys(t *testing.T) {
	ring, err := unix.KeyctlGetKeyringID(unix.KEY_SPEC_SESSION_KEYRING, false)
	if err != nil {
		t.Skipf("SKIPPED: no session keyring: %v", err)
	}
	n := newNode(t)
	s := n.spec(noReaper)
	s.Privileged = true // /proc/keys is masked in others
	key, err := unix.AddKey("user", "satl:"+s.ID, []byte("secret"), ring)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.KeyctlInt(unix.KEYCTL_UNLINK, key, ring, 0, 0)
	const possessor = 0x3f000000 // only the possessor may see the key
	if err := unix.KeyctlSetperm(key, possessor); err != nil {
		t.Fatal(err)
	}
	n.start(s)
	if _, out, _, err := n.probe(s.ID, patience, "cat", "/proc/keys"); err != nil || !strings.Contains(out, "_ses."+s.ID) || strings.Contains(out, "satl:"+s.ID) {
		t.Errorf("a probe sees the keys\n%s%v", out, err)
	}
}
