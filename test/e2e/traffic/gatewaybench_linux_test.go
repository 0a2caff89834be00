// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: a measurement with network namespaces and /proc.

package traffic

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/gateway"
	"satld/test/e2e/internal/harness"
)

var (
	gatewayBench  = flag.Bool("gateway", false, "also run TestGatewayBench, which writes its tables to stderr")
	gatewayCases  = flag.String("gateway-cases", "", "its events, and rates, separated by commas; empty means all")
	gatewayRounds = flag.Int("gateway-rounds", 5, "the number of rounds in its rates")
	gatewayRound  = flag.Duration("gateway-round", 1500*time.Millisecond, "how long each proxy is loaded in one of those rounds")
	h2loadProgram = flag.String("h2load", "", "path of h2load for TestGatewayBench")
)

// The hosts of the measured service. Only the rates use the second, which has no TLS.
const benchHost, benchPlainHost = "shop.test", "plain.test"

// TestGatewayBench compares the gateway with other proxies before the same tasks. It fails if the gateway loses a GET,
// or a POST in a planned event. bench/run runs it.
func TestGatewayBench(t *testing.T) {
	if !*gatewayBench {
		t.Skip("needs -gateway")
	}
	if harness.SkipReason != "" {
		t.Fatal(harness.SkipReason)
	}
	const rates = "rates"
	var names []string
	for _, e := range proxyEvents {
		names = append(names, e.name)
	}
	names = selected(t, *gatewayCases, append(names, rates)...)
	events := slices.DeleteFunc(slices.Clone(proxyEvents), func(e proxyEvent) bool { return !slices.Contains(names, e.name) })
	if len(events) > 0 {
		t.Run("failures", func(t *testing.T) { compareFailures(t, events) })
	}
	if slices.Contains(names, rates) {
		t.Run(rates, compareRates)
	}
}

// benchNode is a cluster of one node with the project shop. All proxies run in its network namespace.
type benchNode struct {
	*harness.Site
	daemon  *harness.Daemon
	file    string             // of the project
	roots   *x509.CertPool     // the cluster's CA, and the certificate of the peers
	located map[string]process // by the ID of the task
}

const benchService = "shop_web"

func newBenchNode(t *testing.T) *benchNode {
	s := harness.NewSite(t, 1, "--acme-directory=off")
	return &benchNode{
		Site: s, daemon: s.Nodes[0], file: filepath.Join(t.TempDir(), "compose.yaml"),
		roots: x509.NewCertPool(), located: make(map[string]process),
	}
}

// compose runs a command for the project. It may be called from any goroutine.
func (n *benchNode) compose(args ...string) error {
	args = append([]string{"compose", "-p", "shop", "-f", n.file}, args...)
	if out, stderr, err := n.daemon.Client(filepath.Join(harness.Bin, "satl"), nil, args...); err != nil {
		return fmt.Errorf("satl %s: %w\n%s%s", strings.Join(args, " "), err, out, stderr)
	}
	return nil
}

// up deploys a Compose file, and waits until its tasks are healthy. It may be called from any goroutine.
func (n *benchNode) up(text string) error {
	if err := os.WriteFile(n.file, []byte(text), 0o600); err != nil {
		return err
	}
	return n.compose("up", "-d", "--wait", "--resolve-image", "never")
}

// webTasks returns the processes of the tasks that the API lists as running, and as meant to run.
func (n *benchNode) webTasks() (all []process) {
	for _, task := range n.daemon.Running(benchService) {
		if _, known := n.located[task.ID]; !known {
			c, found := n.daemon.FindContainer(task.Status.ContainerStatus.ContainerID)
			if !found || !c.State.Running {
				continue
			}
			n.located[task.ID] = process{task, n.Site, 0, c.State.Pid, c.NetworkSettings.Networks["shop_default"].IPAddress + ":80"}
		}
		all = append(all, n.located[task.ID])
	}
	return all
}

func addrsOf(tasks []process) (addrs []string) {
	for _, task := range tasks {
		addrs = append(addrs, task.addr)
	}
	slices.Sort(addrs)
	return addrs
}

// gatewayPIDs returns the gateways that run in the node's network namespace.
func (n *benchNode) gatewayPIDs() (pids []int) {
	ours, err := os.Stat(harness.NetnsDir + n.NodeNS(0))
	must(n.T, err)
	for _, p := range harness.Procs() {
		if !strings.HasSuffix(p.Args, " "+gateway.Command) {
			continue
		}
		// An error means that the process has ended.
		if ns, err := os.Stat(fmt.Sprintf("/proc/%d/ns/net", p.Pid)); err == nil && os.SameFile(ns, ours) {
			pids = append(pids, p.Pid)
		}
	}
	return pids
}

// benchProxy is the gateway or one of its peers.
type benchProxy struct {
	name            string
	node            *benchNode
	pid             int
	plain, tls      int            // ports
	changeUpstreams func([]string) // nil for the gateway
}

// gateway returns the node's gateway once it serves.
func (n *benchNode) gateway(name string) *benchProxy {
	harness.Eventually(n.T, time.Minute, "the cluster has a CA for routes", func() bool {
		out, code := n.daemon.Satl("ca", "routes")
		return code == 0 && n.roots.AppendCertsFromPEM([]byte(out))
	})
	p := &benchProxy{name: name, node: n, plain: 80, tls: 443}
	p.awaitServing(benchHost)
	pids := n.gatewayPIDs()
	if len(pids) != 1 {
		n.T.Fatalf("the node has the gateways %v, want one", pids)
	}
	p.pid = pids[0]
	return p
}

func (p *benchProxy) addr(port int) string { return fmt.Sprintf("%s:%d", p.node.Addr(0), port) }

// client returns a client on another machine, which keeps one connection of HTTP/2 as a browser does.
func (p *benchProxy) client() *http.Client {
	return &http.Client{Transport: &http.Transport{
		ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: p.node.roots},
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return harness.DialIn(ctx, p.node.ClientNS(), network, p.addr(p.tls))
		},
	}}
}

func (p *benchProxy) awaitServing(host string) {
	client := p.client()
	defer client.CloseIdleConnections()
	client.Timeout = 5 * time.Second
	harness.Eventually(p.node.T, 2*time.Minute, p.name+" serves "+host, func() bool {
		_, err := askWork(p.node.T.Context(), client, http.MethodGet, host)
		return err == nil
	})
}

// askWork requests /work, and returns the name of the task that has answered.
func askWork(ctx context.Context, client *http.Client, method, host string) (string, error) {
	var order io.Reader
	if method == http.MethodPost {
		order = strings.NewReader("item=1")
	}
	req, err := http.NewRequestWithContext(ctx, method, "https://"+host+"/work", order)
	if err != nil {
		return "", err
	}
	if order != nil {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("status %d", resp.StatusCode)
	}
	body, err := io.ReadAll(resp.Body)
	return strings.TrimSpace(string(body)), err
}
