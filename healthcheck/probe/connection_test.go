// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"satld/test/testutil"
)

// TestNothingThere checks a port on which nothing listens, a task without an address,
// and a connection that never opens.
func TestNothingThere(t *testing.T) {
	port := testutil.FreePort(t)
	stuck := func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	for name, probeOf := range map[string]func(Target) Probe{
		"http": func(target Target) Probe { return &HTTP{Target: target, Port: port, Path: "/"} },
		"tcp":  func(target Target) Probe { return &TCP{Target: target, Port: port} },
	} {
		for _, c := range []struct {
			target       Target
			timeout      time.Duration
			code         int
			word, output string
		}{
			{Target{Addr: own}, patience, 1, "refused", fmt.Sprintf("connect to port %d: connection refused", port)},
			{Target{Addr: own, Addr6: netip.IPv6Loopback()}, patience, 1, "refused", fmt.Sprintf("connect to port %d: connection refused", port)},
			{Target{}, patience, -1, "failed", "the task has no address to probe"},
			{Target{Addr: own, Dial: stuck}, 50 * time.Millisecond, -1, "timed_out", fmt.Sprintf("Health check exceeded timeout (50ms): connect to port %d", port)},
		} {
			noneLeft(t, func() {
				r := probeOf(c.target).Attempt(t.Context(), within(c.timeout, Plain))
				if r.ExitCode != c.code || r.Outcome != c.word || r.Output != c.output || r.By != Nothing || r.Answer != nil {
					t.Errorf("%s: %+v, want %d %s %q", name, r, c.code, c.word, c.output)
				}
			})
		}
	}
}

// TestAbandoned checks that an attempt ends with its context.
func TestAbandoned(t *testing.T) {
	accepted := make(chan struct{}, 1)
	port := raw(t, func(_ net.Conn, in *bufio.Reader) {
		http.ReadRequest(in) // by now the probe waits for the response
		accepted <- struct{}{}
		io.Copy(io.Discard, in)
	})
	p := httpProbe(port)
	noneLeft(t, func() {
		ctx, abandon := context.WithCancel(t.Context())
		done := make(chan Result)
		go func() { done <- p.Attempt(ctx, within(time.Hour, Plain)) }()
		<-accepted
		abandon()
		select {
		case r := <-done:
			if r.Passed() {
				t.Errorf("%+v", r)
			}
		case <-time.After(patience):
			t.Fatal("the attempt goes on")
		}
	})
}

func TestTCPProbe(t *testing.T) {
	port := raw(t, func(_ net.Conn, in *bufio.Reader) { io.Copy(io.Discard, in) })
	noneLeft(t, func() {
		before := time.Now()
		r := (&TCP{Target: Target{Addr: own}, Port: port}).Attempt(t.Context(), within(patience, Plain))
		if r.Start.Before(before) || r.End.Before(r.Start) { // StartPeriod is judged by them
			t.Errorf("from %v to %v", r.Start, r.End)
		}
		if !r.Passed() || r.Outcome != "connected" || r.By != Application || r.Output != fmt.Sprintf("port %d accepts connections", port) {
			t.Errorf("%+v", r)
		}
	})
}

// TestNothingLingers checks that probes leave no connection in TIME_WAIT, whichever side
// closes it first.
func TestNothingLingers(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("reads Linux's table of connections")
	}
	const probes = 300
	serve := map[string]func(net.Conn, *bufio.Reader){
		"keep-alive":    says("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"),
		"unread body":   says("HTTP/1.1 200 OK\r\n\r\n" + strings.Repeat("x", maxSkip+1<<16)),
		"a failing one": says("HTTP/1.1 500 x\r\nContent-Length: 2\r\n\r\nno"),
		"closes it first": func(conn net.Conn, in *bufio.Reader) {
			http.ReadRequest(in)
			io.WriteString(conn, "HTTP/1.0 200 OK\r\n\r\nok")
		},
	}
	for name, f := range serve {
		t.Run(name, func(t *testing.T) {
			port := raw(t, f)
			p := httpProbe(port)
			for range probes {
				p.Attempt(t.Context(), within(patience, Plain))
			}
			if n := timeWait(t, port); n > probes/20 {
				t.Errorf("%d connections of %d are in TIME_WAIT", n, probes)
			}
		})
	}
	t.Run("tcp", func(t *testing.T) {
		port := raw(t, func(_ net.Conn, in *bufio.Reader) { io.Copy(io.Discard, in) })
		p := &TCP{Target: Target{Addr: own}, Port: port}
		for range probes {
			p.Attempt(t.Context(), within(patience, Plain))
		}
		if n := timeWait(t, port); n > probes/20 {
			t.Errorf("%d connections of %d are in TIME_WAIT", n, probes)
		}
	})
}

// timeWait returns how many connections from or to a port are in TIME_WAIT.
func timeWait(t *testing.T, port uint16) (n int) {
	t.Helper()
	text, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		t.Fatal(err)
	}
	end := fmt.Sprintf(":%04X", port)
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) > 3 && f[3] == "06" && (strings.HasSuffix(f[1], end) || strings.HasSuffix(f[2], end)) {
			n++
		}
	}
	return n
}
