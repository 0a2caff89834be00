// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"encoding/json"
	"errors"
	"flag"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	specs "github.com/opencontainers/runtime-spec/specs-go"
)

var update = flag.Bool("update", false, "write the golden files")

// Both drivers are pure, so both are tested on every system.
func TestBundles(t *testing.T) {
	who := identity{uid: 1000, gid: 1000, groups: []uint32{44}, home: "/home/web"}
	plain := Spec{ID: strings.Repeat("a", 64), Rootfs: "/state/rootfs", Args: []string{"/bin/web", "-f"}, Env: []string{"A=1"}, Hostname: "web", NetNS: "/run/netns/x"}
	full := plain
	full.Cwd, full.TTY, full.ReadOnly, full.Domainname = "/srv", true, true, "example.org"
	full.Mounts = []Mount{
		{Type: "bind", Source: "/state/hosts", Target: "/etc/hosts", ReadOnly: true},
		{Type: "tmpfs", Target: "/tmp", Options: []string{"size=1m", "exec"}},
		{Type: "tmpfs", Target: "/dev/shm", Options: []string{"size=2m"}},
	}
	full.MemoryBytes, full.NanoCPUs, full.Pids, full.OOMScoreAdj = 64<<20, 1.5e9, 100, 10
	full.CapAdd, full.CapDrop, full.NoNewPrivileges = []string{"net_admin"}, []string{"CAP_MKNOD"}, true
	full.Ulimits, full.Sysctls = []Ulimit{{"nofile", 10, 20}}, map[string]string{"net.core.somaxconn": "1024"}
	host := full
	host.HostNetwork, host.NetNS, host.Sysctls, host.Privileged = true, "", nil, true
	jailed := plain
	jailed.Cwd, jailed.Mounts = "/srv", full.Mounts[:2]
	shared := jailed
	shared.HostNetwork, shared.Address = true, netip.MustParseAddr("10.0.0.7")
	lin := jailed
	lin.OS, lin.ReadOnly, lin.TTY = "linux", true, true
	params := plain
	params.OS = "freebsd"
	params.JailParams = map[string]string{"allow.mlock": "true", "allow.mount.tmpfs": "1", "allow.sysvipc": "false", "sysvshm": "new"}
	params.Mounts = []Mount{
		{Type: "bind", Source: "/data dir", Target: "/data", Options: []string{"rbind", "rprivate", "noexec", "ro"}},
		{Type: "tmpfs", Target: "/run", Options: []string{"rw", "exec", "suid", "nodev", "mode=755", "uid=80", "nr_inodes=10"}},
	}
	r := runc{path: "/usr/sbin/runc", root: "/state/runtime", host: hostFacts{capBounding: ^uint64(0), noSeccomp: "tested elsewhere"}}
	o := ocijail{path: "/usr/local/bin/ocijail", root: "/state/runtime"}
	for _, c := range []struct {
		name string
		d    driver
		spec Spec
	}{
		{"runc-plain", r, plain}, {"runc-full", r, full}, {"runc-privileged", r, host},
		{"ocijail-vnet", o, jailed}, {"ocijail-shared", o, shared}, {"ocijail-linux", o, lin}, {"ocijail-params", o, params},
	} {
		config, err := c.d.config(c.spec, who)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		got, err := json.MarshalIndent(config, "", "  ")
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join("testdata", c.name+".json")
		if *update {
			os.MkdirAll("testdata", 0o755)
			if err := os.WriteFile(path, append(got, '\n'), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(path)
		if err != nil || string(want) != string(got)+"\n" {
			t.Errorf("%s differs from %s (-update rewrites it): %v\n%s", c.name, path, err, got)
		}
	}
}

func TestJailsRefuseWhatTheyCannotDo(t *testing.T) {
	for name, change := range map[string]func(*Spec){
		"capabilities": func(s *Spec) { s.CapAdd = []string{"NET_ADMIN"} }, "dropped": func(s *Spec) { s.CapDrop = []string{"ALL"} },
		"privileged": func(s *Spec) { s.Privileged = true }, "no-new-privileges": func(s *Spec) { s.NoNewPrivileges = true },
		"ulimits": func(s *Spec) { s.Ulimits = []Ulimit{{"nofile", 1, 2}} }, "sysctls": func(s *Spec) { s.Sysctls = map[string]string{"a": "b"} },
		"seccomp": func(s *Spec) { s.Seccomp = "builtin" },
		"swap":    func(s *Spec) { s.MemorySwap = 1 }, "CPU shares": func(s *Spec) { s.CPUShares = 2 },
		"block I/O": func(s *Spec) { s.BlockIO.Weight = 10 }, "devices": func(s *Spec) { s.Devices = []Device{{Host: "/dev/x"}} },
		"host's processes": func(s *Spec) { s.PID.Host = true }, "masked paths": func(s *Spec) { s.MaskedPaths = []string{} },
		"init": func(s *Spec) { s.Init = true }, "windows": func(s *Spec) { s.OS = "windows" },
		"a share of memory": func(s *Spec) { s.Mounts = []Mount{{Type: "tmpfs", Target: "/a", Options: []string{"size=50%"}}} },
		"a bind's size":     func(s *Spec) { s.Mounts = []Mount{{Type: "bind", Target: "/a", Options: []string{"size=1m"}}} },
		"unknown option":    func(s *Spec) { s.Mounts = []Mount{{Type: "bind", Target: "/a", Options: []string{"relatime"}}} },
	} {
		var s Spec
		change(&s)
		if _, err := (ocijail{}).config(s, identity{}); !errdefs.IsNotImplemented(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// On a system that cannot filter system calls, only specs that name a profile are refused.
func TestBundleWithoutSeccomp(t *testing.T) {
	made := func(string, *specs.Spec) (*specs.LinuxSeccomp, error) { return &specs.LinuxSeccomp{}, nil }
	for _, c := range []struct {
		asked             string
		privileged        bool
		filtered, refused bool // refused: if the system lacks seccomp
	}{
		{"", false, true, false}, {"", true, false, false}, {"unconfined", false, false, false},
		{"builtin", false, true, true}, {"builtin", true, true, true}, {"{}", false, true, true},
	} {
		for _, why := range []string{"", "an old kernel"} {
			r := runc{host: hostFacts{seccomp: made, noSeccomp: why}}
			config, err := r.config(Spec{Seccomp: c.asked, Privileged: c.privileged}, identity{})
			switch {
			case why != "" && c.refused:
				if !errdefs.IsNotImplemented(err) || !strings.Contains(err.Error(), why) {
					t.Errorf("%+v without seccomp: %v", c, err)
				}
			case err != nil:
				t.Errorf("%+v, %q: %v", c, why, err)
			case (config.Linux.Seccomp != nil) != (why == "" && c.filtered):
				t.Errorf("%+v, %q: filter %v", c, why, config.Linux.Seccomp)
			}
		}
	}
}

// Annotations can set exactly what labels can.
func TestJailAnnotations(t *testing.T) {
	const mlock = "org.freebsd.jail.allow.mlock"
	for _, key := range []string{"org.freebsd.jail.vnet", "org.freebsd.jail.sysvshm", "org.freebsd.parentJail", mlock} {
		spec := Spec{Annotations: map[string]string{key: "true"}, JailParams: map[string]string{"allow.mlock": "false"}}
		if _, err := (ocijail{}).config(spec, identity{}); !errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), key) {
			t.Errorf("%s: %v", key, err)
		}
	}
	for value, want := range map[string]string{"true": "true", "1": "true", "false": ""} {
		if got, err := (ocijail{}).config(Spec{Annotations: map[string]string{mlock: value}}, identity{}); err != nil || got.Annotations[mlock] != want {
			t.Errorf("%s=%s: %+v, %v", mlock, value, got, err)
		}
	}
}

func TestJailParams(t *testing.T) {
	for _, c := range []struct {
		param, value, why string // why is in the error; "" is none
	}{
		{"allow.mlock", "true", ""}, {"allow.mlock", "0", ""}, {"allow.mlock", "yes", "true or false"},
		{"allow.raw_sockets", "true", ""}, {"allow.raw_sockets", "false", "every jail"}, {"allow.chflags", "0", "every jail"},
		{"allow.mount.zfs", "1", ""}, {"allow.mount.ext2fs", "true", "no such"}, {"allow.", "true", "no such"},
		{"sysvsem", "inherit", ""}, {"sysvsem", "true", "new, inherit"},
		{"vnet", "inherit", "no such"}, {"ip4.addr", "1.2.3.4", "no such"}, {"path", "/", "no such"}, {"", "", "no such"},
	} {
		err := CheckParams(map[string]string{c.param: c.value})
		if c.why == "" {
			if err != nil {
				t.Errorf("%s=%s: %v", c.param, c.value, err)
			}
		} else if !errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), c.why) || !strings.Contains(err.Error(), "satl.jail."+c.param+"=") {
			t.Errorf("%s=%s: %v, want %q", c.param, c.value, err, c.why)
		}
	}
	if _, err := (runc{}).config(Spec{JailParams: map[string]string{"sysvshm": "new"}}, identity{}); !errdefs.IsNotImplemented(err) {
		t.Errorf("jail parameters on Linux: %v", err)
	}
}

func TestLimitRules(t *testing.T) {
	got := limitRules("abc-2", Limits{MemoryBytes: 64 << 20, NanoCPUs: 1.5e9, Pids: 100})
	want := []string{"jail:abc-2:memoryuse:sigkill=67108864", "jail:abc-2:memoryuse:log=67108864", "jail:abc-2:pcpu:deny=150", "jail:abc-2:maxproc:deny=100"}
	if !slices.Equal(got, want) {
		t.Errorf("rules %q, want %q", got, want)
	}
	if got := limitRules("a", Limits{NanoCPUs: 1}); !slices.Equal(got, []string{"jail:a:pcpu:deny=1"}) {
		t.Errorf("rules for a tiny share of a CPU: %q", got)
	}
	if got := limitRules("a", Limits{}); got != nil {
		t.Errorf("rules without limits: %q", got)
	}
}

// ocijail's own errors are JSON, those of the command are plain text.
func TestOcijailFailures(t *testing.T) {
	for words, want := range map[string]StartError{
		`'nothere' not found in $PATH: No such file or directory`:                                              {127, `'nothere' not found in $PATH: No such file or directory`},
		`/etc/passwd: Permission denied`:                                                                       {126, `/etc/passwd: Permission denied`},
		`{"level":"error","msg":"opening state lock: No such file or directory","time":"2026"}` + "\n":         {128, "opening state lock: No such file or directory"},
		`{"level":"error","msg":"error calling setsid: Operation not permitted","time":"2026-08-09T1"}` + "\n": {128, "error calling setsid: Operation not permitted"},
	} {
		var got *StartError
		if err := (ocijail{}).failure([]byte(words)); !errors.As(err, &got) || *got != want {
			t.Errorf("%s: %v", words, err)
		}
	}
}

func TestCapabilities(t *testing.T) {
	all := ^uint64(0)
	for _, c := range []struct {
		add, drop  []string
		privileged bool
		held       uint64
		has, not   []string
		n          int
		err        bool
	}{
		{held: all, n: 14, has: []string{"CAP_CHOWN", "CAP_NET_RAW"}, not: []string{"CAP_SYS_ADMIN"}},
		{add: []string{"sys_admin"}, held: all, n: 15, has: []string{"CAP_SYS_ADMIN"}},
		{drop: []string{"ALL"}, held: all, n: 0},
		{drop: []string{"all"}, add: []string{"NET_BIND_SERVICE"}, held: all, n: 1},
		{add: []string{"ALL"}, drop: []string{"CAP_SYS_ADMIN"}, held: all, n: 40, not: []string{"CAP_SYS_ADMIN"}},
		{privileged: true, held: all, n: 41},
		{privileged: true, held: all &^ (1 << 24), n: 40, not: []string{"CAP_SYS_RESOURCE"}},
		{add: []string{"SYS_RESOURCE"}, held: all &^ (1 << 24), err: true},
		{add: []string{"CAP_FLYING"}, held: all, err: true},
	} {
		got, err := capabilities(c.add, c.drop, c.privileged, c.held)
		if (err != nil) != c.err || err == nil && len(got) != c.n {
			t.Errorf("%+v: %d %v, %v", c, len(got), got, err)
		}
		for _, n := range c.has {
			if !slices.Contains(got, n) {
				t.Errorf("%+v: %s is missing", c, n)
			}
		}
		for _, n := range c.not {
			if slices.Contains(got, n) {
				t.Errorf("%+v: %s was not dropped", c, n)
			}
		}
	}
}

func TestRuntimeMessage(t *testing.T) {
	for log, want := range map[string]string{
		`{"level":"error","msg":"runc create failed: unable to start container process: exec: \"x\": executable file not found in $PATH","time":"2026"}`:                              `unable to start container process: exec: "x": executable file not found in $PATH`,
		"{\"level\":\"warning\",\"msg\":\"careful\",\"time\":\"2026\"}\n{\"level\":\"error\",\"msg\":\"exec failed: no\",\"time\":\"2026\"}\n{\"level\":\"warning\",\"msg\":\"x\"}\n": "no",
		"opening state lock: No such file or directory\n": "opening state lock: No such file or directory",
		"": "",
	} {
		if got := runtimeMessage([]byte(log)); got != want {
			t.Errorf("%q: %q", log, got)
		}
	}
}

func TestEnvironment(t *testing.T) {
	got := strings.Join(environment([]string{"PATH=/x", "B=2"}, "web", "/root", true), " ")
	if got != "HOSTNAME=web TERM=xterm PATH=/x B=2 HOME=/root" {
		t.Errorf("got %q", got)
	}
	if got := strings.Join(mergeEnv([]string{"A=1", "B=2", "D=5"}, []string{"B=3", "C=4", "D"}), " "); got != "A=1 B=3 C=4" {
		t.Errorf("got %q", got)
	}
}
