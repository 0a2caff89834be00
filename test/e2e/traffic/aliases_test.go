// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
	"satld/test/testutil"
)

const aliasProject = `x-site: &site
  image: app:1
  stop_grace_period: 2s
  deploy: {update_config: {order: start-first, monitor: 1s}}
services:
  blog:
    <<: *site
    command: [/app, -release, blog, -udp, ":53"]
    ports: ["10.77.0.21:80:80", "[fd77::21]:80:80", "10.77.0.21:53:53/udp"]
  shop:
    <<: *site
    command: [/app, -release, shop, -addr, ":8080", -udp, ":54"]
    ports: ["10.77.0.22:80:8080", "[fd77::22]:80:8080", "10.77.0.22:53:54/udp"]
  mixed:
    <<: *site
    command: [sh, -c, "/app -release second -addr :81 & exec /app -release first"]
    ports: ["10.77.0.21:90:80", "10.77.0.22:90:81"]
`

// newAliasSite returns a site whose first node also has the addresses .21 to .23, and ::21 and ::22.
func newAliasSite(t *testing.T, nodes int) *harness.Site {
	t.Helper()
	requireIPv6(t)
	harness.Parallel(t)
	s := harness.NewSite(t, nodes)
	for _, addr := range []string{"10.77.0.21", "10.77.0.22", "10.77.0.23"} {
		s.AddAlias(0, addr)
	}
	s.AddAddr6(s.NodeNS(0), "fd77::21")
	s.AddAddr6(s.NodeNS(0), "fd77::22")
	s.AddAddr6(s.ClientNS(), "fd77::100")
	return s
}

// awaitRelease waits until an address leads to a task that was started with that -release.
func awaitRelease(s *harness.Site, addr, release string) {
	s.T.Helper()
	harness.Eventually(s.T, 30*time.Second, addr+" leads to "+release, func() bool {
		got, err := s.Fetch(addr + "/release")
		return err == nil && strings.TrimSpace(got) == release
	})
}

// losingNothing runs a change, and checks that meanwhile each address answers every request with its release.
func losingNothing(s *harness.Site, releases map[string]string, change func()) {
	s.T.Helper()
	ctx, stop := context.WithCancel(s.T.Context())
	defer stop()
	reports := make(map[string]chan loadgen.Report)
	for addr, release := range releases {
		awaitRelease(s, addr, release)
		report := make(chan loadgen.Report, 1)
		reports[addr] = report
		go func() {
			report <- loadgen.Run(ctx, loadgen.Config{
				Addr: addr, Path: "/release", Every: testutil.Stretched(20 * time.Millisecond), Timeout: testutil.Stretched(10 * time.Second), Serial: true,
				Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
					return harness.DialIn(ctx, s.ClientNS(), network, addr)
				},
			})
		}()
	}
	change()
	stop()
	for addr, report := range reports {
		r := <-report
		s.T.Logf("%s: %s", addr, r)
		if len(r.Failures) > 0 || len(r.Bodies) != 1 {
			s.T.Errorf("%s: answers %v, failures %v", addr, r.Bodies, r.Failures)
		}
	}
}

// askUDP returns the host name with which a task answers a packet, or "".
func askUDP(s *harness.Site, addr string) string {
	conn, err := harness.DialIn(s.T.Context(), s.ClientNS(), "udp", addr)
	must(s.T, err)
	defer conn.Close()
	must(s.T, conn.SetDeadline(time.Now().Add(testutil.Scaled(2*time.Second))))
	answer := make([]byte, 100)
	if _, err := io.WriteString(conn, "?"); err != nil {
		return ""
	}
	n, err := conn.Read(answer)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(answer[:n]))
}

// awaitOneContainer waits until the earlier tasks of a service have left the node's pools.
func awaitOneContainer(d *harness.Daemon, service string) {
	d.T.Helper()
	harness.Eventually(d.T, time.Minute, service+" has one container", func() bool {
		return len(strings.Fields(d.Docker("ps", "-q", "--filter", "label=com.docker.swarm.service.name="+service))) == 1
	})
}

func TestServicesShareAPortOnAliases(t *testing.T) {
	s := newAliasSite(t, 1)
	d := s.Nodes[0]
	file := filepath.Join(d.Dir, "compose.yaml")
	harness.WriteFile(t, file, aliasProject)
	d.ExpectSatl(0, "", "compose -p site -f "+file+" up -d")
	d.Docker("run", "-d", "--name", "plain", "-p", "10.77.0.23:80:80", "app:1", "/app", "-release", "plain")
	releases := map[string]string{
		"10.77.0.21:80": "blog", "[fd77::21]:80": "blog", "10.77.0.22:80": "shop", "[fd77::22]:80": "shop", "10.77.0.23:80": "plain",
	}
	awaitRelease(s, "10.77.0.21:90", "first")
	awaitRelease(s, "10.77.0.22:90", "second")
	for _, host := range []string{"10.77.0.21", "10.77.0.22"} {
		harness.Eventually(t, 20*time.Second, "UDP on "+host+" leads to the task that TCP does", func() bool {
			name, err := s.Fetch(host + ":80")
			return err == nil && askUDP(s, host+":53") == strings.TrimSpace(name)
		})
	}
	if got, err := s.Fetch(s.Addr(0) + ":80"); err == nil {
		t.Errorf("the node's own address answers %q", got)
	}
	d.ExpectSatl(0, "10.77.0.22:80->8080/tcp, 10.77.0.22:53->54/udp, [fd77::22]:80->8080/tcp", "service ls")
	d.ExpectSatl(0, "10.77.0.21:90->80/tcp, 10.77.0.22:90->81/tcp", "stack services site")
	d.ExpectSatl(0, "*:80->8080/tcp", "service ls --format {{.Ports}}")
	for port, want := range map[string]int{"10.77.0.21:80": http.StatusOK, "[fd77::22]:80": http.StatusOK, "10.77.0.23:90": http.StatusServiceUnavailable} {
		harness.Eventually(t, 20*time.Second, "the health of "+port, func() bool {
			status, _ := d.Call(http.MethodGet, "/satl/v1/ports/"+port+"/health", nil)
			return status == want
		})
	}

	d.ExpectSatl(1, "as an ingress port on 10.77.0.22", "service create -d -p 10.77.0.22:80:80 app:1")
	d.ExpectSatl(1, "already in use by service 'site_mixed'", "service create -d -p 90:80 app:1")
	d.ExpectSatl(1, "already in use by service 'site_blog'", "service update -d --publish-add 10.77.0.21:80:8080 site_shop")
	d.ExpectSatl(0, "port 10.77.0.23:80/tcp is published by container plain", "service create -d --replicas 0 -p 10.77.0.23:80:80 app:1")
	d.ExpectSatl(0, "ifconfig INTERFACE inet 10.77.0.24/32 alias", "service create -d --name late -p 10.77.0.24:80:80 app:1 /app -release late")
	harness.Eventually(t, 20*time.Second, "the status names the address", func() bool {
		out, _ := d.Satl("status", "late")
		return strings.Contains(out, "no node has the address 10.77.0.24")
	})
	s.AddAlias(0, "10.77.0.24")
	awaitRelease(s, "10.77.0.24:80", "late")

	losingNothing(s, releases, func() {
		d.ExpectSatl(0, "", "service update --health-tcp 80 site_blog")
		awaitOneContainer(d, "site_blog")
		d.Kill()
		d.Start()
		d.ExpectSatl(0, "", "service update --health-tcp 8080 site_shop")
		awaitOneContainer(d, "site_shop")
	})
}

// A service makes room for a second one on its port, and later takes all addresses again.
func TestAddressesChangeUnderLoad(t *testing.T) {
	for name, flags := range map[string]string{
		"redirected": "--health-tcp 80 app:1 /app -delay 2s",
		"proxied":    "--health-tcp 81 --publish-proxy-protocol v2 app:1 /app -delay 2s -addr :81 -proxied :80",
	} {
		t.Run(name, func(t *testing.T) {
			s := newAliasSite(t, 1)
			d := s.Nodes[0]
			const create = "service create --update-order start-first --rollback-order start-first --update-monitor 1s --rollback-monitor 1s --stop-grace-period 2s " +
				"--health-start-period 1m --health-start-interval 1s "
			d.ExpectSatl(0, "", create+"--name blog -p 80:80 "+flags+" -release blog")
			d.ExpectSatl(1, "on all addresses, including 10.77.0.22", "service create -d -p 10.77.0.22:80:80 app:1")
			losingNothing(s, map[string]string{"10.77.0.21:80": "blog", "[fd77::21]:80": "blog"}, func() {
				d.ExpectSatl(0, "", "service update --publish-add 10.77.0.21:80:80 --publish-add [fd77::21]:80:80 blog")
				d.ExpectSatl(0, "", create+"--name shop -p 10.77.0.22:80:80 -p [fd77::22]:80:80 "+flags+" -release shop")
				awaitRelease(s, "10.77.0.22:80", "shop")
				awaitRelease(s, "[fd77::22]:80", "shop")
				d.ExpectSatl(1, "already in use by service 'shop'", "service rollback blog")
				d.ExpectSatl(0, "", "service rm shop")
				d.ExpectSatl(0, "", "service rollback blog")
				awaitOneContainer(d, "blog")
				awaitRelease(s, "10.77.0.22:80", "blog")
				awaitRelease(s, "[fd77::22]:80", "blog")
			})
		})
	}
}

// Ingress ports lead from the node with the address to tasks on another one. Tasks in host mode run on that node.
func TestAliasesInACluster(t *testing.T) {
	harness.RequireTunnels(t)
	s := newAliasSite(t, 2)
	s.AddAlias(1, "10.77.0.31")
	s.AddAlias(1, "10.77.0.32")
	s.Join(1, "worker")
	d := s.Nodes[0]
	const create = "service create --update-monitor 1s --stop-grace-period 2s --health-tcp 80 --health-start-period 1m --health-start-interval 1s "
	far := create + "--update-order start-first --constraint node.role==worker "
	d.ExpectSatl(0, "", far+"--name blog -p 10.77.0.21:80:80 app:1 /app -release blog")
	d.ExpectSatl(0, "", far+"--name shop -p 10.77.0.22:80:80 app:1 /app -release shop")
	losingNothing(s, map[string]string{"10.77.0.21:80": "blog", "10.77.0.22:80": "shop"}, func() {
		d.ExpectSatl(0, "", "service update --force blog")
	})

	for name, addr := range map[string]string{"wiki": "10.77.0.31:80", "mail": "10.77.0.32:80"} {
		out, code := d.Satl(strings.Fields(create + "--name " + name + " -p mode=host,published=80,target=80 -l satl.traffic.port-addresses=" + addr + ":80 app:1 /app -release " + name)...)
		if code != 0 || strings.Contains(out, "alias") {
			t.Fatalf("exit status %d: %s", code, out)
		}
		awaitRelease(s, addr, name)
	}
	d.ExpectSatl(0, "", "service update --force wiki")
	awaitRelease(s, "10.77.0.31:80", "wiki")
	awaitRelease(s, "10.77.0.32:80", "mail")
}
