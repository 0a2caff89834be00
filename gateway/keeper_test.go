// SPDX-License-Identifier: BSD-2-Clause

package gateway

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"satld/internal/model/nodefault"
	"satld/internal/model/route"
)

func TestRunsOnlyWhileARouteExists(t *testing.T) {
	n := newNode(t)
	k, _ := n.daemon(n.cfg)
	k.SetDirectory(route.Directory{})
	n.must(k.awaitOutcome(n.ctx, func(o outcome) bool { return o.table.Services != nil }))
	n.expectStarts(0)
	n.expectNothing()

	k.SetDirectory(directory(plain))
	n.must(k.Await(n.ctx, plain))
	n.expectAnswer("ok")
	n.runTask("next")
	n.must(k.Flush(n.ctx))
	n.expectAnswer("next")

	k.SetDirectory(route.Directory{})
	n.expectNothing()
	n.expectStarts(1)
}

func TestGatewayHasNoRoot(t *testing.T) {
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		t.Skip("needs root and /proc")
	}
	n := newNode(t)
	n.serving(n.cfg)
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.started()[0]))
	n.must(err)
	for _, field := range []string{"Uid:", "Gid:"} {
		if !strings.Contains(string(status), field+strings.Repeat("\t65534", 4)) {
			t.Errorf("%s is not that of nobody:\n%s", field, status)
		}
	}
}

func TestGatewayOutlivesTheDaemon(t *testing.T) {
	n := newNode(t)
	_, stop := n.serving(n.cfg)
	stop()
	n.expectAnswer("ok")

	n.runTask("next")
	k, stop := n.daemon(n.cfg) // the cluster says nothing
	n.must(k.Await(n.ctx, plain))
	n.expectAnswer("next")
	n.expectStarts(1)

	stop()
	n.must(Stop(n.ctx, n.cfg.StateDir))
	n.expectNothing()
}

func TestUpgradeLosesNoRequest(t *testing.T) {
	n := newNode(t)
	_, stop := n.serving(n.cfg)
	var clients sync.WaitGroup
	var done atomic.Bool
	defer clients.Wait()
	defer done.Store(true)
	for _, transport := range []*http.Transport{unkept, unkept, {}, {}} {
		clients.Go(func() {
			defer transport.CloseIdleConnections()
			for !done.Load() {
				if err := n.post(transport, "ok"); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for _, program := range []string{"second", "third"} {
		stop()
		cfg := n.cfg
		cfg.Program = program
		_, stop = n.serving(cfg)
		n.awaitProcesses(1)
	}
	n.expectStarts(3)
}

func TestOldGatewayStaysIfTheNewOneDoesNotStart(t *testing.T) {
	n := newNode(t)
	_, stop := n.serving(n.cfg)
	stop()
	cfg := n.cfg
	cfg.Program, cfg.Argv = "broken", []string{"false"}
	k, _ := n.daemon(cfg)
	n.awaitFault(k, "does not start")
	n.expectAnswer("ok")
}

func TestKilledGatewayReturns(t *testing.T) {
	n := newNode(t)
	n.serving(n.cfg)
	for i := range 2 {
		pid := n.started()[i]
		n.must(syscall.Kill(pid, syscall.SIGKILL))
		n.await("it has ended", func() bool { return syscall.Kill(pid, 0) != nil })
		n.expectAnswer("ok") // the connection waits for the next one
	}
	n.expectStarts(3)
}

func TestFrozenGatewayIsReplaced(t *testing.T) {
	for name, routes := range map[string]int{"small order": 0, "order that fills the socket": 50_000} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			k, _ := n.serving(n.cfg)
			frozen := n.started()[0]
			n.must(syscall.Kill(frozen, syscall.SIGSTOP))
			more := slices.Clone(plain)
			for i := range routes {
				more = append(more, route.Route{Host: fmt.Sprintf("%d.test", i), Plain: true})
			}
			k.SetDirectory(directory(more))
			n.awaitProcesses(2)
			answer := n.post(unkept, "ok")
			n.must(errors.Join(answer, syscall.Kill(frozen, syscall.SIGCONT)))
			n.awaitProcesses(1)
		})
	}
}

func TestShutDown(t *testing.T) {
	n := newNode(t)
	k, _ := n.daemon(n.cfg)
	k.SetDirectory(directory(plain))
	n.awaitProcesses(1) // it may still be starting
	n.must(k.ShutDown(n.ctx))
	if err := n.post(unkept, "ok"); err == nil {
		t.Error("it still serves")
	}
	n.expectNothing()
}

func (n *node) awaitFault(k *Keeper, want string) {
	n.Helper()
	n.await(fmt.Sprintf("the fault is %q", want), func() bool {
		labels := make(map[string]string)
		k.AddLabels(labels)
		fault := labels[string(nodefault.GatewayHTTP)]
		return fault == want || want != "" && strings.Contains(fault, want)
	})
}

func TestGatewayThatStaysFrozenIsKilled(t *testing.T) {
	n := newNode(t)
	k := New(n.cfg)
	k.killAfter = 0
	k.SetDirectory(directory(plain))
	ctx, cancel := context.WithCancel(n.ctx)
	ended := make(chan error, 1)
	go func() { ended <- k.Run(ctx) }()
	defer func() { cancel(); n.must(<-ended) }()
	n.must(k.Await(n.ctx, plain))
	frozen := n.started()[0]
	n.must(syscall.Kill(frozen, syscall.SIGSTOP))
	n.await("it is gone", func() bool { return syscall.Kill(frozen, 0) != nil })
	n.expectAnswer("ok")
}

func TestPublisherKeepsItsPort(t *testing.T) {
	n := newNode(t)
	k, _ := n.serving(n.cfg)
	n.change(func() { n.publisher = "caddy" })
	n.awaitFault(k, "service caddy publishes port")
	if err := k.Await(n.ctx, plain); err == nil || !strings.Contains(err.Error(), "caddy") {
		t.Errorf("Await: %v", err)
	}
	n.expectNothing()
	n.change(func() { n.stopping = true })
	n.awaitFault(k, "")
	n.expectNothing()
	n.change(func() { n.publisher, n.stopping = "", false })
	n.must(k.Await(n.ctx, plain))
	n.expectAnswer("ok")
}

func TestNeighbourKeepsItsPort(t *testing.T) {
	n := newNode(t)
	neighbour, err := n.listen(n.cfg.HTTP.String())
	n.must(err)
	defer neighbour.Close()
	k, _ := n.daemon(n.cfg)
	k.SetDirectory(directory(plain))
	n.awaitFault(k, "another program listens on port")
	n.expectStarts(0)
}

func TestNeighbourMayRestart(t *testing.T) {
	n := newNode(t)
	neighbour, err := n.listen(n.cfg.HTTP.String())
	n.must(err)
	p, start := newPort(n.cfg.HTTP, false, nodefault.GatewayHTTP), time.Now()
	defer p.close()
	p.claim(n, start)
	p.claim(n, start.Add(neighbourAfter))
	neighbour.Close()
	n.expectNothing()
	if p.claim(n, start.Add(neighbourAfter+vacantAfter-time.Millisecond)); p.sockets != nil || p.problem() == nil {
		t.Fatal("the port was taken during the restart")
	}
	n.expectNothing()
	if p.claim(n, start.Add(neighbourAfter+vacantAfter)); p.sockets == nil || p.problem() != nil {
		t.Errorf("the vacant port was not taken: %v", p.problem())
	}
}

// certificate returns one whose serial number is its version.
func (n *node) certificate(version uint64) route.Certificate {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	n.must(err)
	template := &x509.Certificate{SerialNumber: new(big.Int).SetUint64(version)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	n.must(err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	n.must(err)
	text := slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	return route.Certificate{Version: version, PEM: text}
}

func (n *node) servedVersion(addr netip.AddrPort) uint64 {
	dialer := tls.Dialer{Config: &tls.Config{ServerName: "shop.test", InsecureSkipVerify: true}} //nolint:gosec // only the serial number matters
	c, err := dialer.DialContext(n.ctx, "tcp", addr.String())
	n.must(err)
	defer c.Close()
	return c.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber.Uint64()
}

func TestCertificates(t *testing.T) {
	n := newNode(t)
	var stored atomic.Pointer[route.Certificate]
	var refused atomic.Bool
	cfg := n.cfg
	cfg.Fetch = func(_ context.Context, hosts []string) (map[string]route.Certificate, error) {
		if c := stored.Load(); c != nil {
			return map[string]route.Certificate{hosts[0]: *c}, nil
		}
		refused.Store(true)
		return nil, errors.New("no leader")
	}
	secure := []route.Route{{Host: "shop.test"}}
	announce := func(k *Keeper, version uint64) {
		d := directory(secure)
		d.Certificates = map[string]uint64{"shop.test": version}
		k.SetDirectory(d)
	}
	k, stop := n.daemon(cfg)
	announce(k, 1)
	n.await("a fetch has failed", refused.Load)
	for _, version := range []uint64{1, 2} {
		stored.Store(new(n.certificate(version)))
		announce(k, version)
		n.must(k.Await(n.ctx, secure))
		n.await("the certificate is served", func() bool { return n.servedVersion(cfg.HTTPS) == version })
	}

	stop()
	stored.Store(nil)
	cfg.Program = "second"
	k, _ = n.daemon(cfg)
	announce(k, 2)
	n.must(k.Await(n.ctx, secure))
	if got := n.servedVersion(cfg.HTTPS); got != 2 {
		t.Errorf("after an upgrade without a leader, version %d is served", got)
	}
	n.expectStarts(2)
}
