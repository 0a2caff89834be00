// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"net"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

const lockedError = `Swarm is encrypted and needs to be unlocked before it can be used. Please use "docker swarm unlock" to unlock it.`

var unlockKey = regexp.MustCompile(`SWMKEY-1-[A-Za-z0-9+/]{43}`)

// unlock runs `docker swarm unlock` and returns its error.
func unlock(d *harness.Daemon, key string) string {
	d.T.Helper()
	_, stderr, err := d.Client("docker", []byte(key+"\n"), "swarm", "unlock")
	if err == nil {
		return ""
	}
	return stderr
}

func swarmState(d *harness.Daemon) string {
	d.T.Helper()
	return d.Docker("info", "--format", "{{.Swarm.LocalNodeState}}")
}

// A manager with autolock needs its key after each restart. Until then its containers run, are probed
// and get traffic. Its disk never shows a secret.
func TestAutolock(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	key := unlockKey.FindString(d.Docker("swarm", "init", "--autolock"))
	if key == "" || key != d.Docker("swarm", "unlock-key", "-q") {
		t.Fatalf("`swarm init --autolock` shows the key %q", key)
	}
	if out := d.Docker("info"); !strings.Contains(out, "Autolock Managers: true") {
		t.Errorf("docker info does not show autolock:\n%s", out)
	}
	const secret = "e71b09-a-secret-on-a-locked-manager"
	d.CreateFromText("secret", "password", secret)
	addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(d.Port(0)))
	d.CreateChecked("web", "--secret", "password", "-p", strconv.Itoa(d.Port(0))+":80")
	harness.Eventually(t, 30*time.Second, "the service answers", func() bool { return answers(addr) })
	here := d.OnlyContainer("web")

	d.Kill()
	d.Start()
	if state := swarmState(d); state != "locked" {
		t.Fatalf("after a restart the swarm is %s", state)
	}
	for _, args := range [][]string{{"service", "ls"}, {"node", "ls"}, {"secret", "ls"}, {"swarm", "unlock-key"}, {"stack", "ls"}} {
		d.Refused(lockedError, args...)
	}
	d.Refused("Please unlock it first", "swarm", "leave")
	awaitNextProbe(d, here)
	harness.Eventually(t, 10*time.Second, "the service answers while the manager is locked", func() bool { return answers(addr) })
	if err := unlock(d, "SWMKEY-1-"+strings.Repeat("A", 43)); !strings.Contains(err, "invalid key provided") {
		t.Errorf("unlock with another key: %q", err)
	}
	if err := unlock(d, key); err != "" {
		t.Fatal(err)
	}
	harness.Eventually(t, 30*time.Second, "the service is listed", func() bool {
		out, _, err := d.Try("service", "ls", "--format", "{{.Name}} {{.Replicas}}")
		return err == nil && strings.TrimSpace(out) == "web 1/1"
	})
	awaitNextProbe(d, here)
	if err := unlock(d, key); !strings.Contains(err, "swarm is not locked") {
		t.Errorf("unlock twice: %q", err)
	}

	next := unlockKey.FindString(d.Docker("swarm", "unlock-key", "--rotate"))
	if next == "" || next == key {
		t.Fatalf("`unlock-key --rotate` shows the key %q", next)
	}
	d.Kill()
	d.Start()
	if err := unlock(d, key); !strings.Contains(err, "invalid key provided") {
		t.Errorf("unlock with the old key: %q", err)
	}
	if out, stderr, err := d.Client(filepath.Join(harness.Bin, "satl"), nil, "swarm", "unlock", "--key", next); err != nil {
		t.Fatalf("satl swarm unlock: %v %s%s", err, out, stderr)
	}
	harness.Eventually(t, 30*time.Second, "autolock is turned off", func() bool {
		_, _, err := d.Try("swarm", "update", "--autolock=false")
		return err == nil
	})
	d.Refused("no unlock key is set", "swarm", "unlock-key")
	d.Kill()
	d.Start()
	if state := swarmState(d); state != "active" {
		t.Errorf("without autolock the swarm is %s after a restart", state)
	}
	awaitNextProbe(d, here)
	if found := testutil.FindText(t, d.Dir, secret); len(found) > 0 {
		t.Errorf("the secret is on the disk: %v", found)
	}
}

// answers reports whether something answers HTTP requests at an address.
func answers(addr string) bool {
	c, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return false
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(2 * time.Second))
	if _, err := c.Write([]byte("GET / HTTP/1.0\r\n\r\n")); err != nil {
		return false
	}
	b := make([]byte, 5)
	n, _ := c.Read(b)
	return string(b[:n]) == "HTTP/"
}

// One of three managers restarts locked. The cluster works without it, and with it again after the
// unlock. Autolock that was turned on at one manager protects all.
func TestLockedManager(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 3)
	a, c := s.Nodes[0], s.Nodes[2]
	s.Join(1, "manager")
	s.Join(2, "manager")
	key := unlockKey.FindString(a.Docker("swarm", "update", "--autolock=true"))
	if other := c.Docker("swarm", "unlock-key", "-q"); key == "" || other != key {
		t.Fatalf("the managers show the keys %q and %q", key, other)
	}
	id := harness.Node(t, c)
	c.Kill()
	c.Start()
	if state := swarmState(c); state != "locked" {
		t.Fatalf("the restarted manager is %s", state)
	}
	harness.Eventually(t, 60*time.Second, "the others work without it", func() bool {
		_, _, err := a.Try("service", "create", "-d", "--name", "web", "--constraint", "node.id=="+id, "app:1", "/app")
		return err == nil
	})
	if err := unlock(c, key); err != "" {
		t.Fatal(err)
	}
	harness.Eventually(t, 60*time.Second, "the service runs on the unlocked manager", func() bool { return a.Placement("web")[id] == 1 })
	harness.Eventually(t, 30*time.Second, "the unlocked manager answers", func() bool {
		out, _, err := c.Try("service", "ls", "--format", "{{.Name}}")
		return err == nil && strings.TrimSpace(out) == "web"
	})
}
