// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"satld/internal/model/resources"
	"satld/jail/internal/oci"
	"satld/test/golden"
)

// The driver is pure, so it is tested on every system.
func TestBundles(t *testing.T) {
	who := oci.Identity{UID: 1000, GID: 1000, Groups: []uint32{44}, Home: "/home/web"}
	plain := oci.Spec{ID: strings.Repeat("a", 64), Rootfs: "/state/rootfs", Args: []string{"/bin/web", "-f"}, Env: []string{"A=1"}, Hostname: "web", NetNS: "/run/netns/x"}
	jailed := plain
	jailed.Cwd = "/srv"
	jailed.Mounts = []oci.Mount{
		{Type: "bind", Source: "/state/hosts", Target: "/etc/hosts", ReadOnly: true},
		{Type: "tmpfs", Target: "/tmp", Options: []string{"size=1m", "exec"}},
	}
	shared := jailed
	shared.HostNetwork, shared.Address = true, netip.MustParseAddr("10.0.0.7")
	lin := jailed
	lin.OS, lin.ReadOnly, lin.TTY = "linux", true, true
	params := plain
	params.OS = "freebsd"
	params.JailParams = map[string]string{"allow.mlock": "true", "allow.mount.tmpfs": "1", "allow.sysvipc": "false", "sysvshm": "new"}
	params.Mounts = []oci.Mount{
		{Type: "bind", Source: "/data dir", Target: "/data", Options: []string{"rbind", "rprivate", "noexec", "ro"}},
		{Type: "tmpfs", Target: "/run", Options: []string{"rw", "exec", "suid", "nodev", "mode=755", "uid=80", "nr_inodes=10"}},
	}
	o := ocijail{path: "/usr/local/bin/ocijail", root: "/state/runtime"}
	for name, spec := range map[string]oci.Spec{"ocijail-vnet": jailed, "ocijail-shared": shared, "ocijail-linux": lin, "ocijail-params": params} {
		config, err := o.Config(spec, who)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		golden.JSON(t, name, config)
	}
}

func TestJailsHavePrivateIPC(t *testing.T) {
	o := ocijail{ipc: []string{"sysvsem", "sysvshm"}} // the kernel has no message queues
	for _, c := range []struct {
		params map[string]string
		want   [3]string // sysvmsg, sysvsem, sysvshm
	}{
		{nil, [3]string{"", "new", "new"}},
		{map[string]string{"sysvshm": "disable"}, [3]string{"", "new", "disable"}},
		{map[string]string{"allow.sysvipc": "true"}, [3]string{}},
		{map[string]string{"allow.sysvipc": "false"}, [3]string{}},
	} {
		config, err := o.Config(oci.Spec{Args: []string{"postgres"}, JailParams: c.params}, oci.Identity{})
		if err != nil {
			t.Fatal(err)
		}
		of := func(param string) string { return config.Annotations[paramAnnotation+param] }
		if got := [3]string{of("sysvmsg"), of("sysvsem"), of("sysvshm")}; got != c.want {
			t.Errorf("with %v: %q, want %q", c.params, got, c.want)
		}
	}
}

func TestJailsRefuseWhatTheyCannotDo(t *testing.T) {
	for name, change := range map[string]func(*oci.Spec){
		"capabilities": func(s *oci.Spec) { s.CapAdd = []string{"NET_ADMIN"} }, "dropped": func(s *oci.Spec) { s.CapDrop = []string{"ALL"} },
		"privileged": func(s *oci.Spec) { s.Privileged = true }, "no-new-privileges": func(s *oci.Spec) { s.NoNewPrivileges = true },
		"ulimits": func(s *oci.Spec) { s.Ulimits = []oci.Ulimit{{Name: "nofile", Soft: 1, Hard: 2}} }, "sysctls": func(s *oci.Spec) { s.Sysctls = map[string]string{"a": "b"} },
		"seccomp": func(s *oci.Spec) { s.Seccomp = "builtin" },
		"swap":    func(s *oci.Spec) { s.MemorySwap = 1 }, "CPU shares": func(s *oci.Spec) { s.CPUShares = 2 },
		"block I/O": func(s *oci.Spec) { s.BlockIO.Weight = 10 }, "device rules": func(s *oci.Spec) { s.DeviceRules = []string{"c 1:3 r"} },
		"host's processes": func(s *oci.Spec) { s.PID.Host = true }, "masked paths": func(s *oci.Spec) { s.MaskedPaths = []string{} },
		"init": func(s *oci.Spec) { s.Init = true }, "windows": func(s *oci.Spec) { s.OS = "windows" },
		"a share of memory": func(s *oci.Spec) {
			s.Mounts = []oci.Mount{{Type: "tmpfs", Target: "/a", Options: []string{"size=50%"}}}
		},
		"a bind's size":  func(s *oci.Spec) { s.Mounts = []oci.Mount{{Type: "bind", Target: "/a", Options: []string{"size=1m"}}} },
		"unknown option": func(s *oci.Spec) { s.Mounts = []oci.Mount{{Type: "bind", Target: "/a", Options: []string{"relatime"}}} },
	} {
		var s oci.Spec
		change(&s)
		if _, err := (ocijail{}).Config(s, oci.Identity{}); !errdefs.IsNotImplemented(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Annotations can set exactly what labels can.
func TestJailAnnotations(t *testing.T) {
	const mlock = "org.freebsd.jail.allow.mlock"
	for _, key := range []string{"org.freebsd.jail.vnet", "org.freebsd.jail.sysvshm", "org.freebsd.parentJail", mlock} {
		spec := oci.Spec{Annotations: map[string]string{key: "true"}, JailParams: map[string]string{"allow.mlock": "false"}}
		if _, err := (ocijail{}).Config(spec, oci.Identity{}); !errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), key) {
			t.Errorf("%s: %v", key, err)
		}
	}
	for value, want := range map[string]string{"true": "true", "1": "true", "false": ""} {
		if got, err := (ocijail{}).Config(oci.Spec{Annotations: map[string]string{mlock: value}}, oci.Identity{}); err != nil || got.Annotations[mlock] != want {
			t.Errorf("%s=%s: %+v, %v", mlock, value, got, err)
		}
	}
}

func TestVNETMustAgreeWithTheNetwork(t *testing.T) {
	for _, c := range []struct {
		value          string
		host, accepted bool
	}{{"new", false, true}, {"inherit", true, true}, {"new", true, false}, {"inherit", false, false}} {
		for _, spec := range []oci.Spec{
			{HostNetwork: c.host, Annotations: map[string]string{vnetAnnotation: c.value}},
			{HostNetwork: c.host, JailParams: map[string]string{"vnet": c.value}},
		} {
			config, err := (ocijail{}).Config(spec, oci.Identity{})
			if c.accepted != (err == nil) {
				t.Errorf("%+v: %v", c, err)
			}
			if err == nil && c.host == (config.Annotations[vnetAnnotation] == "new") {
				t.Errorf("%+v: annotations %v", c, config.Annotations)
			}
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
		{"vnet", "new", ""}, {"vnet", "disable", "new or inherit"}, {"ip4.addr", "1.2.3.4", "no such"}, {"path", "/", "no such"}, {"", "", "no such"},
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
}

func TestLimitRules(t *testing.T) {
	got := limitRules("abc-2", resources.Limits{MemoryBytes: 64 << 20, NanoCPUs: 1.5e9, Pids: 100})
	want := []string{"jail:abc-2:memoryuse:sigkill=67108864", "jail:abc-2:memoryuse:log=67108864", "jail:abc-2:pcpu:deny=150", "jail:abc-2:maxproc:deny=100"}
	if !slices.Equal(got, want) {
		t.Errorf("rules %q, want %q", got, want)
	}
	if got := limitRules("a", resources.Limits{NanoCPUs: 1}); !slices.Equal(got, []string{"jail:a:pcpu:deny=1"}) {
		t.Errorf("rules for a tiny share of a CPU: %q", got)
	}
	if got := limitRules("a", resources.Limits{}); got != nil {
		t.Errorf("rules without limits: %q", got)
	}
}

// ocijail's own errors are JSON, those of the command are plain text.
func TestOcijailFailures(t *testing.T) {
	for words, want := range map[string]oci.StartError{
		`'nothere' not found in $PATH: No such file or directory`:                                              {ExitCode: 127, Text: `'nothere' not found in $PATH: No such file or directory`},
		`/etc/passwd: Permission denied`:                                                                       {ExitCode: 126, Text: `/etc/passwd: Permission denied`},
		`{"level":"error","msg":"opening state lock: No such file or directory","time":"2026"}` + "\n":         {ExitCode: 128, Text: "opening state lock: No such file or directory"},
		`{"level":"error","msg":"error calling setsid: Operation not permitted","time":"2026-08-09T1"}` + "\n": {ExitCode: 128, Text: "error calling setsid: Operation not permitted"},
	} {
		var got *oci.StartError
		if err := (ocijail{}).Failure([]byte(words)); !errors.As(err, &got) || *got != want {
			t.Errorf("%s: %v", words, err)
		}
	}
}
