// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"syscall"
	"time"

	"satld/internal/util/loop"
	"satld/test/internal/operator"
)

const (
	// visitHeader has the ID of a visit.
	visitHeader = "Visit"
	// visitTime is how long a task needs for one. That is less than it takes to exit after its stop signal.
	visitTime = 50 * time.Millisecond
)

// taskConn is the gateway's end of a connection to a task.
type taskConn struct {
	net.Conn
	cancel context.CancelFunc
}

// Close implements io.Closer.
func (c taskConn) Close() error {
	c.cancel()
	return c.Conn.Close()
}

// taskServer is the other end.
type taskServer struct {
	net.Conn
	p    *process
	path []*machine // from the gateway's to that of the process, with a relay in between
}

// dialTask connects the gateway of the machine to a process. While no packet passes, it gets no answer.
func (m *machine) dialTask(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	for {
		var s *taskServer
		var silent, open bool
		m.w.locked(func() {
			if s = m.serverAt(to.Addr()); s != nil {
				silent, open = !s.carried(), s.p.accepts() && to.Port() == operator.ListenPort(s.p.revision)
			}
		})
		switch {
		case silent:
			if !loop.Sleep(ctx, time.Second) { // until the next SYN
				return nil, ctx.Err()
			}
		case open:
			return s.connect(), nil
		default:
			return nil, syscall.ECONNREFUSED
		}
	}
}

// accepts reports whether the process has an open port. That of a broken version only answers with errors.
func (p *process) accepts() bool {
	return p.listening() || p.running() && p.signalled.IsZero() && !p.revision.Works()
}

// serverAt returns where the machine's connections to an address end, or nil.
func (m *machine) serverAt(addr netip.Addr) *taskServer {
	p := m.processAt(addr)
	if p == nil {
		return nil
	}
	path := []*machine{m, p.m}
	if relay := p.m.relays[addr]; p.m != m && len(relay) > 0 {
		if p = p.m.processAt(relay[len(m.w.visits)%len(relay)]); p == nil {
			return nil
		}
		path = append(path, p.m)
	}
	return &taskServer{p: p, path: path}
}

func (s *taskServer) carried() bool {
	for i, m := range s.path[1:] {
		if m.off || !s.path[i].carries(m) {
			return false
		}
	}
	return true
}

func (s *taskServer) connect() net.Conn {
	ctx, cancel := context.WithCancel(context.Background())
	near, far := net.Pipe()
	s.Conn = far
	go s.serve(ctx)
	return taskConn{near, cancel}
}

// serve answers requests until one fails, or the gateway closes the connection, which ends ctx.
func (s *taskServer) serve(ctx context.Context) {
	defer s.Close()
	for in, w := bufio.NewReader(s), s.p.m.w; ; {
		req, err := http.ReadRequest(in)
		if err == nil {
			_, err = io.Copy(io.Discard, req.Body)
		}
		if err != nil {
			return
		}
		id, err := strconv.Atoi(req.Header.Get(visitHeader))
		if err != nil {
			w.abort(fmt.Errorf("a gateway has changed a request: %w", err))
			return
		}
		var a *attempt
		w.locked(func() { a = w.visits[id].arrive(s.p) })
		status := s.answer(ctx, a)
		if status == 0 {
			return
		}
		if _, err := fmt.Fprintf(s, "HTTP/1.1 %d %s\r\nContent-Length: 0\r\n\r\n", status, http.StatusText(status)); err != nil {
			return
		}
	}
}

// answer waits for the status with which the process answers. It returns 0 if the connection breaks.
func (s *taskServer) answer(ctx context.Context, a *attempt) (status int) {
	p, w, arrived := s.p, s.p.m.w, time.Now()
	var refused, ended bool
	w.locked(func() { refused = !p.accepts() }) // it has closed this connection while that was idle
	for pause := visitTime; !ended; pause = tick {
		if !loop.Sleep(ctx, pause) {
			return 0
		}
		w.locked(func() {
			switch {
			case !s.carried():
				return
			case refused, !p.running():
			case within(0, p.hanging), within(0, p.failingSlowly) && within(slowError, arrived):
				return
			case within(0, p.recovers()), !p.revision.Works():
				status = http.StatusServiceUnavailable
			default:
				status = http.StatusOK
			}
			ended = true
			a.end(status)
		})
	}
	return status
}
