// SPDX-License-Identifier: BSD-2-Clause

package proxy

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"satld/internal/util/loop"
)

func TestHeaderLimit(t *testing.T) {
	r := onSockets(t, Config{})
	r.pool(r.task(says("ok")).Endpoint)
	for size, status := range map[int]int{maxHeaderBytes - 100: 200, maxHeaderBytes + 8<<10: 431} {
		r.expect(r.connect(r.front, head("GET /", "Cookie: "+strings.Repeat("x", size))).answer(), status, "")
	}
}

func TestSlowClients(t *testing.T) {
	const linger = 500 * time.Millisecond // of net/http, so that no reset overtakes the response
	for name, c := range map[string]struct {
		withTLS      bool
		sent, answer string
		closedAfter  time.Duration
	}{
		"silent":         {closedAfter: headerTimeout},
		"no handshake":   {withTLS: true, closedAfter: headerTimeout},
		"half a preface": {sent: "PRI * HT", closedAfter: headerTimeout},
		"half a header":  {sent: "GET / HTTP/1.1\r\nHost: shop.test\r\n", closedAfter: headerTimeout},
		"idle":           {sent: head("GET /"), answer: "HTTP/1.1 200", closedAfter: idleTimeout},
		"half a body":    {sent: head("POST /", "Content-Length: 2") + "x", answer: "HTTP/1.1 408", closedAfter: stallLimit + discardLimit + linger},
	} {
		t.Run(name, func(t *testing.T) {
			onPipes(t, func(r *rig) {
				r.pool(r.task(echoes).Endpoint)
				conn, start := r.connect(r.serve(r.server, r.listen(), c.withTLS), c.sent), time.Now()
				r.must(conn.SetReadDeadline(start.Add(time.Hour)))
				got, err := io.ReadAll(conn)
				took := time.Since(start)
				if err != nil || !strings.HasPrefix(string(got), c.answer) || took != c.closedAfter {
					r.Errorf("got %q (%v) after %v, want %q after %v", got, err, took, c.answer, c.closedAfter)
				}
			})
		})
	}
}

func TestClientThatDoesNotRead(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		onPipes(t, func(r *rig) {
			ended := make(chan error)
			r.pool(r.task(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Length", "1000000000")
				_, err := io.Copy(w, endless{})
				ended <- err
			}).Endpoint)
			if http2 {
				r.useHTTP2()
			}
			start := time.Now()
			resp, err := r.client.Do(r.request("GET", "/", nil))
			r.must(err)
			defer resp.Body.Close()
			if err := <-ended; time.Since(start) != stallLimit {
				r.Errorf("%s: the task was freed after %v (%v)", resp.Proto, time.Since(start), err)
			}
		})
	}
}

func TestLimitsSpareSlowTasks(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		onPipes(t, func(r *rig) {
			r.pool(r.task(func(w http.ResponseWriter, req *http.Request) {
				time.Sleep(time.Hour)
				echoes(w, req)
				w.(http.Flusher).Flush()
				time.Sleep(time.Hour)
				fmt.Fprint(w, ".")
			}).Endpoint)
			if http2 {
				r.useHTTP2()
			}
			body := strings.Repeat("x", 100_000)
			r.expect(r.get("/"), 200, "GET .")
			r.expect(r.do("POST", "/", body), 200, "POST "+body+".")
		})
	}
}

func TestLimitsSpareIdleStreams(t *testing.T) {
	onPipes(t, func(r *rig) {
		r.pool(r.task(switches).Endpoint)
		socket := r.webSocket()
		r.pool(r.task(repeatsLines).Endpoint)
		r.useHTTP2()
		body, upload := io.Pipe()
		defer upload.Close()
		call := r.request("POST", "/", body)
		call.Header.Set("Content-Type", "application/grpc+proto")
		resp, err := r.client.Do(call)
		r.must(err)
		defer resp.Body.Close()

		time.Sleep(time.Hour)
		fmt.Fprint(socket, "ping\n")
		r.expectLine(socket.in, "ping\n")
		fmt.Fprint(upload, "ping\n")
		r.expectLine(bufio.NewReader(resp.Body), "ping\n")
	})
}

func TestAdmission(t *testing.T) {
	a := newAdmission(100, []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")})
	for _, step := range []struct {
		addr string
		want int
	}{{"203.0.113.1", 50}, {"2001:db8::1", 10}, {"2001:db8::2", 0}, {"2001:db8:1::1", 10}, {"192.0.2.1", 30}, {"203.0.113.2", 0}} {
		admitted := 0
		for a.enter(netip.MustParseAddr(step.addr)) {
			admitted++
		}
		if admitted != step.want {
			t.Errorf("%s got %d connections, want %d", step.addr, admitted, step.want)
		}
	}
}

func TestConnectionLimit(t *testing.T) {
	r := onSockets(t, Config{})
	r.pool(r.task(says("ok")).Endpoint)
	small := NewServer(r.proxy, 2)
	addr := r.serve(small, r.listen(), false)
	first := r.connect(addr, head("GET /"))
	r.expect(first.answer(), 200, "ok")
	if a := r.connect(addr, head("GET /")).answer(); a.err == nil {
		t.Errorf("a connection above the limit got %+v", a)
	}
	first.Close()
	small.Wait(t.Context())
	r.expect(r.connect(addr, head("GET /")).answer(), 200, "ok")
}

func TestRetiredServerAnswersOnceMore(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		onPipes(t, func(r *rig) {
			r.pool(r.task(echoes).Endpoint)
			if http2 {
				r.useHTTP2()
			}
			r.expect(r.get("/"), 200, "")
			r.server.Retire()
			emptied := loop.Go(func() { r.server.Wait(r.Context()) })
			if loop.Wait(r.Context(), emptied, time.Minute) {
				r.Fatal("the kept connection was closed")
			}
			r.expect(r.do("POST", "/", "x"), 200, "POST x")
			if !loop.Wait(r.Context(), emptied, 5*time.Second) {
				r.Fatal("the connection has outlasted its response")
			}
		})
	}
}
