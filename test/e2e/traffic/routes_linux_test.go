// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: it finds the gateway and its user in /proc.

package traffic

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
	"satld/test/testutil"
)

// routedSite is a site whose client visits routes.
type routedSite struct {
	*harness.Site
	file  string
	roots *x509.CertPool // nil until a visit needs them
}

func newRoutedSite(t *testing.T, nodes int) *routedSite {
	s := &routedSite{Site: harness.NewSite(t, 0), file: filepath.Join(t.TempDir(), "compose.yaml")}
	for i := range nodes {
		s.Programs = t.TempDir()
		harness.Install(t, harness.Bin, s.Programs)
		if s.AddNode("--acme-directory", "off"); i > 0 {
			s.Join(i, "worker")
		}
	}
	return s
}

// compose runs a command of a project whose service web has some keys, and checks its exit code.
func (s *routedSite) compose(code int, project, web string, args ...string) string {
	s.T.Helper()
	harness.WriteFile(s.T, s.file, "services:\n  web: {image: 'app:1', stop_grace_period: 5s, "+web+"}\nvolumes: {data: {}}\n")
	out, got := s.Nodes[0].Satl(append([]string{"compose", "-f", s.file, "-p", project}, args...)...)
	if got != code {
		s.T.Fatalf("compose %v: exit code %d, want %d\n%s", args, got, code, out)
	}
	return out
}

func (s *routedSite) up(project, web string) string {
	s.T.Helper()
	return s.compose(0, project, web, "up", "--resolve-image", "never")
}

// visitor returns a client that keeps its connections, trusts the cluster's CA, and finds every host at one address.
func (s *routedSite) visitor(addr string) *http.Client {
	s.T.Helper()
	if ca, code := s.Nodes[0].Satl("ca", "routes"); s.roots == nil && code == 0 {
		s.roots = x509.NewCertPool()
		s.roots.AppendCertsFromPEM([]byte(ca))
	}
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: s.roots, MinVersion: tls.VersionTLS12}, MaxIdleConnsPerHost: 1000,
		DialContext: func(ctx context.Context, network, to string) (net.Conn, error) {
			_, port, err := net.SplitHostPort(to)
			if err != nil {
				return nil, err
			}
			return harness.DialIn(ctx, s.ClientNS(), network, net.JoinHostPort(addr, port))
		},
	}
	s.T.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// visit returns the body of a response with status 200, or an error with any other status. A POST has a body.
func visit(ctx context.Context, c *http.Client, method, url string) (string, error) {
	var body io.Reader
	if method == http.MethodPost {
		body = strings.NewReader("order=1")
	}
	req, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return "", err
	}
	resp, err := c.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("status %d, Retry-After %q", resp.StatusCode, resp.Header.Get("Retry-After"))
	}
	return strings.TrimSpace(string(text)), err
}

// expect checks that a node answers a GET with a text, or with an error that has it.
func (s *routedSite) expect(node int, url, want string) {
	s.T.Helper()
	if got, err := visit(s.T.Context(), s.visitor(s.Addr(node)), http.MethodGet, url); got != want && (err == nil || !strings.Contains(err.Error(), want)) {
		s.T.Fatalf("%s on node %d: %q, %v; want %q", url, node, got, err, want)
	}
}

// loseNothing checks that no request to any node fails during an event. pass waits for some more rounds of answers.
func (s *routedSite) loseNothing(event string, methods []string, url string, do func(pass func())) {
	s.T.Helper()
	ctx, stop := context.WithCancel(s.T.Context())
	var loads sync.WaitGroup
	var ended atomic.Int64
	for node := range s.Nodes {
		for _, method := range methods {
			c := s.visitor(s.Addr(node))
			loads.Go(func() {
				defer c.CloseIdleConnections() // a gateway that retires would wait for them
				r := loadgen.Run(ctx, loadgen.Config{
					Rate: 20, Timeout: time.Minute, Ended: func(time.Time, string, error) { ended.Add(1) },
					Call: func(ctx context.Context) (string, error) { return visit(ctx, c, method, url) },
				})
				if len(r.Failures) > 0 {
					s.T.Errorf("%s: %s on node %d: %v", event, method, node, r)
				}
			})
		}
	}
	defer loads.Wait()
	defer stop()
	pass := func() {
		enough := ended.Load() + int64(12*len(s.Nodes)*len(methods))
		harness.Eventually(s.T, 2*time.Minute, "requests end", func() bool { return ended.Load() >= enough })
	}
	pass()
	do(pass)
	pass()
}

func (s *routedSite) awaitStatus(service, text string) {
	s.T.Helper()
	harness.Eventually(s.T, 2*time.Minute, "the status says "+text, func() bool {
		out, _ := s.Nodes[0].Satl("status", service)
		return strings.Contains(out, text)
	})
}

// gateways returns the processes that serve routes on a node.
func (s *routedSite) gateways(node int) (pids []int) {
	for _, pid := range harness.ProcessesOf(s.Nodes[node].Program()) {
		if line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); err == nil && bytes.HasSuffix(line, []byte("\x00gateway\x00")) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// runningIDs returns the sorted IDs of the running tasks of a service.
func runningIDs(d *harness.Daemon, service string) (ids []string) {
	for _, t := range d.Running(service) {
		ids = append(ids, t.ID)
	}
	slices.Sort(ids)
	return ids
}

var onlyGET, getAndPOST = []string{http.MethodGet}, []string{http.MethodGet, http.MethodPost}

// webAt returns the keys of a service that has only routes and the path of its probe.
func webAt(routes, release string) string {
	return fmt.Sprintf("command: [/app, -release, %q], labels: {satl.route: %q, satl.health.http: /health}", release, routes)
}

const briefWindow = "update_config: {monitor: 1s}"

func TestRouteOfASite(t *testing.T) {
	testutil.Core(t)
	harness.Parallel(t)
	s := newRoutedSite(t, 1)
	d := s.Nodes[0]
	if pids := s.gateways(0); pids != nil {
		t.Fatalf("gateways without a route: %v", pids)
	}
	deploy := ", deploy: {" + briefWindow + "}"
	if out := s.up("shop", webAt("shop.test", "live")+deploy); !strings.Contains(out, "https://shop.test") {
		t.Errorf("up does not name the route:\n%s", out)
	}
	s.expect(0, "https://shop.test/release", "live")
	s.expect(0, "http://shop.test/release", "live")
	s.expect(0, "http://other.test/", "status 404")
	if verdict, err := d.Get("/satl/v1/ports/443/health"); err != nil {
		t.Errorf("a load balancer would avoid the node: %s, %v", verdict, err)
	}

	if out := s.compose(1, "pr-7", webAt("shop.test", "preview"), "up"); !strings.Contains(out, "belongs to service shop_web") {
		t.Errorf("the refusal does not name the service:\n%s", out)
	}
	s.compose(0, "pr-7", webAt("shop.test", "preview"), "run", "web", "true")
	s.up("pr-7", webAt("pr-7.test", "preview")+deploy)
	s.expect(0, "https://pr-7.test/release", "preview")
	s.compose(0, "pr-7", webAt("pr-7.test", "preview"), "down")
	harness.Eventually(t, time.Minute, "the preview is gone", func() bool {
		_, err := visit(t.Context(), s.visitor(s.Addr(0)), http.MethodGet, "http://pr-7.test/")
		return err != nil && strings.Contains(err.Error(), "status 404")
	})

	before := runningIDs(d, "shop_web")
	moved := webAt("www.shop.test, http://shop.test/release", "live") + deploy
	s.up("shop", moved)
	s.expect(0, "https://www.shop.test/release", "live")
	s.expect(0, "http://shop.test/release", "live")
	s.expect(0, "http://shop.test/", "status 404")
	if out := s.up("shop", moved); !strings.Contains(out, "unchanged") || !slices.Equal(runningIDs(d, "shop_web"), before) {
		t.Errorf("the tasks were %v, and are %v:\n%s", before, runningIDs(d, "shop_web"), out)
	}
	d.Refused("in use by the gateway, for the route of service 'shop_web'", "service", "create", "-d", "-p", "443:80", "app:1", "/app")

	s.compose(0, "shop", moved, "stop")
	s.expect(0, "https://www.shop.test/", `status 503, Retry-After "5"`)
	s.compose(0, "shop", moved, "down")
	harness.Eventually(t, time.Minute, "the gateway ends", func() bool { return s.gateways(0) == nil })
}

func TestRouteMovesOnlyToTasksThatServe(t *testing.T) {
	harness.Parallel(t)
	s := newRoutedSite(t, 1)
	up := func(code int, web, api string, flags ...string) string {
		t.Helper()
		text := "services:\n  api: {image: 'app:1', " + api + ", deploy: {" + briefWindow + "}}\n"
		if web != "" {
			text += "  web: {image: 'app:1', " + web + ", deploy: {" + briefWindow + "}}\n"
		}
		harness.WriteFile(t, s.file, text)
		out, got := s.Nodes[0].Satl(append([]string{"compose", "-f", s.file, "-p", "shop", "up", "--resolve-image", "never"}, flags...)...)
		if got != code {
			t.Fatalf("exit code %d, want %d\n%s", got, code, out)
		}
		return out
	}
	const shop, next = "http://shop.test", "http://next.test"
	up(0, webAt(shop, "web"), webAt(next, "api"))
	s.loseNothing("move", getAndPOST, shop, func(func()) {
		if out := up(1, webAt(next, "web"), webAt(shop, "unproven")); !strings.Contains(out, "would be down if the new tasks of this one failed") {
			t.Errorf("the refusal gives no reason:\n%s", out)
		}
		if out := up(1, "", webAt(shop, "api")); !strings.Contains(out, "--remove-orphans") {
			t.Errorf("the refusal gives no next step:\n%s", out)
		}
		s.expect(0, shop+"/release", "web")
		up(0, webAt(next, "web"), webAt(shop, "api"))
	})
	s.expect(0, shop+"/release", "api")
	s.expect(0, next+"/release", "web")
}

func TestRouteLosesNoRequestToAFault(t *testing.T) {
	harness.Parallel(t)
	s := newRoutedSite(t, 1)
	d := s.Nodes[0]
	s.up("shop", webAt("shop.test", "1")+", deploy: {replicas: 3, restart_policy: {delay: 100ms}, "+briefWindow+"}")
	for name, provoke := range map[string]func(id string){
		"crash":           func(id string) { harness.Signal(t, d.PidOf(id), syscall.SIGKILL) },
		"status 503":      d.MakeUnhealthy,
		"closed listener": func(id string) { harness.Signal(t, d.PidOf(id), syscall.SIGUSR1) },
		"frozen":          func(id string) { harness.Signal(t, d.PidOf(id), syscall.SIGSTOP) },
		"passes probe":    func(id string) { d.Docker("exec", id, "touch", "/tmp/unready") },
	} {
		victim := d.ContainersBySlot("shop_web", 3)[1]
		s.loseNothing(name, onlyGET, "https://shop.test/work", func(pass func()) {
			provoke(victim)
			for range 4 { // more failures than the budget for retries has at first
				pass()
			}
		})
		if c, _ := d.FindContainer(victim); c.State != nil && c.State.Running {
			_ = syscall.Kill(c.State.Pid, syscall.SIGKILL) // satld may have been first
		}
		harness.Eventually(t, 2*time.Minute, "the task is replaced", func() bool { return d.ContainersBySlot("shop_web", 3)[1] != victim })
	}
}

func TestRequestsWaitForTheOnlyTask(t *testing.T) {
	harness.Parallel(t)
	s := newRoutedSite(t, 1)
	web := func(release string) string {
		return "command: [/app, -delay, 4s, -release, " + release + "], volumes: ['data:/data'], labels: {satl.route: shop.test, satl.health.http: /health}, deploy: {" + briefWindow + "}"
	}
	s.up("shop", web("old"))
	s.loseNothing("stop-first update", getAndPOST, "https://shop.test/release", func(func()) { s.up("shop", web("new")) })
	s.expect(0, "https://shop.test/release", "new")
}

func TestGatewayOutlivesItsDaemon(t *testing.T) {
	harness.Parallel(t)
	s := newRoutedSite(t, 1)
	d := s.Nodes[0]
	s.up("shop", webAt("shop.test", "1")+", deploy: {"+briefWindow+"}")
	first := s.gateways(0)
	if status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", first[0])); err != nil || !bytes.Contains(status, []byte("Uid:\t65534\t65534\t65534")) {
		t.Errorf("the gateway has kept its rights: %v\n%s", err, status)
	}
	s.loseNothing("restart of the daemon", getAndPOST, "https://shop.test/", func(pass func()) {
		d.Kill()
		pass()
		d.Start()
	})
	if now := s.gateways(0); !slices.Equal(now, first) {
		t.Errorf("the gateway was %v, and is %v", first, now)
	}
	s.loseNothing("upgrade", getAndPOST, "https://shop.test/", func(func()) {
		harness.Install(t, harness.Bin, d.Programs)
		d.Term()
		d.Start()
		harness.Eventually(t, time.Minute, "the old gateway ends", func() bool { return !harness.ProcessAlive(first[0]) })
	})
	harness.Signal(t, s.gateways(0)[0], syscall.SIGKILL)
	s.expect(0, "https://shop.test/release", "1") // the daemon has kept the socket, so the connection waits

	d.Shutdown("--shutdown-notice", "0s")
	harness.Eventually(t, time.Minute, "the gateway ends", func() bool { return s.gateways(0) == nil })
}

func TestGatewayLeavesAPortToItsNeighbour(t *testing.T) {
	harness.Parallel(t)
	s := newRoutedSite(t, 1)
	d := s.Nodes[0]
	d.CreateChecked("neighbour", "-p", "80:80")
	neighbour := harness.TaskHostname(d.AwaitTask(time.Minute, "neighbour", "it runs", func(t harness.Task) bool { return !harness.NotRunning(t) }))
	const cause = "service neighbour publishes port 80"
	if out := s.compose(1, "shop", webAt("http://shop.test", "1")+", deploy: {"+briefWindow+"}", "up", "--resolve-image", "never"); !strings.Contains(out, cause) {
		t.Errorf("up does not name the cause:\n%s", out)
	}
	s.awaitStatus("shop_web", cause)
	s.expect(0, "http://shop.test/", neighbour)

	d.Remove("neighbour")
	s.awaitStatus("shop_web", "shop_web: healthy")
	s.up("shop", webAt("http://shop.test", "1")+", deploy: {"+briefWindow+"}")
	s.expect(0, "http://shop.test/release", "1")
}

func TestRouteNeedsOnePort(t *testing.T) {
	harness.Parallel(t)
	s := newRoutedSite(t, 1)
	d := s.Nodes[0]
	d.ExpectSatl(0, "", "service create -d --name two --route http://two.test app:1 /app -addr :8080 -proxied :9090 -release two")
	d.ExpectSatl(0, "", "service create --name one --route http://one.test --route http://uno.test --update-monitor 1s app:1 /app -addr :3000 -release one")
	s.expect(0, "http://one.test/release", "one")
	s.awaitStatus("two", "listens on 8080, 9090, and nothing says which")
	d.ExpectSatl(0, "", "service update --route-port 8080 --update-monitor 1s two")
	s.expect(0, "http://two.test/release", "two")

	s.loseNothing("a release with the wrong port", getAndPOST, "http://two.test/", func(func()) {
		d.ExpectSatl(0, "", "service update -d --route-port 8081 --update-monitor 15s two")
		s.awaitStatus("two", "its route leads to port 8081, where nothing listens")
	})
}

func TestRouteOnEveryNode(t *testing.T) {
	harness.Parallel(t)
	s := newRoutedSite(t, 3)
	d := s.Nodes[0]
	web := func(release string) string {
		return webAt("shop.test", release) + ", deploy: {replicas: 2, placement: {constraints: [node.role==worker]}, " + briefWindow + "}"
	}
	s.up("shop", web("old"))
	s.loseNothing("update", getAndPOST, "https://shop.test/release", func(func()) { s.up("shop", web("new")) })
	for node := range s.Nodes {
		s.expect(node, "https://shop.test/release", "new")
	}

	d.ExpectSatl(0, "", "service create --name plain --update-monitor 1s app:1 /app -release plain")
	d.ExpectSatl(0, "its first route replaces its tasks", "service update --route http://plain.test plain")
	for node := range s.Nodes {
		s.expect(node, "http://plain.test/release", "plain")
	}

	all := s.Nodes
	s.Nodes = all[:2]
	s.loseNothing("lost node", onlyGET, "https://shop.test/", func(pass func()) {
		s.Cut(2, true)
		for range 4 {
			pass()
		}
	})
	s.Nodes = all
	s.Cut(2, false)
}
