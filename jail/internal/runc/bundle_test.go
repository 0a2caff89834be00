// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/jail/internal/oci"
	"satld/test/golden"
)

// The driver is pure, so it is tested on every system.
func TestBundles(t *testing.T) {
	who := oci.Identity{UID: 1000, GID: 1000, Groups: []uint32{44}, Home: "/home/web"}
	plain := oci.Spec{ID: strings.Repeat("a", 64), Rootfs: "/state/rootfs", Args: []string{"/bin/web", "-f"}, Env: []string{"A=1"}, Hostname: "web", NetNS: "/run/netns/x"}
	full := plain
	full.Cwd, full.TTY, full.ReadOnly, full.Domainname = "/srv", true, true, "example.org"
	full.Mounts = []oci.Mount{
		{Type: "bind", Source: "/state/hosts", Target: "/etc/hosts", ReadOnly: true},
		{Type: "tmpfs", Target: "/tmp", Options: []string{"size=1m", "exec"}},
		{Type: "tmpfs", Target: "/dev/shm", Options: []string{"size=2m"}},
	}
	full.MemoryBytes, full.NanoCPUs, full.Pids, full.OOMScoreAdj = 64<<20, 1.5e9, 100, 10
	full.CapAdd, full.CapDrop, full.NoNewPrivileges = []string{"net_admin"}, []string{"CAP_MKNOD"}, true
	full.Ulimits, full.Sysctls = []oci.Ulimit{{Name: "nofile", Soft: 10, Hard: 20}}, map[string]string{"net.core.somaxconn": "1024"}
	host := full
	host.HostNetwork, host.NetNS, host.Sysctls, host.Privileged = true, "", nil, true
	r := runc{path: "/usr/sbin/runc", root: "/state/runtime", host: hostFacts{capBounding: ^uint64(0), noSeccomp: "tested elsewhere"}}
	for name, spec := range map[string]oci.Spec{"runc-plain": plain, "runc-full": full, "runc-privileged": host} {
		config, err := r.Config(spec, who)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		golden.JSON(t, name, config)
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
			config, err := r.Config(oci.Spec{Seccomp: c.asked, Privileged: c.privileged}, oci.Identity{})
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

func TestJailParamsAreRefused(t *testing.T) {
	if _, err := (runc{}).Config(oci.Spec{JailParams: map[string]string{"sysvshm": "new"}}, oci.Identity{}); !errdefs.IsNotImplemented(err) {
		t.Errorf("jail parameters on Linux: %v", err)
	}
}
