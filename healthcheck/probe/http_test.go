// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"

	"satld/test/fieldcase"
	"satld/test/testutil"
)

var own = netip.MustParseAddr("127.0.0.1")

// patience is a timeout that only a hang exceeds, also on a slow machine.
const patience = 20 * time.Second

// raw listens on a port and calls serve for each connection, until the test ends.
func raw(t *testing.T, serve func(conn net.Conn, in *bufio.Reader)) (port uint16) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	end, ended := context.WithCancel(context.Background())
	t.Cleanup(func() { l.Close(); ended(); wg.Wait() })
	wg.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				defer conn.Close()
				defer context.AfterFunc(end, func() { conn.Close() })()
				serve(conn, bufio.NewReader(conn))
			})
		}
	})
	return portOf(l.Addr())
}

func portOf(a net.Addr) uint16 { return uint16(a.(*net.TCPAddr).Port) }

// says answers each request with text and keeps the connection open until the other
// side closes it.
func says(text string) func(net.Conn, *bufio.Reader) {
	return func(conn net.Conn, in *bufio.Reader) {
		if _, err := http.ReadRequest(in); err == nil {
			io.WriteString(conn, text)
			io.Copy(io.Discard, in)
		}
	}
}

// served starts an HTTP server.
func served(t *testing.T, h http.HandlerFunc) (port uint16) {
	t.Helper()
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return portOf(s.Listener.Addr())
}

// httpProbe returns a probe of this host that the usual codes pass.
func httpProbe(port uint16) *HTTP {
	return &HTTP{Target: Target{Addr: own}, Port: port, Path: "/health?a=b", Pass: Codes{{200, 399}}}
}

// noneLeft fails the test if do leaves goroutines behind.
func noneLeft(t *testing.T, do func()) {
	t.Helper()
	before := runtime.NumGoroutine()
	do()
	for deadline := time.Now().Add(patience); runtime.NumGoroutine() > before; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			buf := make([]byte, 1<<16)
			t.Fatalf("%d goroutines became %d:\n%s", before, runtime.NumGoroutine(), buf[:runtime.Stack(buf, true)])
		}
	}
}

// exchange is what a server does with the request of a probe, and the result.
type exchange struct {
	name    string
	serve   func(net.Conn, *bufio.Reader)
	pass    Codes         // nil: the usual ones
	timeout time.Duration // 0: long
	code    int
	word    string
	by      Answerer
	output  string // begins with
}

func (c exchange) test(t *testing.T) {
	p := httpProbe(raw(t, c.serve))
	if c.pass != nil {
		p.Pass = c.pass
	}
	if c.timeout == 0 {
		c.timeout = patience
	}
	noneLeft(t, func() {
		begun := time.Now()
		r := p.Attempt(t.Context(), within(c.timeout, Plain))
		if r.ExitCode != c.code || r.Outcome != c.word || r.By != c.by || !strings.HasPrefix(r.Output, c.output) {
			t.Errorf("%+v, want %d %s by %s: %s", r, c.code, c.word, c.by, c.output)
		}
		if !utf8.ValidString(r.Output) || len(r.Output) > MaxOutput || strings.Contains(r.Output, "127.0.0.1") || strings.Contains(r.Output, "192.0.2.1") {
			t.Errorf("output %q", r.Output)
		}
		if (r.Answer != nil) != (c.code == 1 && r.Outcome != "malformed" && c.by == Application) {
			t.Errorf("answer %+v", r.Answer)
		}
		if r.Start.Before(begun) || r.End.Before(r.Start) || c.code == -1 && r.End.Sub(r.Start) < c.timeout || c.code != -1 && r.End.Sub(r.Start) > patience/2 {
			t.Errorf("from %v to %v", r.Start.Sub(begun), r.End.Sub(begun))
		}
	})
}

// redirectRow is a redirect that answers an HTTP probe.
type redirectRow struct {
	Status   int    `yaml:"status"`
	Location string `yaml:"location"`
	PassOn   string `yaml:"pass-on"` // satl.health.http.pass
	Passed   bool   `yaml:"passed"`
}

func TestRedirects(t *testing.T) {
	fieldcase.Run(t, "redirects", func(t *testing.T, row redirectRow) {
		pass, err := ParseCodes(row.PassOn)
		if err != nil {
			t.Fatal(err)
		}
		exchange{
			serve: says(fmt.Sprintf("HTTP/1.1 %d x\r\nLocation: %s\r\nContent-Length: 0\r\n\r\n", row.Status, row.Location)),
			pass:  pass, code: map[bool]int{true: 0, false: 1}[row.Passed], word: strconv.Itoa(row.Status), by: Application,
			output: fmt.Sprintf("HTTP %d %s (redirect not followed)", row.Status, http.StatusText(row.Status)),
		}.test(t)
	})
}

// TestHTTPAnswers checks the results of all kinds of answers.
func TestHTTPAnswers(t *testing.T) {
	const head = "HTTP/1.1 200 OK\r\n"
	for _, c := range []exchange{
		{name: "200", serve: says(head + "Content-Length: 2\r\n\r\nok"), word: "200", by: Application, output: "HTTP 200 OK"},
		{name: "HTTP/1.0", serve: says("HTTP/1.0 204 Nothing here\r\n\r\n"), word: "204", by: Application, output: "HTTP 204 No Content"},
		{name: "503 with a body", serve: says("HTTP/1.1 503 x\r\nContent-Length: 20\r\n\r\ndatabase unavailable"), code: 1, word: "503", by: Application, output: "HTTP 503 Service Unavailable: database unavailable"},
		{name: "404 in chunks", serve: says("HTTP/1.1 404 x\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nnot\r\n6\r\n there\r\n0\r\n\r\n"), code: 1, word: "404", by: Application, output: "HTTP 404 Not Found: not there"},
		{name: "an unknown code", serve: says("HTTP/1.1 599\r\n\r\n"), code: 1, word: "599", by: Application, output: "HTTP 599"},
		{name: "interim responses first", serve: says("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </>\r\n\r\n" + head + "\r\n"), word: "200", by: Application, output: "HTTP 200 OK"},
		{name: "nothing but interim responses", serve: says(strings.Repeat("HTTP/1.1 100 Continue\r\n\r\n", 99)), code: 1, word: "malformed", by: Application, output: "the response is not HTTP: too many interim responses"},
		{name: "upgrade", serve: says("HTTP/1.1 101 Switching Protocols\r\n\r\n"), code: 1, word: "101", by: Application, output: "HTTP 101"},
		{name: "hangs", serve: says(""), timeout: 300 * time.Millisecond, code: -1, word: "timed_out", by: Nothing, output: "Health check exceeded timeout (300ms): wait for the response"},
		{name: "half a status line", serve: says("HTTP/1.1 20"), timeout: 300 * time.Millisecond, code: -1, word: "timed_out", by: Nothing, output: "Health check exceeded timeout (300ms)"},
		{name: "half a header", serve: says(head + "X: "), timeout: 300 * time.Millisecond, code: -1, word: "timed_out", by: Nothing, output: "Health check exceeded timeout (300ms)"},
		{name: "closes at once", serve: func(conn net.Conn, _ *bufio.Reader) { conn.(*net.TCPConn).CloseWrite(); io.Copy(io.Discard, conn) }, code: 1, word: "closed", by: Nothing, output: "wait for the response: connection closed"},
		{name: "closes in its header", serve: func(conn net.Conn, in *bufio.Reader) {
			http.ReadRequest(in)
			io.WriteString(conn, head+"X: ")
		}, code: 1, word: "closed", by: Nothing, output: "wait for the response: connection closed"},
		{name: "resets", serve: func(conn net.Conn, in *bufio.Reader) {
			http.ReadRequest(in)
			conn.(*net.TCPConn).SetLinger(0)
		}, code: 1, word: "reset", by: Nothing, output: "wait for the response: connection reset by peer"},
		{name: "another protocol", serve: says("SSH-2.0-OpenSSH_9.6\r\n"), code: 1, word: "malformed", by: Application, output: "the response is not HTTP"},
		{name: "a large header (case clients-9)", serve: says(head + "X: " + strings.Repeat("x", 70_000) + "\r\n\r\n"), word: "200", by: Application, output: "HTTP 200 OK"},
		{name: "an endless header", serve: func(conn net.Conn, in *bufio.Reader) {
			http.ReadRequest(in)
			io.WriteString(conn, head)
			for {
				if _, err := io.WriteString(conn, "X: 0123456789\r\n"); err != nil {
					return
				}
			}
		}, code: 1, word: "malformed", by: Application, output: "the header of the response is longer than 1048576 bytes"},
		{name: "a body that is no text", serve: says("HTTP/1.1 500 x\r\nContent-Length: 4\r\n\r\n\xff\x00a\xc3"), code: 1, word: "500", by: Application, output: "HTTP 500 Internal Server Error: \ufffd\x00a\ufffd"},
		{name: "a failing body that never ends", serve: says("HTTP/1.1 500 x\r\n\r\nboom"), code: 1, word: "500", by: Application, output: "HTTP 500 Internal Server Error: boom"},
	} {
		t.Run(c.name, c.test)
	}
}

// TestHTTPBodies is case probe-8: the result does not wait for the body, and only a
// limited part of it is read.
func TestHTTPBodies(t *testing.T) {
	var sent atomic.Int64
	body := bytes.Repeat([]byte("x"), 1<<16)
	endless := func(w http.ResponseWriter, r *http.Request) {
		if code, _ := strconv.Atoi(r.URL.Query().Get("a")); code != 0 {
			w.WriteHeader(code)
		}
		w.(http.Flusher).Flush()
		for r.Context().Err() == nil {
			n, err := w.Write(body)
			if sent.Add(int64(n)); err != nil {
				return
			}
		}
	}
	trickle := func(w http.ResponseWriter, r *http.Request) {
		for r.Context().Err() == nil {
			if _, err := w.Write(body[:1]); err != nil {
				return
			}
			w.(http.Flusher).Flush()
			time.Sleep(50 * time.Millisecond)
		}
	}
	big := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(5<<20))
		for range 5 << 4 {
			w.Write(body)
		}
	}
	for name, h := range map[string]http.HandlerFunc{"5 MiB": big, "1 byte at a time": trickle, "endless": endless} {
		t.Run(name, func(t *testing.T) {
			p := httpProbe(served(t, h))
			for range 5 {
				if r := p.Attempt(t.Context(), within(patience, Plain)); !r.Passed() || r.Output != "HTTP 200 OK" {
					t.Fatalf("%+v", r)
				}
			}
			// The best of five, because the machine may be busy.
			best := patience
			for range 5 {
				begun := time.Now()
				p.Attempt(t.Context(), within(patience, Plain))
				best = min(best, time.Since(begun))
			}
			if best > testutil.Scaled(200*time.Millisecond) {
				t.Errorf("the verdict takes %v", best)
			}
		})
	}
	t.Run("of a failure", func(t *testing.T) {
		p := httpProbe(served(t, endless))
		p.Path = "/?a=500"
		r := p.Attempt(t.Context(), within(patience, Plain))
		if r.ExitCode != 1 || len(r.Output) != MaxOutput || len(r.Answer.Body) != MaxBody || r.Answer.Status != 500 {
			t.Errorf("%d bytes of output, answer %+v", len(r.Output), r.Answer)
		}
	})
}

// counting counts the bytes read from a connection.
type counting struct {
	net.Conn
	n *atomic.Int64
}

func (c counting) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.n.Add(int64(n))
	return n, err
}

func (c counting) SetLinger(sec int) error { return c.Conn.(*net.TCPConn).SetLinger(sec) }

// TestHTTPReadsLittle checks that only a limited part of an endless response is read.
func TestHTTPReadsLittle(t *testing.T) {
	port := served(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.WriteHeader(500)
		for {
			if _, err := w.Write(bytes.Repeat([]byte("y"), 1<<16)); err != nil {
				return
			}
		}
	})
	var n atomic.Int64
	p := httpProbe(port)
	p.Target.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return counting{conn, &n}, err
	}
	r := p.Attempt(t.Context(), within(patience, Plain))
	if r.Outcome != "500" || r.Answer.ContentType != "text/plain; charset=utf-8" || n.Load() > maxSkip+16<<10 {
		t.Errorf("%s, %d bytes read", r.Outcome, n.Load())
	}
}

// TestHTTPRequest checks the request that a server gets.
func TestHTTPRequest(t *testing.T) {
	seen := make(chan *http.Request, 1)
	port := served(t, func(_ http.ResponseWriter, r *http.Request) { seen <- r })
	p := httpProbe(port)
	r := p.Attempt(t.Context(), within(patience, Plain))
	got := <-seen
	if !r.Passed() || got.Method != "GET" || got.RequestURI != "/health?a=b" || got.Proto != "HTTP/1.1" || !got.Close ||
		got.Host != fmt.Sprintf("127.0.0.1:%d", port) || got.Header.Get("X-Forwarded-Proto") != "https" || got.Header.Get("Accept-Encoding") != "" {
		t.Errorf("%+v: %+v", r, got)
	}
	p.Header = []Header{{"Host", "shop.example"}, {"X-Forwarded-Proto", "http"}, {"Authorization", "Basic"}}
	p.Attempt(t.Context(), within(patience, Plain))
	got = <-seen
	if got.Host != "shop.example" || len(got.Header["X-Forwarded-Proto"]) != 1 || got.Header.Get("X-Forwarded-Proto") != "http" || got.Header.Get("Authorization") != "Basic" {
		t.Errorf("%+v", got)
	}
	for addr, host := range map[string]string{"10.88.0.5": "Host: 10.88.0.5\r\n", "fd00::5": "Host: [fd00::5]\r\n"} {
		p := &HTTP{Path: "/", Port: 80}
		if got := string(p.Request(netip.MustParseAddr(addr))); !strings.Contains(got, host) {
			t.Errorf("%q", got)
		}
	}
}

// An application that listens on IPv6 only is probed there.
func TestIPv6Only(t *testing.T) {
	l, err := net.Listen("tcp6", "[::1]:0")
	if err != nil {
		t.Skipf("SKIPPED: this host has no IPv6: %v", err)
	}
	hosts := make(chan string, 1)
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { hosts <- r.Host })}
	go func() { _ = server.Serve(l) }()
	defer server.Close()
	port := l.Addr().(*net.TCPAddr).AddrPort().Port()
	target := Target{Addr: own, Addr6: netip.IPv6Loopback()}
	r := (&HTTP{Target: target, Port: port, Path: "/", Pass: Codes{{200, 399}}}).Attempt(t.Context(), within(patience, Plain))
	if r.ExitCode != 0 {
		t.Fatalf("%+v", r)
	}
	if host := <-hosts; host != l.Addr().String() {
		t.Errorf("asked for %q", host)
	}
	if r := (&TCP{Target: target, Port: port}).Attempt(t.Context(), within(patience, Plain)); r.ExitCode != 0 {
		t.Errorf("%+v", r)
	}
}

// TestNoOtherHost is case probe-7: the probe contacts neither the target of a redirect
// nor a proxy from the environment.
func TestNoOtherHost(t *testing.T) {
	var contacted atomic.Int64
	other := served(t, func(w http.ResponseWriter, _ *http.Request) { contacted.Add(1); w.WriteHeader(500) })
	there := fmt.Sprintf("http://127.0.0.1:%d/", other)
	for _, name := range []string{"HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "ALL_PROXY"} {
		t.Setenv(name, there)
	}
	port := served(t, func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, there, http.StatusFound) })
	p := httpProbe(port)
	if r := p.Attempt(t.Context(), within(patience, Plain)); !r.Passed() || r.Outcome != "302" {
		t.Errorf("%+v", r)
	}
	if r := p.Attempt(t.Context(), within(patience, Gated)); r.Passed() || r.Answer.Status != 302 {
		t.Errorf("in a gate: %+v", r)
	}
	if n := contacted.Load(); n != 0 {
		t.Errorf("the other server was contacted %d times", n)
	}
}

// TestControlProbe checks that a control probe says who answers, and that 200 passes.
func TestControlProbe(t *testing.T) {
	var status atomic.Int64
	status.Store(404)
	port := served(t, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "body", int(status.Load())) })
	p := httpProbe(port)
	if r := p.Attempt(t.Context(), within(patience, Control)); !r.Control || r.By != Application || r.Passed() || r.Answer.Body != "body\n" {
		t.Errorf("%+v", r)
	}
	status.Store(200)
	if r := p.Attempt(t.Context(), within(patience, Control)); !r.Control || !r.Passed() {
		t.Errorf("%+v", r)
	}
	status.Store(404)
	p.Target.Shared = true
	if r := p.Attempt(t.Context(), within(patience, Control)); r.By != Unknown || r.Answer.Status != 404 || r.Answer.Body != "" {
		t.Errorf("in the host's network: %+v", r)
	}
}
