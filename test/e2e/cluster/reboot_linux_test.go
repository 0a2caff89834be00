// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: runs load balancers in network namespaces with nsenter(1).

package cluster

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
	"satld/test/nettest"
	"satld/test/testutil"
)

const sharedAddr = "10.77.0.200"

// Three nodes reboot in turn behind the examples' HAProxy, and no request fails. The examples' keepalived
// keeps its address on the others (docs/guides/operations.md).
func TestRebootsBehindLoadBalancers(t *testing.T) {
	harness.Parallel(t)
	requireLoadBalancers(t)
	s := harness.NewSite(t, 3, "--apps-addr", ":9100")
	s.Join(1, "manager")
	s.Join(2, "manager")
	s.Nodes[0].CreateChecked("web", "--replicas", "2", "-p", "8080:80", "--stop-grace-period", "30s", "--restart-max-attempts", "1")
	awaitPort := func(i int, healthy bool) {
		t.Helper()
		harness.Eventually(t, time.Minute, fmt.Sprintf("the health of the port of node %d is %v", i, healthy), func() bool {
			_, err := s.Fetch(s.Addr(i) + ":9100/satl/v1/ports/8080/health")
			return healthy == (err == nil)
		})
	}
	for i := range s.Nodes {
		awaitPort(i, true)
		dir := t.TempDir()
		runExample(t, s.NodeNS(i), "keepalived.conf", "keepalived", "-nlP", "-p", dir+"/pid", "-r", dir+"/vrrp", "-f")
	}
	haproxy := runExample(t, s.ClientNS(), "haproxy.cfg", "haproxy", "-f")
	harness.Eventually(t, time.Minute, "HAProxy answers", func() bool { _, err := s.Fetch("127.0.0.1:80"); return err == nil })

	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		return harness.DialIn(ctx, s.ClientNS(), network, addr)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	report := make(chan loadgen.Report, 1)
	go func() {
		report <- loadgen.Run(ctx, loadgen.Config{Addr: "127.0.0.1:80", Rate: 20, Timeout: testutil.Scaled(4 * time.Second), Dial: dial})
	}()

	for i, d := range s.Nodes {
		var slow []net.Conn // to each task, and longer than the notice
		for n := 0; i == 0 && n < 2; n++ {
			conn, err := dial(ctx, "tcp", s.Addr(i)+":8080")
			nettest.Must(t, err)
			defer conn.Close()
			_, err = conn.Write([]byte("GET /slow?for=12s HTTP/1.0\r\n\r\n"))
			nettest.Must(t, err)
			slow = append(slow, conn)
		}
		d.Shutdown()
		if left := d.Docker("ps", "-q"); left != "" || s.Leads(i) {
			t.Errorf("after its shutdown, node %d leads or runs containers: %q", i, left)
		}
		awaitPort(i, false)
		if out, code := d.Satl("status"); code != 1 || !strings.Contains(out, "is shutting down") {
			t.Errorf("satl status exits with %d, and does not name the shutdown:\n%s", code, out)
		}
		harness.Eventually(t, time.Minute, "another node has the shared address", func() bool {
			own, err := exec.Command("ip", "-n", s.NodeNS(i), "addr").Output()
			nettest.Must(t, err)
			_, err = s.Fetch(sharedAddr + ":8080")
			return err == nil && !strings.Contains(string(own), sharedAddr)
		})
		d.Term()
		s.Cut(i, true)
		for _, conn := range slow {
			nettest.Must(t, conn.SetDeadline(time.Now().Add(testutil.Scaled(5*time.Second))))
			resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatalf("a request through the node has not ended before its shutdown: %v", err)
			}
			resp.Body.Close()
		}
		forgetKernelState(t, s, i)
		s.Cut(i, false)
		d.Start()
		awaitPort(i, true)
		for range 4 {
			if _, err := s.Fetch(s.Addr(i) + ":8080"); err != nil {
				t.Errorf("node %d says that its port works: %v", i, err)
			}
		}
		harness.Eventually(t, time.Minute, "HAProxy has the node back", func() bool {
			return strings.Contains(haproxy.String(), fmt.Sprintf("nodes/n%d is UP", i+1))
		})
	}
	stop()
	if r := <-report; len(r.Failures) > 0 || r.Requests == 0 {
		t.Errorf("%v\n%s", r, haproxy)
	}

	// Operators take a node out of service. Its applications' endpoint says so too.
	manager, node := s.Nodes[0], harness.Node(t, s.Nodes[1])
	for _, c := range [][2]string{{"--label-add=satl.ready=false", "--label-rm=satl.ready"}, {"--availability=drain", "--availability=active"}} {
		manager.Docker("node", "update", c[0], node)
		awaitPort(1, false)
		if body, err := s.Nodes[1].Get("/satl/v1/apps/shop"); err != nil || !strings.Contains(string(body), "the node is ") {
			t.Errorf("after %s, the verdict on an application is %s, %v", c[0], body, err)
		}
		manager.Docker("node", "update", c[1], node)
		awaitPort(1, true)
	}
}

// The examples keep serving while satld hangs on one node and is stopped on the other.
func TestLoadBalancersFailOpen(t *testing.T) {
	harness.Parallel(t)
	requireLoadBalancers(t)
	s := harness.NewSite(t, 2, "--apps-addr", ":9100")
	s.Join(1, "worker")
	s.Nodes[0].CreateChecked("web", "--mode", "global", "-p", "8080:80")
	awaitLog := func(log *testutil.Buffer, text string) {
		t.Helper()
		harness.Eventually(t, time.Minute, "the log says: "+text, func() bool { return strings.Contains(log.String(), text) })
	}
	var keepalived []*testutil.Buffer
	for i := range s.Nodes {
		dir := t.TempDir()
		keepalived = append(keepalived, runExample(t, s.NodeNS(i), "keepalived.conf", "keepalived", "-nlP", "-p", dir+"/pid", "-r", dir+"/vrrp", "-f"))
		awaitLog(keepalived[i], "from 100 to 150")
		awaitLog(keepalived[0], "Entering MASTER STATE")
	}
	haproxy := runExample(t, s.ClientNS(), "haproxy.cfg", "haproxy", "-f")
	awaitLog(haproxy, "open_ports/n3 is DOWN") // there is no such machine

	hung := s.Nodes[1].Cmd.Process.Pid
	harness.Signal(t, hung, syscall.SIGSTOP)
	defer harness.Signal(t, hung, syscall.SIGCONT)
	awaitLog(keepalived[1], "from 150 to 100")
	s.Nodes[0].Term()
	awaitLog(keepalived[0], "from 150 to 100")
	awaitLog(haproxy, "'nodes' has no server available")
	for _, addr := range []string{"127.0.0.1:80", sharedAddr + ":8080"} {
		for range 10 {
			if _, err := s.Fetch(addr); err != nil {
				t.Fatalf("request to %s: %v", addr, err)
			}
		}
	}
}

func requireLoadBalancers(t *testing.T) {
	t.Helper()
	for _, tool := range []string{"haproxy", "keepalived", "curl"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("SKIPPED: %v", err)
		}
	}
}

// runExample runs a command with a file of examples/one-address as its last argument, until the test ends.
func runExample(t *testing.T, ns, name string, argv ...string) *testutil.Buffer {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../examples/one-address", name))
	nettest.Must(t, err)
	file := filepath.Join(t.TempDir(), name)
	nettest.Must(t, os.WriteFile(file, []byte(strings.ReplaceAll(string(text), "192.0.2.", "10.77.0.")), 0o600))
	cmd, output := exec.Command("nsenter", append(append([]string{"--net=" + harness.NetnsDir + ns, "--"}, argv...), file)...), new(testutil.Buffer)
	cmd.Stdout, cmd.Stderr = output, output
	nettest.Must(t, cmd.Start())
	t.Cleanup(func() {
		harness.Signal(t, cmd.Process.Pid, syscall.SIGTERM)
		if err := cmd.Wait(); t.Failed() {
			t.Logf("%s in %s: %v\n%s", argv[0], ns, err, output)
		}
	})
	return output
}

// forgetKernelState ends a stopped node's shim as init does, and removes its interfaces and packet filter rules.
func forgetKernelState(t *testing.T, s *harness.Site, i int) {
	t.Helper()
	dir := s.Nodes[i].Dir + "/"
	for _, pid := range harness.ProcessesOf(dir) {
		harness.Signal(t, pid, syscall.SIGTERM)
	}
	harness.Eventually(t, 20*time.Second, "SIGTERM ends all processes of the node", func() bool { return len(harness.ProcessesOf(dir)) == 0 })
	s.IP("netns", "exec", s.NodeNS(i), "sh", "-ec", `nft flush ruleset; conntrack -F
		for type in vxlan bridge; do ip -br link show type $type | while read -r name _; do ip link del "$name"; done; done`)
}
