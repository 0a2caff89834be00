// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: sends traffic between nodes, and changes nftables' rules for bridges.

package traffic

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/nettest"
	"satld/test/testutil"
)

// fetchFrom sends a GET request from a container, and returns the answer with its head.
func fetchFrom(ns *nettest.NS, addr string) (string, error) {
	c, err := ns.Dial("tcp", addr+":80")
	if err != nil {
		return "", err
	}
	defer c.Close()
	_, err = io.WriteString(c, "GET / HTTP/1.0\r\n\r\n")
	if err := errors.Join(err, c.SetDeadline(time.Now().Add(testutil.Scaled(3*time.Second)))); err != nil {
		return "", err
	}
	answer, err := io.ReadAll(c)
	if err == nil && !strings.HasPrefix(string(answer), "HTTP/1.0 200") {
		err = fmt.Errorf("answered %q", answer)
	}
	return string(answer), err
}

// While satld is stopped on a node, a service moves twice between two others. That node's published port, and the
// addresses that its containers use, lose no request.
func TestUpdatesBesideAbsentDaemon(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 3)
	m, w, absent := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	m.Docker("swarm", "init")
	s.Join(1, "worker")
	s.Join(2, "worker")
	// Each of the two nodes gets a task to relay for, one with br_netfilter and one without.
	nettest.Must(t, nettest.Open(t, harness.NetnsDir+s.NodeNS(1)).Do(func() error {
		if err := os.WriteFile("/proc/sys/net/bridge/bridge-nf-call-iptables", []byte("0"), 0o600); !errors.Is(err, os.ErrNotExist) {
			return err
		}
		return nil
	}))
	nodeID := func(d *harness.Daemon) string { return d.Docker("info", "--format", "{{.Swarm.NodeID}}") }
	ids := map[*harness.Daemon]string{m: nodeID(m), w: nodeID(w), absent: nodeID(absent)}
	m.Docker("network", "create", "-d", "overlay", "--attachable", "back")
	m.Docker("service", "create", "-q", "--name", "web", "-p", "8080:80", "--network", "back", "--replicas", "2", "--constraint", "node.id!="+ids[absent],
		"--label", "satl.traffic.drain=500ms", harness.ProbePath, harness.ProbePort, "--health-interval", "500ms", "--health-timeout", "10s",
		"--update-order", "start-first", "--update-parallelism", "0", "--update-monitor", "100ms", "app:1", "/app")
	vip := ""
	for _, v := range m.Service("web").Endpoint.VirtualIPs {
		if v.NetworkID == m.Docker("network", "inspect", "-f", "{{.Id}}", "back") {
			vip, _, _ = strings.Cut(v.Addr, "/")
		}
	}
	first := []string{m.Docker("ps", "-q"), w.Docker("ps", "-q")}
	absent.Docker("run", "-d", "--name", "client", "--network", "back", "app:1", "/app")
	client := stackOf(absent, "client")
	ways := map[string]func() (string, error){"the published port": func() (string, error) { return s.Fetch(s.Addr(2) + ":8080") }}
	learned := addressIn(m, first[0], "back")
	for _, addr := range []string{vip, learned, addressIn(w, first[1], "back")} {
		ways[addr] = func() (string, error) { return fetchFrom(client, addr) }
	}
	// reach waits until the port and the virtual IP have led to each of the containers.
	reach := func(containers ...string) {
		t.Helper()
		for _, way := range []string{"the published port", vip} {
			for _, id := range containers {
				harness.Eventually(t, 30*time.Second, way+" leads to "+id, func() bool { got, _ := ways[way](); return strings.Contains(got, id) })
			}
		}
	}
	reach(first...)

	absent.Term()
	stop := make(chan struct{})
	var clients sync.WaitGroup
	for way, fetch := range ways {
		clients.Go(func() {
			for !t.Failed() {
				select {
				case <-stop:
					return
				case <-time.After(20 * time.Millisecond):
				}
				if _, err := fetch(); err != nil {
					t.Errorf("%s: %v", way, err)
				}
			}
		})
	}
	stopClients := sync.OnceFunc(func() { close(stop); clients.Wait() })
	defer stopClients()
	constraint := "node.id!=" + ids[absent]
	for _, to := range []*harness.Daemon{m, w} {
		m.Docker("service", "update", "-q", "--constraint-rm", constraint, "--constraint-add", "node.id=="+ids[to], "web")
		constraint = "node.id==" + ids[to]
		harness.Eventually(t, time.Minute, "the old tasks have ended", func() bool {
			return len(strings.Fields(m.Docker("ps", "-q")+" "+w.Docker("ps", "-q"))) == 2
		})
		reach(strings.Fields(to.Docker("ps", "-q"))...)
	}
	stopClients()

	// The relays outlast a restart, and are restored after a firewall's reload.
	m.Term()
	argv := m.InNamespace("nft", "flush", "ruleset", "bridge")
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	m.Start()
	harness.Eventually(t, 30*time.Second, "the address of the manager's first task is relayed again", func() bool { _, err := ways[learned](); return err == nil })
}
