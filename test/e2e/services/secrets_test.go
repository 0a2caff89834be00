// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// A task on a worker gets its secrets and configs, which exist there in memory
// only. They survive a restart of the daemon, and an update can replace them.
func TestSecrets(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 3)
	a, b, c := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	s.Join(1, "manager")
	s.Join(2, "worker")
	const largest = 1000<<10 - 1
	const first, second, settings = "b1f5c0-the-first-password", "9a77de-the-second-password", "41c2aa-debug=true"
	b.CreateFromText("secret", "password", first) // this manager forwards it to the leader
	b.CreateFromText("config", "settings", settings)
	b.CreateFromText("config", "script", "#!/bin/sh\necho it runs\n")
	args := []string{"service", "create", "-q", "--no-resolve-image", "--name", "web", "--constraint", "node.role==worker", "--stop-grace-period", "1s", "--update-monitor", "200ms"}
	for i := range 6 { // together they exceed gRPC's default message size
		name := fmt.Sprintf("large%d", i)
		b.CreateFromText("config", name, strings.Repeat("x", largest))
		args = append(args, "--config", name)
	}
	b.Docker(append(args,
		"--secret", "source=password,target=db,uid=7,gid=8,mode=0440", "--secret", "source=password,target=/etc/keys/db",
		"--config", "settings", "--config", "source=script,target=/bin/script,mode=0555", "app:1", "/app")...)
	container := c.Docker("ps", "-q")
	inside := func(script string) string {
		t.Helper()
		return c.Docker("exec", container, "sh", "-c", script)
	}
	for script, want := range map[string]string{
		"cat /run/secrets/db": first, "cat /etc/keys/db": first, "cat /settings": settings, "/bin/script": "it runs",
		"cat /large* | wc -c":                     fmt.Sprint(6 * largest),
		"stat -c '%a %u %g' /run/secrets/db":      "440 7 8",
		"stat -c '%a %u %g' /etc/keys/db":         "444 0 0",
		"stat -c '%a %u %g' /settings":            "444 0 0",
		"echo x 2>/dev/null > /settings; echo $?": harness.BySystem("1", "2"),
	} {
		if got := inside(script); got != want {
			t.Errorf("%s: %q, want %q", script, got, want)
		}
	}
	if harness.OnLinux(t, "reads /proc/mounts") {
		mounts := inside("cat /proc/mounts")
		for _, path := range []string{"/run/secrets/db", "/etc/keys/db", "/settings", "/bin/script"} {
			if !strings.Contains(mounts, "tmpfs "+path+" tmpfs ro,") {
				t.Errorf("%s is not a read-only tmpfs mount:\n%s", path, mounts)
			}
		}
	}

	// No disk shows them.
	for _, text := range []string{first, settings} {
		for i, d := range s.Nodes {
			if found := testutil.FindText(t, d.Dir, text); len(found) > 0 {
				t.Errorf("on the disk of node %d: %v", i, found)
			}
		}
	}
	if len(testutil.FindText(t, c.State, "/etc/keys/db")) == 0 {
		t.Error("the search does not work: the worker knows where its tasks have their secrets")
	}
	if spec := b.Docker("service", "inspect", "web"); !strings.Contains(spec, `"SecretName": "password"`) || !strings.Contains(spec, `"Name": "/etc/keys/db"`) || !strings.Contains(spec, `"ConfigName": "settings"`) {
		t.Errorf("service inspect does not name the secret and the config:\n%s", spec)
	}
	for _, out := range []string{b.Docker("secret", "inspect", "password"), b.Docker("secret", "inspect", "--pretty", "password"), b.Docker("secret", "ls")} {
		if !strings.Contains(out, "password") || strings.Contains(out, "b1f5c0") || strings.Contains(out, "YjFmNWMw") {
			t.Errorf("the output must name the secret and not show its value:\n%s", out)
		}
	}
	c.Refused("This node is not a swarm manager", "secret", "ls")
	a.Refused("secret 'password' is in use by the following service: web", "secret", "rm", "password")
	a.Refused("config 'settings' is in use by the following service: web", "config", "rm", "settings")
	a.Refused("secret not found: missing", "service", "create", "--name", "x", "--secret", "missing", "app:1")

	// The files survive a restart of the daemon.
	c.Kill()
	c.Start()
	if got := inside("cat /run/secrets/db /settings"); got != first+settings {
		t.Errorf("files after the restart of the daemon: %q", got)
	}

	// An update puts another secret into the same file.
	a.CreateFromText("secret", "password2", second)
	a.Docker("service", "update", "-q", "--no-resolve-image", "--secret-rm", "password", "--secret-add", "source=password2,target=db", "web")
	harness.Eventually(t, 20*time.Second, "the old container is replaced", func() bool {
		now := strings.Fields(c.Docker("ps", "-q"))
		if len(now) != 1 || now[0] == container {
			return false
		}
		container = now[0]
		return true
	})
	if got := inside("cat /run/secrets/db; test ! -e /etc/keys"); got != second {
		t.Errorf("the secret after the update is %q, want the second one", got)
	}
	a.Docker("secret", "rm", "password")
	a.Docker("service", "rm", "web")
	a.Docker("secret", "rm", "password2")
	a.Docker("config", "rm", "settings", "script")
	harness.Eventually(t, 20*time.Second, "the container is removed", func() bool { return c.Docker("ps", "-aq") == "" })
	for _, text := range []string{first, second, settings} {
		if found := testutil.FindText(t, c.State, text); len(found) > 0 {
			t.Errorf("on the worker's disk: %v", found)
		}
	}
}
