// SPDX-License-Identifier: BSD-2-Clause

package proxy

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"satld/internal/model/route"
)

const shop = "shop.test"

// rig is a gateway with its tasks and a client, on loopback sockets or on pipes.
type rig struct {
	*testing.T
	proxy  *Proxy
	server *Server
	front  netip.AddrPort
	client *http.Client

	piped     bool
	listeners sync.Map // of pipes, by address
	lastPort  uint16
}

func onSockets(t *testing.T, cfg Config) *rig { return (&rig{T: t}).start(cfg) }

// onPipes runs a test on a virtual clock.
func onPipes(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, piped: true}
		test(r.start(Config{Dial: r.dial}))
	})
}

func (r *rig) start(cfg Config) *rig {
	cfg.Log = slog.New(slog.NewTextHandler(r.Output(), nil))
	r.proxy = New(cfg)
	r.server = NewServer(r.proxy, 2*MaxWaiting*10)
	r.front = r.serve(r.server, r.listen(), false)
	r.client = r.clientOf(r.front, (*http.Protocols).SetHTTP1)
	return r
}

func (r *rig) serve(s *Server, l net.Listener, withTLS bool) netip.AddrPort {
	s.Serve(l, withTLS, func(err error) { r.Errorf("serve: %v", err) })
	r.Cleanup(func() {
		s.Retire()
		s.plain.Close()
		s.tls.Close()
	})
	return addrPortOf(l)
}

func addrPortOf(l net.Listener) netip.AddrPort { return netip.MustParseAddrPort(l.Addr().String()) }

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) listen() net.Listener {
	if !r.piped {
		l, err := new(net.ListenConfig).Listen(r.Context(), "tcp", "127.0.0.1:0")
		r.must(err)
		return l
	}
	r.lastPort++
	l := &pipeListener{addr: &net.TCPAddr{IP: net.IP{127, 0, 0, 1}, Port: int(r.lastPort)}, conns: make(chan net.Conn)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	r.listeners.Store(addrPortOf(l), l)
	return l
}

func (r *rig) dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	found, isPipe := r.listeners.Load(to)
	if !isPipe {
		return dial(ctx, to)
	}
	l := found.(*pipeListener)
	near, far := net.Pipe()
	select {
	case l.conns <- far:
		return near, nil
	case <-l.ctx.Done():
		return nil, syscall.ECONNREFUSED
	}
}

type pipeListener struct {
	addr   net.Addr
	conns  chan net.Conn
	ctx    context.Context
	cancel func()
}

func (l *pipeListener) Addr() net.Addr { return l.addr }

func (l *pipeListener) Close() error {
	l.cancel()
	return nil
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// clientOf returns a client that sends all requests to one address, and follows no redirect.
func (r *rig) clientOf(addr netip.AddrPort, protocol func(*http.Protocols, bool)) *http.Client {
	transport := &http.Transport{
		Protocols:   new(http.Protocols),
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return r.dial(ctx, addr) },
	}
	protocol(transport.Protocols, true)
	r.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

func (r *rig) useHTTP2() { r.client = r.clientOf(r.front, (*http.Protocols).SetUnencryptedHTTP2) }

// inBothVersions runs a test with a client of HTTP/1.1, and with one of HTTP/2.
func inBothVersions(t *testing.T, test func(*rig)) {
	t.Run("HTTP1", func(t *testing.T) { test(onSockets(t, Config{})) })
	t.Run("HTTP2", func(t *testing.T) {
		r := onSockets(t, Config{})
		r.useHTTP2()
		test(r)
	})
}

// task is a server behind the gateway.
type task struct {
	route.Endpoint
	server         *http.Server
	requests, open atomic.Int32
}

func (r *rig) task(handle http.HandlerFunc) *task {
	l, t := r.listen(), new(task)
	t.Endpoint = route.Endpoint{ContainerID: l.Addr().String(), Addr: addrPortOf(l)}
	t.server = &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			t.requests.Add(1)
			handle(w, req)
		}),
		ConnState: func(_ net.Conn, state http.ConnState) {
			t.open.Add(map[http.ConnState]int32{http.StateNew: 1, http.StateClosed: -1}[state])
		},
		Protocols: new(http.Protocols), ReadHeaderTimeout: headerTimeout,
	}
	t.server.Protocols.SetHTTP1(true)
	t.server.Protocols.SetUnencryptedHTTP2(true)
	var serving sync.WaitGroup
	serving.Go(func() { _ = t.server.Serve(l) }) // it ends with Close
	r.Cleanup(func() {
		t.server.Close()
		serving.Wait()
	})
	return t
}

func (t *task) as(state route.State) route.Endpoint {
	e := t.Endpoint
	e.State = state
	return e
}

// refusing returns an endpoint at which nothing listens. It needs pipes, because another program could get a free port.
func (r *rig) refusing() route.Endpoint {
	l := r.listen()
	l.Close()
	return route.Endpoint{ContainerID: l.Addr().String(), Addr: addrPortOf(l)}
}

func (r *rig) service(id, routes string, endpoints ...route.Endpoint) {
	parsed, err := route.Parse(routes)
	r.must(err)
	r.proxy.Apply(Table{Services: map[string]*Service{id: {route.Site{Routes: parsed}, route.Pool{Endpoints: endpoints}}}})
}

// pool sets the tasks of http://shop.test.
func (r *rig) pool(endpoints ...route.Endpoint) { r.service("web", "http://"+shop, endpoints...) }

func says(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) }
}

func fails(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "from the task", status) }
}

func echoes(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	fmt.Fprintf(w, "%s %s", req.Method, body)
}

func breaks(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

func hangs(_ http.ResponseWriter, req *http.Request) {
	_, _ = io.Copy(io.Discard, req.Body) // only then does the server notice the end of the connection
	<-req.Context().Done()
}

type answer struct {
	status int
	body   string
	header http.Header
	err    error
}

func answerOf(resp *http.Response, err error) answer {
	if err != nil {
		return answer{err: err}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return answer{resp.StatusCode, string(body), resp.Header, err}
}

func (r *rig) request(method, url string, body io.Reader) *http.Request {
	if strings.HasPrefix(url, "/") {
		url = "http://" + shop + url
	}
	req, err := http.NewRequestWithContext(r.Context(), method, url, body)
	if err != nil {
		panic(err)
	}
	return req
}

func (r *rig) send(req *http.Request) answer {
	return answerOf(r.client.Do(req)) //nolint:bodyclose // answerOf does
}

func (r *rig) do(method, url, body string) answer {
	return r.send(r.request(method, url, strings.NewReader(body)))
}

func (r *rig) get(url string) answer { return r.do(http.MethodGet, url, "") }

// begin sends a request in the background, and returns when it has got as far as it can. It needs pipes.
func (r *rig) begin(method, body string) <-chan answer {
	result := make(chan answer, 1)
	go func() { result <- r.do(method, "/", body) }()
	synctest.Wait()
	return result
}

// expect checks the status of an answer, and its body unless that is "".
func (r *rig) expect(a answer, status int, body string) {
	r.Helper()
	if a.err != nil || a.status != status || body != "" && a.body != body {
		r.Fatalf("got %d %q (%v), want %d %q", a.status, a.body, a.err, status, body)
	}
}

// wire is a connection on which a test writes what no client library would.
type wire struct {
	net.Conn
	in *bufio.Reader
}

func (r *rig) connect(addr netip.AddrPort, text string) wire {
	c, err := r.dial(r.Context(), addr)
	r.must(err)
	r.Cleanup(func() { c.Close() })
	if text != "" {
		_, err = io.WriteString(c, text)
		r.must(err)
	}
	return wire{c, bufio.NewReader(c)}
}

func (w wire) answer() answer {
	return answerOf(http.ReadResponse(w.in, nil)) //nolint:bodyclose // answerOf does
}

// head returns the text of a request for shop.test up to its body.
func head(line string, fields ...string) string {
	return strings.Join(append([]string{line + " HTTP/1.1", "Host: " + shop}, fields...), "\r\n") + "\r\n\r\n"
}
