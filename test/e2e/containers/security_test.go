// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/test/e2e/internal/harness"
)

// mountAttempt mounts a file system in a new user namespace, which the default
// seccomp profile forbids.
const mountAttempt = "unshare -U -r -m sh -c 'mount -t tmpfs none /dev && echo mounted' 2>&1"

// Containers are confined like Docker's, both with `run` and in services (cases clients-4 and
// clients-5).
func TestContainerConfinement(t *testing.T) {
	harness.LinuxOnly(t, "checks seccomp and user namespaces")
	harness.Parallel(t)
	d := harness.Loaded(t)
	run := func(args ...string) string {
		t.Helper()
		return d.Docker(append([]string{"run", "--rm"}, args...)...)
	}
	profile := filepath.Join(t.TempDir(), "profile.json")
	if err := os.WriteFile(profile, []byte(`{
		"defaultAction": "SCMP_ACT_ALLOW",
		"syscalls": [{"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO", "errnoRet": 28}]
	}`), 0o644); err != nil {
		t.Fatal(err)
	}
	try := []string{"app:1", "sh", "-c", mountAttempt + "; mkdir /x 2>&1; true"}
	for _, c := range []struct{ option, want string }{
		{"", "not permitted"}, {"seccomp=builtin", "not permitted"}, {"seccomp=unconfined", "mounted"}, {"seccomp=" + profile, "No space left"},
	} {
		args := try
		if c.option != "" {
			args = append([]string{"--security-opt", c.option}, try...)
		}
		if out := run(args...); !strings.Contains(out, c.want) {
			t.Errorf("run with security option %q: output lacks %q: %s", c.option, c.want, out)
		}
	}
	if options := d.Docker("info", "--format", "{{.SecurityOptions}}"); options != "[name=seccomp,profile=builtin name=cgroupns]" {
		t.Errorf("info shows security options %s", options)
	}

	out := run("--read-only", "app:1", "sh", "-c", "for f in hosts hostname resolv.conf; do echo x >> /etc/$f && echo written; done 2>&1; true")
	if strings.Count(out, "Read-only file system") != 3 || strings.Contains(out, "written") {
		t.Errorf("run --read-only: want three read-only errors and no write: %s", out)
	}
	if out := run("-u", "1000:1000", "--group-add", "45", "app:1", "grep", "^Groups:", "/proc/self/status"); !slices.Equal(strings.Fields(out), []string{"Groups:", "45", "1000"}) {
		t.Errorf("run -u 1000:1000 --group-add 45: got %s, want groups 45 and 1000", out)
	}

	// The profile of a service applies to its containers, exec and probes.
	filtered, free := "! unshare -U -r true", "unshare -U -r true"
	for name, c := range map[string]struct {
		seccomp *swarm.SeccompOpts
		probe   string
	}{
		"filtered": {nil, filtered}, "default": {&swarm.SeccompOpts{Mode: swarm.SeccompModeDefault}, filtered},
		"free": {&swarm.SeccompOpts{Mode: swarm.SeccompModeUnconfined}, free},
	} {
		d.Create(name, harness.Shell(c.probe), func(s *swarm.ServiceSpec) {
			s.TaskTemplate.ContainerSpec.Privileges = &swarm.Privileges{Seccomp: c.seccomp}
			s.TaskTemplate.ContainerSpec.Groups = []string{"45"}
		})
		held := d.AwaitHealth(30*time.Second, name, "healthy")
		if out := d.Docker("exec", held.ID, "sh", "-c", c.probe+" && grep ^Groups: /proc/self/status /proc/1/status"); strings.Count(out, "Groups:\t0 45") != 2 {
			t.Errorf("exec in %s: want the seccomp profile and group 45 applied: %s", name, out)
		}
		if shown := held.HostConfig.SecurityOpt; (len(shown) > 0) != (name == "free") {
			t.Errorf("%s has security options %q", name, shown)
		}
	}
}
