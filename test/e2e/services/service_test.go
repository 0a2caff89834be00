// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// A service passes its probe, is published, and survives the failure of a task:
// the unhealthy task is withdrawn, fails and is replaced.
func TestServiceLifecycle(t *testing.T) {
	testutil.Core(t)
	harness.Parallel(t)
	d := harness.Loaded(t)
	port := d.Port(0)
	url := fmt.Sprintf("http://127.0.0.1:%d/", port)
	start := time.Now()
	id := d.Docker("service", "create", "--quiet", "--name", "web", "--replicas", "2", "-p", fmt.Sprintf("%d:80", port),
		"--health-cmd", "/app -probe http://127.0.0.1/health", "--health-interval", "1s", "--health-timeout", "10s", "--health-retries", "2",
		"--stop-grace-period", "2s", "--update-monitor", "1s", "app:1", "/app", "-delay", "1s")
	t.Logf("the service converged after %v", time.Since(start))
	if len(id) != 25 {
		t.Errorf("service create printed %q on stdout, want only the ID", id)
	}
	seen := map[string]int{}
	for range 20 {
		body, err := harness.Fetch(url)
		if err != nil {
			t.Fatalf("the published port does not answer: %v", err)
		}
		seen[body]++
	}
	if len(seen) != 2 || seen[keys(seen)[0]] != 10 {
		t.Errorf("20 connections were distributed as %v, want 10 to each task", seen)
	}
	if h := harness.Path(d.Inspect("", "web.1"), "State", "Health", "Status"); h != "healthy" {
		t.Errorf("health of web.1 is %v, want healthy", h)
	}
	if out := d.Docker("ps"); strings.Count(out, "(healthy)") != 2 {
		t.Errorf("docker ps does not show two healthy containers:\n%s", out)
	}
	victim := d.Running("web")[0]
	container := victim.Status.ContainerStatus.ContainerID
	d.Docker("exec", container, "touch", "/tmp/bad")
	broken := time.Now()
	host := container[:12]
	harness.Eventually(t, 4*time.Second, "the unhealthy task is withdrawn", func() bool {
		for range 4 {
			if body, err := harness.Fetch(url); err == nil && body == host {
				return false
			}
		}
		return true
	})
	t.Logf("out of the pool %v after it turned unhealthy", time.Since(broken))
	var failed harness.Task
	harness.Eventually(t, 8*time.Second, "the unhealthy task has failed", func() bool {
		for _, x := range d.Tasks("web") {
			if x.ID == victim.ID && x.Status.State == "failed" {
				failed = x
				return true
			}
		}
		return false
	})
	t.Logf("failed %v after it turned unhealthy: %s", time.Since(broken), failed.Status.Err)
	for _, want := range []string{"unhealthy", "2/2", "exit code 1", "503"} {
		if !strings.Contains(failed.Status.Err, want) {
			t.Errorf("Status.Err %q does not contain %q", failed.Status.Err, want)
		}
	}
	harness.Eventually(t, 20*time.Second, "the failed task is replaced", func() bool { return len(d.Running("web")) == 2 })
	t.Logf("replaced %v after it turned unhealthy", time.Since(broken))
	if out := d.Docker("service", "ps", "--no-trunc", "web"); !strings.Contains(out, "unhealthy") {
		t.Errorf("service ps does not contain the reason of the failure:\n%s", out)
	}
	d.Docker("service", "rm", "web")
	harness.Eventually(t, 10*time.Second, "the containers are removed", func() bool { return d.Docker("ps", "-aq") == "" })
	if body, err := harness.Fetch(url); err == nil {
		t.Errorf("the published port of a removed service still answers: %q", body)
	}
}

func keys(m map[string]int) []string {
	var out []string
	for k := range m {
		out = append(out, k)
	}
	return out
}

// Services and tasks keep running undisturbed when the daemon is killed or
// stopped. No log line and no exit code is lost.
func TestTasksSurviveTheDaemon(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	port := d.Port(0)
	url := fmt.Sprintf("http://127.0.0.1:%d/", port)
	d.Docker("service", "create", "-q", "--name", "web", "-p", fmt.Sprintf("%d:80", port), "--health-cmd", "/app -probe http://127.0.0.1/health", "--health-interval", "1s", "--health-timeout", "10s", "app:1")
	d.Docker("service", "create", "-q", "--name", "count", "--restart-condition", "none", "app:1", "sh", "-c", "i=0; while [ $i -lt 60 ]; do echo line $i; i=$((i+1)); sleep 0.1; done; exit 7")
	web := d.Running("web")[0]
	for _, stop := range []func(){d.Kill, d.Term, d.Kill} {
		stop()
		if _, err := harness.Fetch(url); err != nil {
			t.Errorf("published port fails while the daemon is down: %v", err)
		}
		d.Start()
		harness.Eventually(t, 10*time.Second, "the task is reported as running", func() bool { return len(d.Running("web")) == 1 })
		now := d.Running("web")[0]
		if now.ID != web.ID || now.Status.ContainerStatus.PID != web.Status.ContainerStatus.PID {
			t.Fatalf("running task is %+v, want the same as before, %+v", now, web)
		}
		if pid := harness.Path(d.Inspect("", "web"), "State", "Pid"); pid != float64(web.Status.ContainerStatus.PID) {
			t.Errorf("PID is %v, want %d", pid, web.Status.ContainerStatus.PID)
		}
		if _, err := harness.Fetch(url); err != nil {
			t.Errorf("published port fails after the restart: %v", err)
		}
	}
	harness.Eventually(t, 15*time.Second, "the container is healthy again", func() bool {
		return harness.Path(d.Inspect("", "web"), "State", "Health", "Status") == "healthy"
	})
	harness.Eventually(t, 15*time.Second, "the task of count has failed", func() bool { return len(d.Tasks("count")) == 1 && d.Tasks("count")[0].Status.State == "failed" })
	if x := d.Tasks("count")[0]; x.Status.ContainerStatus.ExitCode != 7 {
		t.Errorf("exit code %d, want 7", x.Status.ContainerStatus.ExitCode)
	}
	lines := strings.Split(d.Docker("service", "logs", "--raw", "count"), "\n")
	if len(lines) != 60 || lines[0] != "line 0" || lines[59] != "line 59" {
		t.Errorf("got %d log lines from %q to %q, want all 60", len(lines), lines[0], lines[len(lines)-1])
	}
}

// A published service gets tighter probe defaults, which are stored in its
// spec.
func TestPublishedDefaults(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	port := d.Port(0)
	stored := func() map[string]any {
		h, _ := harness.Path(d.Inspect("service", "web"), "Spec", "TaskTemplate", "ContainerSpec", "Healthcheck").(map[string]any)
		return h
	}
	d.Docker("service", "create", "-d", "-q", "--name", "web", "-p", fmt.Sprintf("%d:80", port), "--health-cmd", "true", "app:1")
	if h := stored(); h["Interval"] != 5e9 || h["Timeout"] != 3e9 || h["Retries"] != 2.0 || h["StartPeriod"] != nil {
		t.Errorf("stored healthcheck is %v, want interval 5s, timeout 3s and 2 retries", h)
	}
	want := fmt.Sprintf("tighter health probe defaults applied to a published service name=web published=%d->80/tcp applied=interval=5s timeout=3s retries=2", port)
	if log, err := os.ReadFile(d.Log.Name()); err != nil || !strings.Contains(string(log), want) {
		t.Errorf("the log does not contain %q (%v)", want, err)
	}
	d.Docker("service", "update", "-d", "-q", "--publish-rm", "80", "web")
	if h := stored(); h["Interval"] != 5e9 || h["Retries"] != 2.0 {
		t.Errorf("healthcheck after the port was removed is %v, want it unchanged", h)
	}
	d.Docker("service", "create", "-d", "-q", "--name", "slow", "-p", fmt.Sprintf("%d:80", d.Port(1)), "--health-cmd", "true", "--health-interval", "10s", "app:1")
	h := harness.Path(d.Inspect("service", "slow"), "Spec", "TaskTemplate", "ContainerSpec", "Healthcheck").(map[string]any)
	if h["Interval"] != 10e9 || h["Timeout"] != 10e9 || h["Retries"] != 2.0 {
		t.Errorf("healthcheck with an explicit interval is stored as %v", h)
	}
	_, stderr, err := d.Try("service", "create", "-d", "--name", "bare", "-p", fmt.Sprintf("%d:80", d.Port(2)), "app:1")
	warning := fmt.Sprintf("service bare publishes %d->80/tcp and has no healthcheck: its tasks are published as soon as", d.Port(2))
	if err != nil || !strings.Contains(stderr, warning) {
		t.Errorf("want warning %q, got %q (%v)", warning, stderr, err)
	}
}

// The docker CLI and satl work against the same daemon.
func TestClientCommands(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("service", "create", "-q", "--name", "web", "--label", "tier=front", "--health-cmd", "true", "--health-interval", "1s", "app:1")
	for _, c := range []struct {
		want string
		args []string
	}{
		{"web", []string{"service", "ls"}},
		{"1/1", []string{"service", "ls", "--filter", "name=web"}},
		{"Running", []string{"service", "ps", "web"}},
		{"Service Mode", []string{"service", "inspect", "--pretty", "web"}},
		{"Leader", []string{"node", "ls"}},
		{"Ready", []string{"node", "inspect", "--pretty", "self"}},
		{"app", []string{"images"}},
		{"healthy", []string{"ps", "--filter", "health=healthy"}},
		{"hello", []string{"exec", "web.1", "echo", "hello"}},
		{"active", []string{"info"}},
		{"Server", []string{"version"}},
		{"bridge", []string{"network", "ls"}},
		{"Images", []string{"system", "df"}},
		{"app", []string{"ps"}},
	} {
		if out := d.Docker(c.args...); !strings.Contains(out, c.want) {
			t.Errorf("docker %s: output lacks %q:\n%s", strings.Join(c.args, " "), c.want, out)
		}
		if out, stderr, err := d.Client(filepath.Join(harness.Bin, "satl"), nil, c.args...); err != nil || !strings.Contains(out, c.want) {
			t.Errorf("satl %s: %v, want %q in\n%s%s", strings.Join(c.args, " "), err, c.want, out, stderr)
		}
	}
	d.Docker("service", "scale", "web=3")
	if n := len(d.Running("web")); n != 3 {
		t.Errorf("%d tasks run, want 3", n)
	}
	d.Docker("service", "update", "-q", "--image", "app:2", "--update-delay", "0s", "--update-monitor", "1s", "web")
	for _, x := range d.Running("web") {
		if v := d.Docker("exec", x.Status.ContainerStatus.ContainerID, "sh", "-c", "echo $V"); v != "2" {
			t.Errorf("task %s runs version %q, want 2", x.ID, v)
		}
	}
	out := d.Docker("run", "--rm", "app:1", "echo", "from run")
	if out != "from run" {
		t.Errorf("run printed %q, want \"from run\"", out)
	}
	if out, _, err := d.Client(filepath.Join(harness.Bin, "satl"), []byte("typed"), "run", "--rm", "-i", "app:1", "cat"); err != nil || out != "typed" {
		t.Errorf("satl run -i printed %q, want its input: %v", out, err)
	}
	_, _, err := d.Try("run", "--rm", "app:1", "sh", "-c", "exit 3")
	if exit, ok := err.(*exec.ExitError); !ok || exit.ExitCode() != 3 {
		t.Errorf("run of a command that exits with 3: got %v, want exit status 3", err)
	}
	compose := filepath.Join(d.Dir, "stack.yml")
	text := "services:\n  front:\n    image: app:1\n    healthcheck: {test: [\"CMD\", \"true\"], interval: 1s}\n  back:\n    image: app:1\n    deploy: {replicas: 2}\n"
	if err := os.WriteFile(compose, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	d.Docker("stack", "deploy", "--detach=false", "-c", compose, "shop")
	if out := d.Docker("stack", "services", "shop"); !strings.Contains(out, "shop_front") || !strings.Contains(out, "2/2") {
		t.Errorf("stack services does not show both services running:\n%s", out)
	}
	if out := d.Docker("stack", "ps", "shop"); strings.Count(out, "Running") < 3 {
		t.Errorf("stack ps does not show three running tasks:\n%s", out)
	}
	if out := d.Docker("stack", "ls"); !strings.Contains(out, "shop") {
		t.Errorf("stack ls does not show the stack:\n%s", out)
	}
	front := d.Running("shop_front")[0].Status.ContainerStatus.ContainerID
	if out := d.Docker("exec", front, "nslookup", "back"); strings.Count(out, "Address") < 2 {
		t.Errorf("a stack's service does not resolve by its compose name:\n%s", out)
	}
	d.Docker("stack", "rm", "shop")
	harness.Eventually(t, 20*time.Second, "the stack's network is removed", func() bool { return !strings.Contains(d.Docker("network", "ls"), "shop") })
	_, logs, _ := d.Try("service", "logs", "web") // the server logs on its stderr
	if !strings.Contains(logs, "listening on") || !strings.Contains(logs, "web.1.") {
		t.Errorf("service logs lacks the server's line or the task's name:\n%s", logs)
	}
}

// DNS resolves a service name to serving tasks only.
func TestDNSFollowsHealth(t *testing.T) {
	testutil.Core(t)
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("service", "create", "-q", "--name", "client", "app:1", "sleep", "1000")
	d.Docker("service", "create", "-q", "--name", "web", "--replicas", "3", "--restart-condition", "none", "--health-cmd", "test ! -e /tmp/bad", "--health-interval", "1s", "--health-retries", "1", "--health-timeout", "10s", "app:1")
	client := d.Running("client")[0].Status.ContainerStatus.ContainerID
	lookup := func(name string) []string {
		out, _, _ := d.Try("exec", client, "nslookup", "-type=a", name)
		var addrs []string
		for line := range strings.Lines(out) {
			if a, ok := strings.CutPrefix(strings.TrimSpace(line), "Address: "); ok && !strings.Contains(a, ":53") {
				addrs = append(addrs, a)
			}
		}
		return addrs
	}
	if got := lookup("web"); len(got) != 3 {
		t.Fatalf("web resolves to %v, want 3 addresses", got)
	}
	victim := d.Running("web")[0].Status.ContainerStatus.ContainerID
	addr := lookup("web.1")
	d.Docker("exec", victim, "touch", "/tmp/bad")
	harness.Eventually(t, 5*time.Second, "the unhealthy task is out of DNS", func() bool { return len(lookup("web")) == 2 })
	_ = addr
	if out, _, _ := d.Try("exec", client, "nslookup", "nosuchname"); !strings.Contains(out, "NXDOMAIN") && !strings.Contains(out, "can't find") && !strings.Contains(out, "SERVFAIL") {
		t.Errorf("lookup of an unknown name did not fail:\n%s", out)
	}
}

// Invalid requests are refused with Docker's form of error and leave nothing
// behind.
func TestBadInput(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Refused("name", "service", "create", "-d", "--name", "bad name", "app:1")
	d.Refused("Retries", "service", "create", "-d", "--name", "x", "--health-cmd", "true", "--health-retries", "-1", "app:1")
	d.Refused("nosuch", "run", "--rm", "nosuch.invalid/image:1")
	d.Refused("does not have the address", "run", "--rm", "-p", fmt.Sprintf("198.51.100.1:%d:80", d.Port(1)), "app:1")
	d.Docker("service", "create", "-q", "--name", "web", "-p", strconv.Itoa(d.Port(0))+":80", "app:1")
	d.Refused("already in use", "service", "create", "-d", "--name", "web2", "-p", strconv.Itoa(d.Port(0))+":80", "app:1")
	d.Refused("name conflicts", "service", "create", "-d", "--name", "web", "app:1")
	if out := d.Docker("service", "ls", "-q"); strings.Count(out, "\n") != 0 {
		t.Errorf("a refused service was created:\n%s", out)
	}
	second := exec.Command(filepath.Join(harness.Bin, "satld"), "--socket", d.Sock+"2", "--state-dir", d.State, "--listen-addr", "127.0.0.1:0", "--network-name", d.Network+"x", "--network-pool", "10.129.0.0/17", "--overlay-pool", "10.129.128.0/17")
	out, err := second.CombinedOutput()
	if exit, ok := err.(*exec.ExitError); !ok || exit.ExitCode() != 1 || strings.Count(strings.TrimSpace(string(out)), "\n") != 0 {
		t.Errorf("second daemon with the same state directory: got %v, want exit status 1 and one line\n%s", err, out)
	}
	id := d.Docker("run", "-d", "app:1", "true")
	d.Docker("wait", id)
	d.Refused("is not running", "exec", id, "true")
	d.Docker("rm", id)
}

// Several daemons on one host do not interfere.
func TestTwoDaemonsSideBySide(t *testing.T) {
	harness.Parallel(t)
	a, b := harness.Loaded(t), harness.Loaded(t)
	for _, d := range []*harness.Daemon{a, b} {
		d.Docker("service", "create", "-q", "--name", "web", "-p", strconv.Itoa(d.Port(0))+":80", "--health-cmd", "true", "--health-interval", "1s", "--health-timeout", "10s", "app:1")
	}
	for _, d := range []*harness.Daemon{a, b} {
		if _, err := harness.Fetch(fmt.Sprintf("http://127.0.0.1:%d/", d.Port(0))); err != nil {
			t.Error(err)
		}
		var list []any
		data, err := d.Get("/tasks")
		if err != nil || json.Unmarshal(data, &list) != nil || len(list) != 1 {
			t.Errorf("got %d tasks, want 1 (%v)", len(list), err)
		}
	}
	if _, err := harness.Fetch(fmt.Sprintf("http://%s:%d/", harness.Uplink, a.Port(0))); err != nil {
		t.Errorf("published port does not answer on the host's own address: %v", err)
	}
}
