// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

const (
	lanWeb, lanWebMAC = "10.77.0.50", "02:00:00:00:00:50"
	lanWeb6           = "2001:db8:77::50"
	lanDNS, lanDNSMAC = "10.77.0.53", "02:42:0a:4d:00:35"
)

// lanProject has a site that listens only at its address, a UDP server that is only on the LAN, and a service behind the site.
const lanProject = `
services:
  web:
    image: app:1
    command: /app -addr ` + lanWeb + `:80 -release %s
    labels: {satl.health.http: %s, satl.health.http.port: "80"}
    healthcheck: {interval: 1s, timeout: 10s, retries: 2, start_period: 5s, start_interval: 200ms}
    networks:
      default:
      lan: {ipv4_address: ` + lanWeb + `, ipv6_address: "` + lanWeb6 + `", mac_address: "` + lanWebMAC + `"}
    deploy: {update_config: {monitor: 2s, failure_action: rollback}, restart_policy: {delay: 0s}}
  dns:
    image: app:1
    command: /app -udp :53
    labels: {satl.health.tcp: "80"}
    healthcheck: {interval: 1s, timeout: 10s}
    ports: ["53:53/udp"]
    networks: {lan: {ipv4_address: ` + lanDNS + `}}
    deploy: {update_config: {monitor: 100ms}}
  backend:
    image: app:1
    command: /app
    hostname: backend-task
    deploy: {update_config: {monitor: 100ms}}
networks:
  lan:
    driver: macvlan
    driver_opts: {parent: %s}
    enable_ipv6: true
    ipam:
      config:
        - {subnet: 10.77.0.0/24, gateway: 10.77.0.254, ip_range: 10.77.0.64/30, aux_addresses: {nas: 10.77.0.201}}
        - {subnet: "2001:db8:77::/64"}
`

// lanSite is a site whose client is another machine on the LAN of its nodes.
type lanSite struct{ *harness.Site }

func newLANSite(t *testing.T, nodes int) lanSite {
	t.Helper()
	s := lanSite{Site: harness.NewSite(t, nodes)}
	for i := range nodes {
		s.AddParent(i)
	}
	s.Nodes[0].Docker("swarm", "init", "--advertise-addr", s.Addr(0))
	for i := 1; i < nodes; i++ {
		s.Join(i, "worker")
	}
	return s
}

func (s lanSite) createNetwork(more ...string) {
	s.T.Helper()
	create := []string{"network", "create", "-d", "macvlan", "-o", "parent=" + harness.Parent, "--subnet", "10.77.0.0/24", "--gateway", "10.77.0.254"}
	s.Nodes[0].Docker(append(append(create, more...), "lan")...)
}

// await waits until a page has an answer that is accepted, and returns that.
func (s lanSite) await(what, page string, accept func(string) bool) (answer string) {
	s.T.Helper()
	harness.Eventually(s.T, time.Minute, what, func() bool {
		body, err := s.Fetch(page)
		answer = strings.TrimSpace(body)
		return err == nil && accept(answer)
	})
	return answer
}

func anyAnswer(string) bool { return true }

// answersUDP reports whether a datagram to an address gets an answer from the UDP server.
func (s lanSite) answersUDP(to string) bool {
	s.T.Helper()
	conn, err := harness.DialIn(s.T.Context(), s.ClientNS(), "udp", lanDNS+":53")
	if err != nil {
		s.T.Fatal(err)
	}
	defer conn.Close()
	raw, err := conn.(*net.UDPConn).SyscallConn()
	if err != nil {
		s.T.Fatal(err)
	}
	// The socket is connected to the server, so it takes only that one's answer. It has to let go of it to send elsewhere.
	if to == lanDNS {
		_, err = conn.Write([]byte("?"))
	} else if closed := raw.Control(func(fd uintptr) { err = sendElsewhere(int(fd), to) }); closed != nil { //nolint:gosec // a descriptor
		s.T.Fatal(closed)
	}
	if err != nil || conn.SetReadDeadline(time.Now().Add(time.Second)) != nil {
		return false
	}
	n, err := conn.Read(make([]byte, 100))
	return err == nil && n > 0
}

// sendElsewhere sends one datagram from a socket that is connected to the UDP server.
func sendElsewhere(fd int, to string) error {
	connect := func(addr string) error {
		return syscall.Connect(fd, &syscall.SockaddrInet4{Addr: netip.MustParseAddr(addr).As4(), Port: 53})
	}
	if err := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_BROADCAST, 1); err != nil {
		return err
	}
	if err := connect(to); err != nil {
		return err
	}
	if _, err := syscall.Write(fd, []byte("?")); err != nil {
		return err
	}
	return connect(lanDNS)
}

// Another machine reaches two services at their own addresses, and always finds the same MAC addresses there.
func TestAddressesOnTheLAN(t *testing.T) {
	harness.Parallel(t)
	s := newLANSite(t, 1)
	d, file := s.Nodes[0], filepath.Join(t.TempDir(), "compose.yaml")
	s.AddAddr6(s.ClientNS(), "2001:db8:77::100")
	up := func(release, probe string) (string, int) {
		harness.WriteFile(t, file, fmt.Sprintf(lanProject, release, probe, harness.Parent))
		return d.Satl("compose", "-p", "home", "-f", file, "up", "--wait")
	}
	check := func(after, release string) {
		t.Helper()
		s.await("the site answers after "+after, lanWeb+"/release", func(answer string) bool { return answer == release })
		harness.Eventually(t, time.Minute, "the UDP server answers after "+after, func() bool { return s.answersUDP(lanDNS) })
		if web, dns := s.MACOf(lanWeb), s.MACOf(lanDNS); web != lanWebMAC || dns != lanDNSMAC {
			t.Errorf("after %s, the MAC addresses are %s and %s", after, web, dns)
		}
	}

	out, code := up("one", "/health")
	if code != 0 || !strings.Contains(out, "no filter stands in front of its address") || !strings.Contains(out, "ports has no effect") {
		t.Fatalf("exit code %d: %s", code, out)
	}
	check("the first deploy", "one")
	harness.Eventually(t, time.Minute, "a broadcast arrives", func() bool { return s.answersUDP("10.77.0.255") })
	s.await("the site sees the client's address", lanWeb+"/client/", func(answer string) bool { return strings.Contains(answer, "10.77.0.100") })
	s.await("the address that follows from IPv4 answers", "[2001:db8:77::a4d:35]", anyAnswer)
	web := d.OnlyContainer("home_web")
	if got := web.NetworkSettings.Networks["home_lan"].GlobalIPv6Address; got != lanWeb6 {
		t.Errorf("the IPv6 address is %s", got)
	}
	if got := d.Docker("exec", web.ID, "wget", "-qO-", "backend"); got != "backend-task" {
		t.Errorf("the project's other network: %s", got)
	}
	harness.Eventually(t, time.Minute, "the name on the LAN resolves", func() bool {
		out, _, _ := d.Try("exec", web.ID, "/app", "-lookup", "dns")
		return strings.Contains(out, lanDNS)
	})

	if out, code := up("two", "/health"); code != 0 {
		t.Fatalf("update: exit code %d: %s", code, out)
	}
	check("an update", "two")
	if out, code := up("three", "/status?code=500"); code == 0 {
		t.Fatalf("an update whose probe fails has succeeded: %s", out)
	}
	check("a failed update", "two")

	web = d.OnlyContainer("home_web")
	for _, change := range []struct{ from, to, refusal string }{
		{"gateway: 10.77.0.254", "gateway: 10.77.0.253", "network home_lan exists with other settings (ipam.config.*.gateway)"},
		{"ipv4_address: " + lanWeb, "ipv4_address: 10.77.0.100", "in use, by the machine"},
	} {
		harness.WriteFile(t, file, strings.Replace(fmt.Sprintf(lanProject, "two", "/health", harness.Parent), change.from, change.to, 1))
		d.ExpectSatl(1, change.refusal, "compose -p home -f "+file+" up --wait")
	}
	if after := d.OnlyContainer("home_web").ID; after != web.ID {
		t.Errorf("container %s was stopped for a task that cannot have its address", web.ID)
	}

	awaitSuccessor := func(what, old string) {
		t.Helper()
		harness.Eventually(t, time.Minute, what, func() bool {
			running := d.Docker("ps", "-q", "--no-trunc", "--filter", "name=home_web", "--filter", "health=healthy")
			return running != "" && running != old
		})
	}
	harness.Signal(t, web.State.Pid, syscall.SIGKILL)
	awaitSuccessor("a task follows a crash", web.ID)
	check("a crash", "two")

	web = d.OnlyContainer("home_web")
	d.Kill()
	check("the end of satld", "two")
	d.Start()
	check("a restart of satld", "two")
	if after := d.OnlyContainer("home_web").ID; after != web.ID {
		t.Errorf("the restart of satld has replaced container %s with %s", web.ID, after)
	}
	s.await("the task breaks", lanWeb+"/bad", anyAnswer)
	awaitSuccessor("an unhealthy task is replaced", web.ID)

	s.PowerOff(0)
	s.Cut(0, false)
	d.Start()
	check("a loss of power", "two")
	d.ExpectSatl(0, "", "compose -p home -f "+file+" down")
}

// No container takes an address that the LAN already has, and each gets one of the range.
func TestContainersOnTheLAN(t *testing.T) {
	harness.Parallel(t)
	s := newLANSite(t, 1)
	d := s.Nodes[0]
	d.Refused("does not exist on this node", "network", "create", "-d", "macvlan", "-o", "parent=none0", "--subnet", "10.78.0.0/24", "other")
	s.createNetwork("--ip-range", "10.77.0.64/30")
	d.Refused("in use, by the machine with MAC address", "run", "--rm", "--network", "lan", "--ip", "10.77.0.100", "app:1", "true")
	d.Refused("in use, by this host", "run", "--rm", "--network", "lan", "--ip", s.Addr(0), "app:1", "true")
	if body, err := s.Fetch(s.Addr(0) + ":1"); err == nil || !strings.Contains(err.Error(), "refused") {
		t.Errorf("the node no longer answers at its address: %q, %v", body, err)
	}

	d.Docker("run", "-d", "--name", "fixed", "--hostname", "fixed", "--network", "lan", "--ip", lanWeb, "app:1", "/app")
	s.await("the fixed address answers", lanWeb, func(host string) bool { return host == "fixed" })
	d.Docker("restart", "-t", "0", "fixed") // a jail that has served is dying for a while
	s.await("it answers after a restart", lanWeb, anyAnswer)
	d.Refused("is in use by container "+d.Docker("ps", "-q", "--filter", "name=fixed"), "run", "--rm", "--network", "lan", "--ip", lanWeb, "app:1", "true")

	d.Docker("service", "create", "--name", "pair", "--replicas", "2", "--network", "lan", "--update-monitor", "100ms", harness.ProbePath, harness.ProbePort, "app:1", "/app")
	first, second := s.await("the first address of the range answers", "10.77.0.64", anyAnswer), s.await("the second answers", "10.77.0.65", anyAnswer)
	if first == second {
		t.Errorf("%s has both addresses", first)
	}
	d.Refused("is in use by task pair.", "run", "--rm", "--network", "lan", "--ip", "10.77.0.64", "app:1", "true")
	d.ExpectSatl(0, "", "unready "+d.Running("pair")[0].ID)
	for _, line := range []string{"status pair", "health --no-trunc pair", "service ps --no-trunc pair"} {
		harness.Eventually(t, time.Minute, line+" says that nothing is withdrawn", func() bool {
			out, _ := d.Satl(strings.Fields(line)...)
			return strings.Contains(out, "clients on the LAN still reach it") && !strings.Contains(out, "withdrawn")
		})
	}
	d.Docker("service", "rm", "pair")
	d.Refused("is in use by a container", "network", "rm", "lan")
}

// A node that is cut off may still run its task, so no other node starts one with that address.
func TestFixedAddressOfALostNode(t *testing.T) {
	harness.Parallel(t)
	s := newLANSite(t, 2)
	manager, worker := s.Nodes[0], harness.Node(t, s.Nodes[1])
	s.createNetwork()
	manager.Docker("node", "update", "--availability", "pause", harness.Node(t, manager))
	manager.Docker("service", "create", "--name", "web", "--network", "name=lan,driver-opt=ipv4_address="+lanWeb,
		"--restart-delay", "1s", "--update-monitor", "100ms", "app:1", "/app")
	manager.Docker("node", "update", "--availability", "active", harness.Node(t, manager))
	first := s.await("the task answers", lanWeb, anyAnswer)

	s.Nodes[1].Kill()
	manager.AwaitTask(2*time.Minute, "web", "waits for the node", func(task harness.Task) bool {
		return strings.Contains(task.Status.Err, "is down and may still use it")
	})
	// Its administrator is wrong about it, and the task still runs.
	manager.Docker("node", "rm", "--force", worker)
	manager.AwaitTask(time.Minute, "web", "finds its address in use", func(task harness.Task) bool {
		return strings.Contains(task.Status.Err, "in use, by the machine with MAC address")
	})
	s.await("the old task is undisturbed", lanWeb, func(host string) bool { return host == first })

	s.PowerOff(1)
	s.await("the address has moved", lanWeb, func(host string) bool { return host != first })
}

// The first addresses of a subnet, which files like best, are those that nodes and other services would get.
func TestFixedAddressInTheProjectsNetwork(t *testing.T) {
	harness.Parallel(t)
	d, file := harness.NewSite(t, 1).Nodes[0], filepath.Join(t.TempDir(), "compose.yaml")
	write := func(release string) {
		harness.WriteFile(t, file, `
services:
  client:
    image: app:1
    command: /app
    deploy: {update_config: {monitor: 100ms}}
  server:
    image: app:1
    command: /app -release `+release+`
    depends_on: [client]
    networks: {default: {ipv4_address: 172.20.0.2}}
    deploy: {update_config: {monitor: 100ms, order: start-first}}
networks:
  default: {ipam: {config: [{subnet: 172.20.0.0/24}]}}
`)
	}
	d.ExpectSatl(0, "", "swarm init")
	for _, release := range []string{"one", "two"} {
		write(release)
		d.ExpectSatl(0, "stop it first in spite of start-first", "compose -p shop -f "+file+" up -d")
		client := d.OnlyContainer("shop_client").ID
		harness.Eventually(t, time.Minute, "release "+release+" answers at its address", func() bool {
			out, _, _ := d.Try("exec", client, "timeout", stretchedSeconds(time.Second), "wget", "-qO-", "172.20.0.2/release")
			return strings.TrimSpace(out) == release
		})
	}
	d.ExpectSatl(1, "only one replica", "service scale shop_server=2")
}
