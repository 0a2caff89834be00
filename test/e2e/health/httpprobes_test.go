// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/test/e2e/internal/harness"
)

// hits returns how often a path of a container's test server was requested.
func hits(t *testing.T, c container.InspectResponse, path string) string {
	t.Helper()
	n, err := harness.Fetch("http://" + harness.Address(t, c) + "/hits?of=" + path)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// satld's own probes against real servers (docs/reference/health/healthchecks.md; cases probe-7 and
// probe-8).
func TestHTTPProbes(t *testing.T) {
	harness.Parallel(t)
	shared := harness.Loaded(t)
	proxy, asked := harness.CountConnections(t)
	shared.Term()
	for _, name := range []string{"HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "ALL_PROXY"} {
		shared.Env = append(shared.Env, fmt.Sprintf("%s=http://127.0.0.1:%d", name, proxy))
	}
	shared.Start()
	t.Cleanup(func() {
		if n := asked.Load(); n > 0 {
			t.Errorf("probes used the proxy of the daemon's environment %d times, want never", n)
		}
	})
	for name, f := range map[string]func(*testing.T, *harness.Daemon){
		"nginx":          nginxProbe,
		"nginx with TLS": nginxTLSProbes,
		"gRPC":           grpcProbe,
		"inherited":      inheritedProbe,
		"Go":             goProbe,
		"no answer":      hungServer,
		"redirects":      redirects,
		"large, endless": largeAndEndless,
		"TCP":            tcpProbe,
		"refused specs":  refusedSpecs,
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			f(t, shared.ForTest(t))
		})
	}
}

// nginxProbe checks the probe of a third-party server, which leaves and rejoins
// traffic with its answers and stays the same process.
func nginxProbe(t *testing.T, d *harness.Daemon) {
	archive, err := harness.NginxImage()
	harness.SkipWithoutPackages(t, err)
	d.Docker("load", "-q", "-i", archive)
	port := d.Port(0)
	url := fmt.Sprintf("http://127.0.0.1:%d/", port)
	d.CreateProbed("nginx", "http=/index.html replace-after=10m", "--health-retries", "2", "-p", fmt.Sprintf("%d:80", port), "--", "nginx:e2e")
	first := d.AwaitHealth(20*time.Second+harness.Slack(), "nginx", "healthy")
	if r := first.State.Health.Log[0]; r.Output != "HTTP 200 OK" {
		t.Errorf("the first result is %q, want HTTP 200 OK", r.Output)
	}
	serves := func() bool { _, err := harness.Fetch(url); return err == nil }
	harness.Eventually(t, 10*time.Second, "the published port answers", serves)
	d.Docker("exec", first.ID, "mv", "/srv/www/index.html", "/srv/www/away")
	harness.Eventually(t, 20*time.Second, "the unhealthy server is out of traffic", func() bool { return !serves() })
	c := d.AwaitHealth(5*time.Second, "nginx", "unhealthy")
	if r := c.State.Health.Log[len(c.State.Health.Log)-1]; r.ExitCode != 1 || !strings.HasPrefix(r.Output, "HTTP 404 Not Found: 404 Not Found") {
		t.Errorf("the last result is %d %q, want 1 and HTTP 404 with the body", r.ExitCode, r.Output)
	}
	d.Docker("exec", first.ID, "mv", "/srv/www/away", "/srv/www/index.html")
	harness.Eventually(t, 20*time.Second, "the server is back in traffic", serves)
	if c, _ := d.FindContainer("nginx"); c.State.Pid != first.State.Pid {
		t.Error("the task was replaced")
	}
}

// goProbe checks the headers of a probe: X-Forwarded-Proto says https, so that
// a server which redirects to https answers the probe itself, and the service
// can set other headers.
func goProbe(t *testing.T, d *harness.Daemon) {
	d.CreateProbed("tls", "http=/tls http.port=80 http.pass=200")
	d.CreateProbed("named", "http=/health port=80 header.Host=shop.example.com")
	for _, name := range []string{"tls", "named"} {
		c := d.AwaitHealth(20*time.Second+harness.Slack(), name, "healthy")
		if r := c.State.Health.Log[0]; r.ExitCode != 0 || r.Output != "HTTP 200 OK" {
			t.Errorf("%s: first result is %d %q, want HTTP 200 OK", name, r.ExitCode, r.Output)
		}
	}
}

// hungServer checks that a server which accepts the request but never answers
// fails the probe at its timeout, and is probed again.
func hungServer(t *testing.T, d *harness.Daemon) {
	d.CreateProbed("hung", "http=/hang http.port=80", "--health-timeout", "1s", "--health-retries", "1000")
	c := d.AwaitProbes(30*time.Second, "hung", 3)
	for _, r := range c.State.Health.Log {
		if r.ExitCode != -1 || !strings.HasPrefix(r.Output, "Health check exceeded timeout (1s)") || r.End.Sub(r.Start) < time.Second {
			t.Errorf("result is %d %q after %v, want a timeout after 1s", r.ExitCode, r.Output, r.End.Sub(r.Start))
		}
	}
	if c.State.Health.Status != "starting" {
		t.Errorf("health is %s, want starting", c.State.Health.Status)
	}
}

// redirects checks that a 302 passes with the range 200-399 and fails with 200,
// and that the probe never follows a redirect.
func redirects(t *testing.T, d *harness.Daemon) {
	port, connections := harness.CountConnections(t)
	elsewhere := fmt.Sprintf("http://%s.0.1:%d/", d.Subnet, port)
	d.CreateProbed("path", "http=/redirect?to=/followed http.port=80")
	d.CreateProbed("host", "http=/redirect?to="+elsewhere+" http.port=80")
	d.CreateProbed("strict", "http=/redirect?to=/followed http.port=80 http.pass=200", "--health-retries", "1000")
	for _, name := range []string{"path", "host", "strict"} {
		c := d.AwaitProbes(20*time.Second+harness.Slack(), name, 2)
		want, code := "healthy", 0
		if name == "strict" {
			want, code = "starting", 1
		}
		r := c.State.Health.Log[1]
		if c.State.Health.Status != want || r.ExitCode != code || !strings.HasPrefix(r.Output, "HTTP 302 Found (redirect not followed)") {
			t.Errorf("%s: health is %s, result %d %q; want an unfollowed 302", name, c.State.Health.Status, r.ExitCode, r.Output)
		}
		if n := hits(t, c, "/followed"); n != "0" {
			t.Errorf("%s: the probe followed the redirect %s times", name, n)
		}
		if n := hits(t, c, "/redirect"); n == "0" {
			t.Errorf("%s: the application received no probe", name)
		}
	}
	if n := connections.Load(); n > 0 {
		t.Errorf("the probe contacted another host %d times", n)
	}
}

// largeAndEndless checks that the status line alone decides, within 200 ms,
// whether the body has 5 MiB or no end.
func largeAndEndless(t *testing.T, d *harness.Daemon) {
	for _, name := range []string{"stream", "huge"} {
		d.CreateProbed(name, "http=/"+name+" http.port=80")
	}
	for _, name := range []string{"stream", "huge"} {
		d.AwaitHealth(20*time.Second+harness.Slack(), name, "healthy")
		// On a busy machine it is enough that one of several probes is fast.
		d.AwaitContainer(60*time.Second, name, "probed within 200 ms", func(c container.InspectResponse) bool {
			for _, r := range c.State.Health.Log {
				if r.ExitCode != 0 || r.Output != "HTTP 200 OK" {
					t.Fatalf("%s: result is %d %q, want HTTP 200 OK", name, r.ExitCode, r.Output)
				}
				if r.End.Sub(r.Start) < 200*time.Millisecond {
					return true
				}
			}
			return false
		})
	}
}

// tcpProbe checks that a TCP probe passes when the connection opens. Profile
// "off" reduces a check to that.
func tcpProbe(t *testing.T, d *harness.Daemon) {
	d.CreateProbed("open", "tcp=80", "--health-retries", "1000", "--", "app:1", "/app", "-delay", "3s")
	d.CreateProbed("shut", "tcp=81", "--health-retries", "1000")
	d.CreateProbed("off", "profile=off tcp=80 first=1s")
	for _, name := range []string{"open", "off"} {
		d.AwaitHealth(20*time.Second+harness.Slack(), name, "healthy")
		d.AwaitTask(10*time.Second, name, "running", func(x harness.Task) bool { return x.Status.State == "running" })
	}
	c := d.AwaitProbes(20*time.Second, "shut", 2)
	if r := c.State.Health.Log[0]; r.ExitCode != 1 || !strings.Contains(r.Output, "refused") || c.State.Health.Status != "starting" {
		t.Errorf("probe of a closed port: health is %s, result %d %q; want a refused connection", c.State.Health.Status, r.ExitCode, r.Output)
	}
	// Profile "off" without a port runs no probe, and the task serves from its start.
	d.CreateProbed("none", "profile=off http=/health")
	d.AwaitTask(20*time.Second, "none", "running", func(x harness.Task) bool { return x.Status.State == "running" })
	if c, _ := d.FindContainer("none"); c.State.Health != nil {
		t.Errorf("health of a service without a probe is %+v, want none", c.State.Health)
	}
}

// refusedSpecs checks that invalid settings are refused with the name of the
// field.
func refusedSpecs(t *testing.T, d *harness.Daemon) {
	create := func(labels string, args ...string) []string {
		argv := []string{"service", "create", "-d", "--no-resolve-image", "--name", "refused"}
		for l := range strings.SplitSeq(labels, "|") {
			argv = append(argv, "--container-label", "satl.health."+l)
		}
		return append(append(argv, args...), "app:1")
	}
	for _, c := range []struct {
		want string
		args []string
	}{
		{"satl.health.http must start with /", create("http=health|http.port=80")},
		{"satl.health.http cannot contain spaces", create("http=/a b|http.port=80")},
		{"Timeout must be 1s to 1m0s", create("http=/|http.port=80|profile=manual", "--health-timeout", "61s")},
		{"Timeout must be 1s to 1m0s", create("http=/|http.port=80|profile=manual", "--health-timeout", "500ms")},
		{"satl.health.first must be 0s to 10m0s", create("http=/|http.port=80|profile=manual|first=601s")},
		{"satl.health.http.port", create("http=/health")},
		{"unknown label satl.health.htp", create("htp=/health")},
		{"a task has one probe", create("http=/|http.port=80|tcp=80")},
	} {
		d.Refused(c.want, c.args...)
	}
	if out, _, err := d.Try("service", "inspect", "refused"); err == nil {
		t.Errorf("a refused service exists: %s", out)
	}
}

// The status file of a task (docs/reference/health/healthchecks.md) may be renamed into place or
// written in place. It fails the probe if it is stale, a FIFO, or a link that
// leads out of the task's root.
func TestFileProbe(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	ctl := harness.ControlDir(t)
	const secret = "hunter2"
	status := func(word string, age time.Duration) []byte {
		return fmt.Appendf(nil, "%s\n%d\n", word, time.Now().Add(-age).Unix())
	}
	write := func(name string, data []byte) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(ctl, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// The task sees only ctl, as /ctl, so this file is outside its root.
	outside := filepath.Join(d.Dir, "outside")
	if err := os.WriteFile(outside, status("healthy", 0), 0o600); err != nil {
		t.Fatal(err)
	}
	link := func(to string) {
		t.Helper()
		if err := os.Symlink(to, filepath.Join(ctl, "health")); err != nil {
			t.Fatal(err)
		}
	}
	clear := func() {
		if err := os.Remove(filepath.Join(ctl, "health")); err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
	}
	d.Docker("service", "create", "-d", "-q", "--name", "job", "--health-interval", "300ms", "--health-timeout", "5s", "--health-retries", "1000", "--stop-grace-period", "1s",
		"--container-label", "satl.health.file=/ctl/health", "--read-only", "--mount", "type=bind,source="+ctl+",target=/ctl", "app:1", "sleep", "1000")
	awaitResult := func(what string, code int, says string) {
		t.Helper()
		start := time.Now()
		c := d.AwaitContainer(20*time.Second, "job", what, func(c container.InspectResponse) bool {
			if c.State.Health == nil || len(c.State.Health.Log) == 0 {
				return false
			}
			r := c.State.Health.Log[len(c.State.Health.Log)-1]
			return r.Start.After(start) && r.ExitCode == code && r.Output == says
		})
		for _, r := range c.State.Health.Log {
			if strings.Contains(r.Output, secret) {
				t.Errorf("%s: the result quotes the file: %q", what, r.Output)
			}
		}
	}
	const passes = "the status file says healthy"
	awaitResult("missing", 1, "status file: it does not exist")
	write("new", status("Healthy", 0))
	if err := os.Rename(filepath.Join(ctl, "new"), filepath.Join(ctl, "health")); err != nil {
		t.Fatal(err)
	}
	awaitResult("renamed into place", 0, passes)
	d.AwaitTask(10*time.Second, "job", "running", func(x harness.Task) bool { return x.Status.State == "running" })
	// The file is rewritten in place all the time. A probe that reads it half
	// written must not fail.
	before, _ := d.FindContainer("job")
	for until := time.Now().Add(3 * time.Second); time.Now().Before(until); time.Sleep(5 * time.Millisecond) {
		write("health", status("HEALTHY", 0))
	}
	after := d.AwaitContainer(10*time.Second, "job", "probed five times meanwhile", func(c container.InspectResponse) bool {
		return c.State.Health.Log[0].Start.After(before.State.Health.Log[len(before.State.Health.Log)-1].End)
	})
	for _, r := range after.State.Health.Log {
		if r.ExitCode != 0 {
			t.Errorf("file rewritten in place: result is %d %q, want a pass", r.ExitCode, r.Output)
		}
	}
	write("health", status("unhealthy", 0))
	awaitResult("unhealthy", 1, "status file: line 1 says unhealthy")
	write("health", status("healthy", 70*time.Second))
	awaitResult("stale", 1, "status file: line 2 is older than 60 s")
	write("health", []byte(secret+"\n"+secret+"\n"))
	awaitResult("nonsense", 1, "status file: line 1 is neither healthy nor unhealthy")
	clear()
	if err := exec.Command("mkfifo", filepath.Join(ctl, "health")).Run(); err != nil {
		t.Fatal(err)
	}
	awaitResult("FIFO", 1, "status file: it is not a regular file")
	awaitResult("FIFO again, without waiting for a writer", 1, "status file: it is not a regular file")
	for _, to := range []string{outside, "../../../../../../../.." + outside} {
		clear()
		link(to)
		awaitResult("link out of the root", 1, "status file: it does not exist")
	}
	clear()
	write("real", status("healthy", 0))
	link("/ctl/real") // absolute, as the task sees it
	awaitResult("link within the root", 0, passes)
	clear()
	write("health", status("healthy", 0))
	awaitResult("written in place", 0, passes)
	if len(d.Tasks("job")) != 1 {
		t.Error("the task was replaced")
	}
}
