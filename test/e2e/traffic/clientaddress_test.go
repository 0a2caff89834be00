// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"bufio"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// The label satl.publish.proxy_protocol can be added to a running service and removed from it
// without a lost request. Nor do a crash and an upgrade of satld lose one, or end an open
// connection. TestTrafficAcrossNodes checks the header on several nodes.
func TestProxyProtocol(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 1)
	d := s.Nodes[0]
	const addr = "10.77.0.1:8080"
	d.Refused(`label satl.publish.proxy_protocol must be v2, not "v1"`, "service", "create", "--label", "satl.publish.proxy_protocol=v1", "app:1")
	d.Docker("service", "create", "-q", "-d", "--name", "web", "-p", "8080:80", "--label", "satl.publish.proxy_protocol=v2", "--update-order", "start-first", "--update-monitor", "100ms", "--stop-grace-period", "5s",
		"--health-cmd", "/app -probe http://127.0.0.1:81/health || /app -probe http://127.0.0.1/health", "--health-interval", "500ms", "--health-timeout", "10s", "app:1", "/app", "-addr", ":81", "-proxied", ":80")
	harness.Eventually(t, 15*time.Second, "the port is served", func() bool { _, err := s.Fetch(addr); return err == nil })

	requests, stop := 0, make(chan struct{})
	var client sync.WaitGroup
	client.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond):
			}
			requests++
			if _, err := s.Fetch(addr); err != nil {
				t.Errorf("request %d: %v", requests, err)
			}
		}
	})
	defer func() {
		close(stop)
		client.Wait()
		t.Logf("%d requests", requests)
	}()
	for _, args := range [][]string{
		{"--label-rm", "satl.publish.proxy_protocol", "--args", "/app -addr :80 -proxied :82"},
		{"--label-add", "satl.publish.proxy_protocol=v2", "--args", "/app -addr :81 -proxied :80"},
	} {
		d.Docker(slices.Concat([]string{"service", "update", "-q"}, args, []string{"web"})...)
		harness.Eventually(t, 10*time.Second, "one task runs", func() bool { return len(d.Running("web")) == 1 })
		harness.Eventually(t, 10*time.Second, "it sees the client's address", func() bool {
			got, _ := s.Fetch(addr + "/client")
			return strings.Contains(got, " "+clientAddr+" ")
		})
	}

	task := d.Running("web")[0].ID
	held, err := harness.DialIn(t.Context(), s.ClientNS(), "tcp", addr)
	must(t, err)
	defer held.Close()
	answers := bufio.NewReader(held)
	served := func(when string) {
		t.Helper()
		if _, err := s.Fetch(addr); err != nil {
			t.Errorf("%s: a new connection: %v", when, err)
		}
		must(t, held.SetDeadline(time.Now().Add(testutil.Scaled(10*time.Second))))
		_, err := io.WriteString(held, "HEAD / HTTP/1.1\r\nHost: web\r\n\r\n")
		must(t, err)
		answer, err := http.ReadResponse(answers, &http.Request{Method: http.MethodHead})
		if err != nil {
			t.Fatalf("%s: the open connection: %v", when, err)
		}
		answer.Body.Close()
	}
	served("at first")
	d.Kill()
	served("after SIGKILL")
	d.Start()
	served("after the restart")
	d.Term()
	served("after SIGTERM")
	d.Programs = filepath.Join(d.Dir, "programs")
	must(t, os.MkdirAll(d.Programs, 0o755))
	harness.Install(t, harness.Bin, d.Programs)
	d.Start()
	served("after the upgrade")
	if now := d.Running("web"); len(now) != 1 || now[0].ID != task {
		t.Errorf("after the restarts: %+v, want task %s", now, task)
	}
	held.Close()
	d.Docker("service", "update", "-q", "--force", "web")
	harness.Eventually(t, 30*time.Second, "the earlier shim ends", func() bool { return len(harness.ProcessesOf("shim\x00--state-dir\x00"+d.State)) == 1 })
}

// Whatever networks a container is in, it sees the address of a remote client, and answers
// clients in all of its networks. TestTrafficAcrossNodes checks several nodes.
func TestClientAddress(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 1)
	d := s.Nodes[0]
	for _, network := range [][]string{{"-d", "overlay", "--attachable", "back"}, {"-d", "overlay", "--attachable", "front"}, {"-d", "overlay", "--internal", "inner"}, {"own"}} {
		d.Docker(append([]string{"network", "create"}, network...)...)
	}
	service := func(port string, args ...string) {
		d.Docker(slices.Concat([]string{"service", "create", "-q", "-d", "-p", port + ":80", harness.ProbePath, harness.ProbePort, "--health-interval", "500ms"}, args, []string{"app:1", "/app"})...)
	}
	service("8080")
	service("8081", "--network", "back", "--network", "front")
	service("8082", "--network", "inner")
	service("8083", "--network", "inner", "--network", "back")
	d.Docker("run", "-d", "-p", "8084:80", "--network", "back", "app:1", "/app")
	d.Docker("run", "-d", "-p", "8085:80", "--name", "moves", "app:1", "/app")
	for _, network := range []string{"front", "own"} {
		d.Docker("network", "connect", network, "moves")
	}
	ports := []string{"8080", "8081", "8082", "8083", "8084", "8085"}
	sees := func(port string) {
		t.Helper()
		var got string
		harness.Eventually(t, 10*time.Second, "port "+port+" answers", func() (ok bool) {
			var err error
			got, err = s.Fetch(s.Addr(0) + ":" + port + "/client")
			return err == nil
		})
		if !strings.Contains(got, " "+clientAddr+" ") {
			t.Errorf("port %s: the container sees %q, want the client %s", port, got, clientAddr)
		}
	}
	for _, port := range ports {
		sees(port)
	}
	for _, network := range []string{"bridge", "back", "front", "own"} {
		script := "for port in " + strings.Join(ports, " ") + "; do /app -probe http://10.77.0.1:$port/ || echo no answer from $port; done"
		if out := d.Docker("run", "--rm", "--network", network, "app:1", "sh", "-c", script); strings.Contains(out, "no answer") {
			t.Errorf("from a container in network %s:\n%s", network, out)
		}
	}
	// The next network gets the traffic and the default route.
	d.Docker("network", "disconnect", "bridge", "moves")
	sees("8085")
}
