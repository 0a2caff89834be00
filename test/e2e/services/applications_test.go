// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/api/satl"
	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// The health of an application (docs/reference/health/applications.md), which is a stack or a compose
// project, is served on the socket and on the listener for load balancers.
func TestApplications(t *testing.T) {
	harness.Parallel(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().String()
	l.Close()
	shared := harness.Loaded(t, "--apps-addr", addr)
	for name, f := range map[string]func(*testing.T, *harness.Apps){
		"stack":          stackVerdict,
		"project":        projectVerdict,
		"replaced":       replacedVerdict,
		"status file":    fileVerdict,
		"not opted in":   notOptedIn,
		"load balancers": serveOnlyVerdicts,
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			f(t, &harness.Apps{Daemon: shared.ForTest(t), Addr: addr})
		})
	}
}

// answer returns the health of an application. It checks that the socket and
// the listener for load balancers agree, and that the answer reveals nothing
// about the containers.
func answer(d *harness.Apps, name string) satl.App {
	d.T.Helper()
	var on [2]satl.App
	for i, c := range []struct {
		host string
		dial func(context.Context, string, string) (net.Conn, error)
	}{
		{"satl", func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", d.Sock)
		}},
		{d.Addr, nil},
	} {
		client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, DialContext: c.dial}}
		resp, err := client.Get("http://" + c.host + "/satl/v1/apps/" + name + "/health")
		if err != nil {
			d.T.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil {
			d.T.Fatal(err)
		}
		if err := json.Unmarshal(body, &on[i]); err != nil {
			d.T.Fatalf("%s: %v: %s", name, err, body)
		}
		want := http.StatusServiceUnavailable
		if on[i].Healthy {
			want = http.StatusOK
		}
		if resp.StatusCode != want || on[i].Name != name || on[i].Rule == "" {
			d.T.Errorf("health of %s from %s: status %s does not match the answer %s", name, c.host, resp.Status, body)
		}
		for _, never := range []string{"hunter2", "app:1", d.Subnet + ".", "/health", "exit"} {
			if strings.Contains(string(body), never) {
				d.T.Errorf("%s: the answer reveals %q: %s", name, never, body)
			}
		}
	}
	if on[0].Checked.Equal(on[1].Checked) && on[0] != on[1] {
		d.T.Errorf("the socket answers %+v, but the listener for load balancers %+v", on[0], on[1])
	}
	return on[1]
}

// awaitVerdict waits until an application has a verdict for the reason rule.
func awaitVerdict(d *harness.Apps, name string, healthy bool, rule string) satl.App {
	d.T.Helper()
	var a satl.App
	deadline := time.Now().Add(testutil.Stretched(40 * time.Second))
	for {
		if a = answer(d, name); a.Healthy == healthy && a.Rule == rule {
			return a
		}
		if time.Now().After(deadline) {
			d.T.Fatalf("application %s is %+v after 40s, want healthy %v by the rule %q", name, a, healthy, rule)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// stackVerdict checks a stack that is configured by labels in its compose file.
// Containers without a probe and other stacks do not affect its verdict.
func stackVerdict(t *testing.T, d *harness.Apps) {
	port := d.Port(0)
	if a := answer(d, "shop"); a.Healthy {
		t.Errorf("an application that does not exist is healthy: %+v", a)
	}
	awaitVerdict(d, "shop", false, "no containers")
	d.Deploy("other", `
services:
  web:
    image: app:1
    labels: {satl.app.health: "true", satl.health.http: "/status?code=500", satl.health.port: "80", satl.health.action: none}
    healthcheck: {interval: 1s, timeout: 2s, retries: 1}
`)
	example, err := os.ReadFile("../../../testdata/compose/health/compose.yaml")
	if err != nil {
		t.Fatal(err)
	}
	d.Deploy("shop", strings.Replace(string(example), "8080:", fmt.Sprintf("%d:", port), 1))
	ids := d.ContainersBySlot("shop_web", 2)
	d.AwaitResponders("both tasks serve", port, ids[1], ids[2])
	awaitVerdict(d, "shop", true, "every container with a probe is healthy")
	awaitVerdict(d, "other", false, "a container with a probe is unhealthy")
	d.MakeUnhealthy(ids[2])
	awaitVerdict(d, "shop", false, "a container with a probe is unhealthy")
	if out, _ := d.Satl("apps"); !strings.Contains(out, "shop") || !strings.Contains(out, "a container with a probe is unhealthy") {
		t.Errorf("satl apps does not show why shop is unhealthy:\n%s", out)
	}
	d.AwaitResponders("only the healthy task serves", port, ids[1])
	d.MakeHealthy(ids[2])
	awaitVerdict(d, "shop", true, "every container with a probe is healthy")
	out, code := d.Satl("health", "explain", "shop_web")
	if code != 0 || !strings.Contains(out, "GET /health on port 80, 200-399 passes") || !strings.Contains(out, "after 2 failures in a row: out of traffic until it passes; after 600: replaced") {
		t.Errorf("satl health explain: exit %d, want 0, the probe and both thresholds\n%s", code, out)
	}
	// Deploying the stack with another probe replaces its tasks.
	d.Deploy("shop", fmt.Sprintf(`
services:
  web:
    image: app:1
    ports: ["%d:80"]
    labels: {satl.app.health: "true", satl.health.http: "/hang"}
    healthcheck: {interval: 1s, timeout: 2s, retries: 100, start_period: 60s}
    deploy: {update_config: {order: stop-first}}
`, port))
	awaitVerdict(d, "shop", false, "a container with a probe is starting")
	d.Docker("stack", "rm", "shop")
	awaitVerdict(d, "shop", false, "no containers")
}

// projectVerdict checks containers with the label of a compose project: one
// from `docker run` without a probe, and one of a service.
func projectVerdict(t *testing.T, d *harness.Apps) {
	labels := []string{"com.docker.compose.project=plain", "satl.app.health=true"}
	d.Docker("run", "-d", "--name", "bare", "--label", labels[0], "--label", labels[1], "app:1")
	awaitVerdict(d, "plain", false, "no container has a probe")
	d.Docker("service", "create", "-d", "-q", "--no-resolve-image", "--name", "checked", "--restart-condition", "none", "--container-label", labels[0], "--container-label", labels[1],
		"--health-cmd", "test ! -e /tmp/bad", "--health-interval", "1s", "--health-retries", "1", "app:1")
	id := d.ContainersBySlot("checked", 1)[1]
	awaitVerdict(d, "plain", true, "every container with a probe is healthy")
	// A container that does not run makes the application unhealthy, whatever
	// its last result.
	c, _ := d.FindContainer(id)
	harness.Signal(t, c.State.Pid, syscall.SIGKILL)
	awaitVerdict(d, "plain", false, "a container with a probe is not running")
	d.Docker("service", "rm", "checked")
	awaitVerdict(d, "plain", false, "no container has a probe")
	d.Docker("rm", "-f", "bare")
	awaitVerdict(d, "plain", false, "no containers")
}

// replacedVerdict checks that an application is unhealthy from the moment that
// one of its tasks is stopped for its health until the new task passes.
func replacedVerdict(t *testing.T, d *harness.Apps) {
	d.Deploy("pair", `
services:
  db:
    image: app:1
    labels: {satl.app.health: "true", satl.health.tcp: "80"}
    healthcheck: {interval: 1s}
  web:
    image: app:1
    command: ["sh", "-c", "trap '' TERM; while :; do sleep 1; done"]
    stop_grace_period: 6s
    healthcheck: {test: ["CMD-SHELL", "test ! -e /tmp/bad"], interval: 1s, retries: 1}
    deploy: {restart_policy: {delay: 5s}}
`)
	awaitVerdict(d, "pair", true, "every container with a probe is healthy")
	first := d.ContainersBySlot("pair_web", 1)[1]
	d.MakeUnhealthy(first)
	awaitVerdict(d, "pair", false, "a container with a probe is unhealthy")
	replaced := func() bool {
		return slices.ContainsFunc(d.Running("pair_web"), func(x harness.Task) bool { return x.Status.ContainerStatus.ContainerID != first })
	}
	for deadline := time.Now().Add(testutil.Stretched(60 * time.Second)); ; time.Sleep(100 * time.Millisecond) {
		a, there := answer(d, "pair"), replaced()
		if a.Healthy && !there {
			t.Fatalf("the application is healthy before the new task runs: %+v", a)
		}
		if there {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("the unhealthy task is not replaced after 60s")
		}
	}
	awaitVerdict(d, "pair", true, "every container with a probe is healthy")
	d.Docker("stack", "rm", "pair")
}

// fileVerdict checks an application that reports its health in a status file.
func fileVerdict(t *testing.T, d *harness.Apps) {
	ctl := harness.ControlDir(t)
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(ctl, "new"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(filepath.Join(ctl, "new"), filepath.Join(ctl, "state")); err != nil {
			t.Fatal(err)
		}
	}
	d.Deploy("batch", fmt.Sprintf(`
services:
  job:
    image: app:1
    labels: {satl.app.health.file: /ctl/state}
    volumes: ["%s:/ctl"]
`, ctl))
	awaitVerdict(d, "batch", false, "status file: it does not exist")
	now := time.Now().Unix()
	write(fmt.Sprintf("healthy\n%d\n", now+3))
	awaitVerdict(d, "batch", true, "the status file says healthy")
	write(fmt.Sprintf("unhealthy\n%d\n", now))
	awaitVerdict(d, "batch", false, "status file: line 1 says unhealthy")
	write("hunter2\nhunter2\n")
	awaitVerdict(d, "batch", false, "status file: line 1 is neither healthy nor unhealthy")
	write(fmt.Sprintf("healthy\n%d\n", now-100))
	awaitVerdict(d, "batch", false, "status file: line 2 is older than 60 s")
	d.Docker("stack", "rm", "batch")
}

// notOptedIn checks that an application without satl.app.health is healthy,
// whatever its containers do.
func notOptedIn(t *testing.T, d *harness.Apps) {
	d.Deploy("free", `
services:
  web:
    image: app:1
    healthcheck: {test: ["CMD", "false"], interval: 1s, retries: 1}
`)
	d.AwaitTask(40*time.Second, "free_web", "failed", harness.Failed)
	if a := awaitVerdict(d, "free", true, "the application did not opt in to be gated by its health"); a.Gated {
		t.Errorf("application is %+v, want it not gated", a)
	}
	d.Docker("stack", "rm", "free")
}

// serveOnlyVerdicts checks that the listener for load balancers serves nothing
// else and accepts no changes.
func serveOnlyVerdicts(t *testing.T, d *harness.Apps) {
	for _, c := range []struct{ method, path string }{
		{"GET", "/"}, {"GET", "/info"}, {"GET", "/v1.47/info"}, {"GET", "/containers/json"}, {"GET", "/satl/v1/apps"}, {"GET", "/satl/v1/apps/x"},
		{"POST", "/satl/v1/apps/x/health"}, {"DELETE", "/satl/v1/apps/x/health"}, {"POST", "/satl/v1/tasks/x/unready"}, {"GET", "/satl/v1/services/x/versions"},
	} {
		req, err := http.NewRequest(c.method, "http://"+d.Addr+c.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusNotFound && resp.StatusCode != http.StatusMethodNotAllowed {
			t.Errorf("%s %s: status %s, want 404 or 405", c.method, c.path, resp.Status)
		}
	}
}
