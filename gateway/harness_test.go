// SPDX-License-Identifier: BSD-2-Clause

package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"satld/internal/model/route"
	"satld/internal/util/loop"
)

// TestMain also is the gateway's process. That first adds its PID to the file that its second argument names.
func TestMain(m *testing.M) {
	if len(os.Args) != 3 || os.Args[1] != Command {
		os.Exit(m.Run())
	}
	pids, err := os.OpenFile(os.Args[2], os.O_WRONLY|os.O_APPEND, 0) //nolint:gosec // the test names it
	if err == nil {
		_, err = fmt.Fprintln(pids, os.Getpid())
	}
	if err == nil {
		err = Main(context.Background())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// node is a machine with one task. It also is the Table of its keepers.
type node struct {
	*testing.T
	ctx     context.Context
	cfg     Config
	pidFile string
	changed loop.Signal

	mu        sync.Mutex
	pool      route.Pool
	publisher string
	stopping  bool // the publisher is
}

func newNode(t *testing.T) *node {
	t.Parallel()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	n := &node{T: t, ctx: ctx, pidFile: filepath.Join(t.TempDir(), "pids")}
	n.must(os.WriteFile(n.pidFile, nil, 0o600))
	self, err := os.Executable()
	n.must(err)
	n.cfg = Config{
		StateDir: t.TempDir(), Argv: []string{self, Command, n.pidFile}, Program: "first", HTTP: n.freeAddr(), HTTPS: n.freeAddr(),
		Table: n, Redescribe: make(chan struct{}, 1), Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
	}
	t.Cleanup(func() {
		n.must(Stop(ctx, n.cfg.StateDir))
		n.awaitProcesses(0)
		if log, err := os.ReadFile(filepath.Join(dirIn(n.cfg.StateDir), logName)); err == nil && len(log) > 0 {
			t.Errorf("the gateway has logged:\n%s", log)
		}
	})
	n.runTask("ok")
	return n
}

func (n *node) must(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

func (n *node) listen(addr string) (net.Listener, error) {
	return new(net.ListenConfig).Listen(n.ctx, "tcp", addr)
}

var lastHost atomic.Uint32

// freeAddr prefers an address of its own, where no other test can get the port meanwhile. FreeBSD has only one.
func (n *node) freeAddr() netip.AddrPort {
	forking := syscall.ForkLock.RLocker() // a child would keep the socket open until its exec
	forking.Lock()
	defer forking.Unlock()
	l, err := n.listen(fmt.Sprintf("127.80.%d.%d:0", os.Getpid()%256, 1+lastHost.Add(1)%250))
	if err != nil {
		l, err = n.listen("127.0.0.1:0")
	}
	n.must(err)
	defer l.Close()
	return netip.MustParseAddrPort(l.Addr().String())
}

// runTask replaces the task by one that answers with a text.
func (n *node) runTask(text string) {
	task := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) }))
	n.Cleanup(task.Close)
	endpoint := route.Endpoint{ContainerID: text, Addr: netip.MustParseAddrPort(task.Listener.Addr().String())}
	n.change(func() { n.pool = route.Pool{Endpoints: []route.Endpoint{endpoint}} })
}

func (n *node) change(edit func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	edit()
	n.changed.Notify()
}

func (n *node) AwaitComplete(context.Context) bool { return true }
func (n *node) Changed() <-chan struct{}           { return n.changed.Next() }

func (n *node) HasService(name string) bool {
	publisher, _ := n.Publisher(n.cfg.HTTP)
	return publisher == name
}

func (n *node) RoutePool(string) route.Pool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.pool
}

func (n *node) Publisher(netip.AddrPort) (name string, stopping bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.publisher, n.stopping
}

// daemon runs a keeper until stop is called.
func (n *node) daemon(cfg Config) (k *Keeper, stop func()) {
	k = New(cfg)
	ctx, cancel := context.WithCancel(n.ctx)
	result := make(chan error, 1)
	go func() { result <- k.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		n.must(<-result)
	})
	n.Cleanup(stop)
	return k, stop
}

var plain = []route.Route{{Host: "shop.test", Plain: true}}

func directory(routes []route.Route) route.Directory {
	return route.Directory{Sites: map[string]route.Site{"web": {Routes: routes}}}
}

// serving runs a keeper, and waits until its gateway serves http://shop.test.
func (n *node) serving(cfg Config) (k *Keeper, stop func()) {
	k, stop = n.daemon(cfg)
	k.SetDirectory(directory(plain))
	n.must(k.Await(n.ctx, plain))
	return k, stop
}

func (n *node) await(what string, holds func() bool) {
	n.Helper()
	if !loop.Until(n.ctx, 5*time.Millisecond, holds) {
		n.Fatalf("timed out waiting until %s", what)
	}
}

// started returns the PIDs of all gateways so far.
func (n *node) started() (pids []int) {
	text, err := os.ReadFile(n.pidFile)
	n.must(err)
	for field := range strings.FieldsSeq(string(text)) {
		pid, err := strconv.Atoi(field)
		n.must(err)
		pids = append(pids, pid)
	}
	return pids
}

func (n *node) awaitProcesses(want int) {
	n.Helper()
	n.await(fmt.Sprint(want, " gateways run"), func() bool {
		return len(slices.DeleteFunc(n.started(), func(pid int) bool { return syscall.Kill(pid, 0) != nil })) == want
	})
}

func (n *node) expectStarts(want int) {
	n.Helper()
	if got := len(n.started()); got != want {
		n.Fatalf("%d gateways were started, want %d", got, want)
	}
}

// post sends a request that no client repeats.
func (n *node) post(transport *http.Transport, want string) error {
	req, err := http.NewRequestWithContext(n.ctx, http.MethodPost, "http://"+n.cfg.HTTP.String(), io.MultiReader(strings.NewReader("x")))
	if err != nil {
		return err
	}
	req.Host = "shop.test"
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if body, err := io.ReadAll(resp.Body); err != nil || string(body) != want {
		return errors.Join(err, fmt.Errorf("got %s %q, want %q", resp.Status, body, want))
	}
	return nil
}

var unkept = &http.Transport{DisableKeepAlives: true}

func (n *node) expectAnswer(want string) {
	n.Helper()
	n.must(n.post(unkept, want))
}

// expectNothing waits until no process, port or socket of a gateway is left.
func (n *node) expectNothing() {
	n.Helper()
	n.awaitProcesses(0)
	n.await("the port is closed", func() bool { return errors.Is(n.post(unkept, ""), syscall.ECONNREFUSED) })
	n.await("the sockets are removed", func() bool {
		sockets, err := filepath.Glob(filepath.Join(dirIn(n.cfg.StateDir), "*"+socketSuffix))
		return err == nil && len(sockets) == 0
	})
}
