// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"satld/test/fakefreebsd"
	"satld/test/fakefreebsd/world"
	"satld/test/testutil"
)

var satlDir = sync.OnceValues(func() (string, error) { return testutil.Build("satld/cmd/satl") })

// satlCommand is a run of satl.
type satlCommand struct {
	output string // the name of the file
	ended  chan struct{}
	err    error
}

func (r *testHost) startSatl(args ...string) *satlCommand {
	r.t.Helper()
	out, err := os.Create(filepath.Join(r.t.TempDir(), "output"))
	if err != nil {
		r.t.Fatal(err)
	}
	program := filepath.Join(must(r.t, satlDir), "satl")
	ctx, cancel := context.WithTimeout(r.t.Context(), 3*time.Minute)
	cmd := exec.CommandContext(ctx, program, append([]string{"-H", "unix://" + r.sock}, args...)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "DOCKER_CONFIG="+filepath.Join(r.dir, "docker-config")), out, out
	c := &satlCommand{output: out.Name(), ended: make(chan struct{})}
	go func() {
		defer close(c.ended)
		defer out.Close()
		defer cancel()
		c.err = cmd.Run()
	}()
	return c
}

func (c *satlCommand) text() string {
	text, err := os.ReadFile(c.output)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// expect waits for the end of the command, and checks its outcome and a part of its output.
func (c *satlCommand) expect(t *testing.T, succeeds bool, part string) {
	t.Helper()
	<-c.ended
	if (c.err == nil) != succeeds || !strings.Contains(c.text(), part) {
		t.Fatalf("error %v, want success %t and %q in:\n%s", c.err, succeeds, part, c.text())
	}
}

// startListeningHost starts a host whose jails seem to listen on their published ports. Commands wait for that.
func startListeningHost(t *testing.T) *testHost {
	t.Helper()
	must(t, satlDir) // before any time limit runs
	r := startHost(t)
	r.Knobs(func(k *world.Knobs) { k.Listens = []uint16{80, 81, 40000} })
	return r
}

// createQuickly begins to create a service that is watched only briefly.
func (r *testHost) createQuickly(name string, args ...string) *satlCommand {
	r.t.Helper()
	create := strings.Fields("service create --no-resolve-image --update-monitor 100ms --update-order start-first --stop-grace-period 1s --name " + name)
	return r.startSatl(append(create, args...)...)
}

func TestRangeOfPorts(t *testing.T) {
	t.Parallel()
	r := startListeningHost(t)
	r.createQuickly("rtp", "--publish", "20000-20999:40000-40999/udp", "app:1", "/app", "-udp", ":40000").expect(t, true, "converged")
	addr := r.addrOf(r.running("rtp")[0])
	for port, target := range map[int]int{20000: 40000, 20500: 40500, 20999: 40999} {
		if got := r.Packet("udp", clientSocket(0), fmt.Sprint(hostAddr, ":", port)).Backend.String(); got != fmt.Sprint(addr, ":", target) {
			t.Errorf("port %d leads to %s", port, got)
		}
	}
	if state := r.pfState(); strings.Count(state, "-> <satl_p") != 1 {
		t.Errorf("want one redirect:\n%.2000s", state)
	}
}

func TestUpdateWaitsForItsRules(t *testing.T) {
	t.Parallel()
	r := startListeningHost(t)
	r.createQuickly("web", "--publish", "8080:80", "app:1", "/app").expect(t, true, "converged")
	old := r.running("web")[0]

	r.Fail("pfctl -a", 0)
	update := r.startSatl("service", "update", "--no-resolve-image", "--force", "web")
	r.eventually("the update says what it waits for", func() bool { return strings.Contains(update.text(), "has failed to write its packet filter") })
	r.Clear()
	update.expect(t, true, "converged")
	if pool := r.pool("satl_p8080_tcp_80"); len(pool) != 1 || pool[0] == r.addrOf(old) {
		t.Errorf("the pool has %v after the update, and the old task had %s", pool, r.addrOf(old))
	}
}

func TestBlockedPortFailsCommands(t *testing.T) {
	t.Parallel()
	r := startListeningHost(t)
	file := filepath.Join(t.TempDir(), "compose.yaml")
	const services = `
services:
  web: {image: "app:1", command: /app, ports: ["8080:80"], deploy: {update_config: {monitor: 100ms}}}
`
	if err := os.WriteFile(file, []byte(services), 0o600); err != nil {
		t.Fatal(err)
	}
	up := []string{"compose", "-p", "shop", "-f", file, "up"}
	const cause = "pf drops connections to 8080/tcp"
	r.MainRuleset(fakefreebsd.MainRuleset + "block drop out quick proto tcp from any to any port 79:80\n")
	r.startSatl(up...).expect(t, false, cause)
	r.startSatl("service", "scale", "shop_web=2").expect(t, false, cause)
	if out, err := r.tryDocker("service", "scale", "shop_web=1"); err == nil || !strings.Contains(out, cause) {
		t.Errorf("the docker CLI: %v\n%s", err, out)
	}
	r.createQuickly("other", "--publish", "8081:81", "app:1", "/app", "-addr", ":81").expect(t, true, "converged")

	r.MainRuleset(fakefreebsd.MainRuleset)
	r.startSatl(up...).expect(t, true, "serving")
}
