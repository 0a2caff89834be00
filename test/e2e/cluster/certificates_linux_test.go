// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: Pebble reaches the nodes through a relay into their network namespaces.

package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/nettest"
	"satld/test/testutil"
)

// Three managers and a worker get each certificate once from Pebble, and all serve it, through a change of leader.
func TestRoutesGetCertificates(t *testing.T) {
	harness.Parallel(t)
	harness.RequireTunnels(t)
	const (
		shop, brief, later = "shop.example.com", "brief.example.com", "later.example.com"
		lost, own, unknown = "lost.example.com", "own.example.com", "unknown.example.com"
		worker             = 3
	)
	s := harness.NewSite(t, 4, "--acme-directory", pebbleDirectory)
	ca := startPebble(s)
	for _, d := range s.Nodes {
		d.Term()
		d.Env = append(d.Env, "SSL_CERT_FILE="+ca.trustFile)
		d.Start()
	}
	s.Join(1, "manager")
	s.Join(2, "manager")
	s.Join(worker, "worker")
	harness.Eventually(t, time.Minute, "all managers are ready", func() bool { return s.Reachable() == 3 })
	leader := s.Leader(-1)
	follower := (leader + 1) % worker
	d := s.Nodes[follower]
	const anyKey = "-----BEGIN PRIVATE KEY-----"
	keysOfNodes := filesWith(s, anyKey)

	all := []int{0, 1, 2, worker}
	ca.point(shop, s.Addr(follower))
	ca.point(brief, s.Addr(worker))
	ca.point(later, s.Addr(worker))
	d.CreateChecked("web", "--label", "satl.route="+shop, "--constraint", "node.id=="+harness.Node(t, d))
	harness.Eventually(t, time.Minute, "the task runs", func() bool { return len(d.Running("web")) == 1 })
	task := harness.TaskHostname(d.Running("web")[0])
	setRoutes := func(hosts ...string) {
		d.Docker("service", "update", "-d", "--label-add", "satl.route="+strings.Join(hosts, ","), "web")
	}
	first := awaitSite(s, all, shop, ca.root, task)
	for _, node := range all {
		const page = "://" + shop + "/cart?item=1"
		if got, err := visit(s, node, "http"+page, nil); err != nil || got.status/100 != 3 || got.location != "https"+page {
			t.Errorf("HTTP on node %d: %+v, %v, want a redirect to HTTPS", node, got, err)
		}
		for _, scheme := range []string{"http", "https"} {
			anyCertificate := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // an unknown host has no valid one
			if got, err := visit(s, node, scheme+"://"+unknown, anyCertificate); err != nil || got.status != http.StatusNotFound {
				t.Errorf("%s for an unknown host on node %d: %+v, %v, want 404", scheme, node, got, err)
			}
		}
	}

	t.Log("a certificate from a secret")
	supplied := selfSigned(t, own, time.Now().AddDate(0, 0, -88), time.Now().AddDate(0, 0, 2))
	keyDER, err := x509.MarshalPKCS8PrivateKey(supplied.PrivateKey)
	nettest.Must(t, err)
	key := encodePEM("PRIVATE KEY", keyDER)
	secret := slices.Concat(encodePEM("CERTIFICATE", supplied.Leaf.Raw), key)
	if _, stderr, err := d.Client("docker", secret, "secret", "create", "--label", "satl.route.certificate=true", "own-tls", "-"); err != nil {
		t.Fatalf("secret create: %v: %s", err, stderr)
	}
	setRoutes(shop, own)
	awaitSite(s, all, own, supplied.Leaf, task)
	awaitStatusText(d, "the certificate of "+own+" expires", "own-tls")

	t.Log("a name that does not lead to the cluster")
	setRoutes(shop, own, lost)
	awaitStatusText(d, lost+" has no certificate that browsers trust", "the CA says:", "could not resolve")
	if n := ca.ordersOf(lost); n > 2 { // the third is due after two minutes
		t.Errorf("%d orders for a name that fails", n)
	}

	t.Log("the leader is killed")
	ca.brief.Store(true)
	setRoutes(shop, own, brief)
	awaitSite(s, []int{worker}, brief, ca.briefRoot, task)
	s.Nodes[leader].Kill()
	ca.brief.Store(false)
	s.Leader(leader)
	setRoutes(shop, own, brief, later)
	alive := slices.DeleteFunc(slices.Clone(all), func(node int) bool { return node == leader })
	awaitSite(s, alive, later, ca.root, task)
	awaitSite(s, alive, brief, ca.root, task)
	if now := awaitSite(s, all, shop, ca.root, task); !now.Equal(first) {
		t.Errorf("%s has another certificate after the change of leader", shop)
	}
	s.Nodes[leader].Start()
	awaitSite(s, all, later, ca.root, task)

	for name, want := range map[string]int{shop: 1, later: 1, own: 0, unknown: 0} {
		if got := ca.ordersOf(name); got != want {
			t.Errorf("%d orders for %s, want %d", got, name, want)
		}
	}
	for _, text := range []string{anyKey, strings.Split(string(key), "\n")[2], string(keyDER)} {
		for _, file := range filesWith(s, text) {
			if text != anyKey || !slices.Contains(keysOfNodes, file) {
				t.Errorf("%s has a private key in plain text", file)
			}
		}
	}
}

// filesWith returns the files of all nodes, including their logs, that contain a text.
func filesWith(s *harness.Site, text string) (files []string) {
	for _, d := range s.Nodes {
		files = append(files, testutil.FindText(s.T, d.Dir, text)...)
	}
	return files
}

func awaitStatusText(d *harness.Daemon, texts ...string) {
	d.T.Helper()
	awaitNoError(d.T, func() error {
		out, _ := d.Satl("status", "web")
		flowing := strings.Join(strings.Fields(out), " ")
		for _, text := range texts {
			if !strings.Contains(flowing, text) {
				return fmt.Errorf("the status lacks %q:\n%s", text, out)
			}
		}
		return nil
	})
}

// awaitSite waits until some nodes answer for a host from a task, with the same certificate of a root, and returns that.
func awaitSite(s *harness.Site, nodes []int, host string, root *x509.Certificate, task string) (leaf *x509.Certificate) {
	s.T.Helper()
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AddCert(root)
	awaitNoError(s.T, func() error {
		leaf = nil
		for _, node := range nodes {
			got, err := visit(s, node, "https://"+host, trust)
			switch {
			case err != nil:
				return fmt.Errorf("node %d: %w", node, err)
			case got.status != http.StatusOK || got.body != task:
				return fmt.Errorf("node %d answers for %s with %d %q, want the task %s", node, host, got.status, got.body, task)
			case leaf != nil && !leaf.Equal(got.leaf):
				return fmt.Errorf("node %d has another certificate for %s", node, host)
			}
			leaf = got.leaf
		}
		return nil
	})
	return leaf
}

func awaitNoError(t *testing.T, check func() error) {
	t.Helper()
	for start := time.Now(); ; {
		looked := time.Now()
		err := check()
		if err == nil {
			return
		}
		if testutil.Expired(start, 40*time.Second) {
			t.Fatal(err)
		}
		testutil.Pause(looked)
	}
}

type visited struct {
	status         int
	location, body string
	leaf           *x509.Certificate
}

// visit sends a request to a node, whatever the host of its URL.
func visit(s *harness.Site, node int, url string, trust *tls.Config) (visited, error) {
	transport := &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true, DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		_, port, _ := strings.Cut(addr, ":")
		return harness.DialIn(ctx, s.ClientNS(), network, net.JoinHostPort(s.Addr(node), port))
	}}
	client := http.Client{
		Transport: transport, Timeout: testutil.Scaled(10 * time.Second),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Get(url)
	if err != nil {
		return visited{}, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	got := visited{status: resp.StatusCode, location: resp.Header.Get("Location"), body: strings.TrimSpace(string(body))}
	if resp.TLS != nil {
		got.leaf = resp.TLS.PeerCertificates[0]
	}
	return got, err
}
