// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
)

// Target is how this node reaches a container to probe it. Fields that a kind
// of probe does not use may be zero.
type Target struct {
	Runner      Runner
	ContainerID string
	Addr        netip.Addr // the container's own address
	Addr6       netip.Addr // its IPv6 address, which is probed if nothing listens at Addr; or invalid
	Shared      bool       // others listen at Addr too, as in the host's network
	// Root returns the directory that the container sees as "/". It may block.
	Root func() string
	// Dial opens a connection. nil connects directly, and ignores proxies in
	// the environment.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// RoutePort returns the port for a probe that has none, or 0 while that is not known. It may wait briefly.
	RoutePort func(context.Context) uint16
	// Opened is told where each connection comes from, and closed is called after its end; optional.
	Opened func(from net.Addr) (closed func())

	oneWrite bool // see dial
}

// link is an open connection of an attempt.
type link struct {
	net.Conn
	addr     netip.Addr // which has answered
	deadline time.Time  // of the attempt
	finish   func()     // see Target.open
}

// timed runs an attempt that needs no set-up, and adds its times to the result.
func timed(o Order, attempt func() Result) Result {
	o.Started()
	start := time.Now()
	r := attempt()
	r.Start, r.End = start, time.Now()
	return r
}

// bound makes every wait on a connection end at the deadline and, until stop is called, with ctx.
// A context with that deadline would be a third of what an HTTP probe allocates.
func bound(ctx context.Context, conn net.Conn, deadline time.Time) (stop func() bool, err error) {
	if err := conn.SetDeadline(deadline); err != nil {
		return nil, err
	}
	return context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) }), nil // fails only if it is closed
}

func (t Target) dial(ctx context.Context, peer netip.AddrPort, deadline time.Time) (net.Conn, error) {
	if t.Dial == nil {
		return dial(ctx, peer, deadline, t.oneWrite)
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	return t.Dial(ctx, "tcp", peer.String())
}

// open connects to a port of the container. Every wait on the connection ends with ctx or at the
// deadline. finish closes it with a reset, so that neither side is left in TIME_WAIT, which would
// use up this node's ports and keep a jail's network stack from going away for a minute.
func (t Target) open(ctx context.Context, port uint16, deadline time.Time) (link, error) {
	addr := t.Addr
	conn, err := t.dial(ctx, netip.AddrPortFrom(addr, port), deadline)
	if errors.Is(err, syscall.ECONNREFUSED) && t.Addr6.IsValid() {
		if over6, err6 := t.dial(ctx, netip.AddrPortFrom(t.Addr6, port), deadline); err6 == nil {
			conn, addr, err = over6, t.Addr6, nil
		}
	}
	if err != nil {
		return link{}, err
	}
	stop, err := bound(ctx, conn, deadline)
	if err != nil {
		_ = conn.Close()
		return link{}, err
	}
	closed := func() {}
	if t.Opened != nil {
		closed = t.Opened(conn.LocalAddr())
	}
	return link{Conn: conn, addr: addr, deadline: deadline, finish: func() {
		defer closed()
		stop()
		if tcp, ok := conn.(interface{ SetLinger(sec int) error }); ok {
			_ = tcp.SetLinger(0) // fails only if the peer has reset it
		}
		_ = conn.Close()
	}}, nil
}

// connect opens a connection to a port of the container, with TLS unless c is nil. protocols are
// offered by ALPN. The attempt's timeout starts here. If it fails, failure is the result of the attempt.
func (t Target) connect(ctx context.Context, port uint16, c *TLS, timeout time.Duration, protocols ...string) (_ link, failure *Result) {
	if !t.Addr.IsValid() {
		return link{}, new(noAddress())
	}
	if port == 0 && t.RoutePort != nil {
		if port = t.RoutePort(ctx); port == 0 {
			return link{}, &Result{ExitCode: 1, Outcome: "refused", Phase: PhaseConnect, By: Nothing, Output: "no port to probe: the task listens on none, or on several"}
		}
	}
	l, err := t.open(ctx, port, time.Now().Add(timeout))
	if err != nil {
		return link{}, new(broken(PhaseConnect, err, timeout, fmt.Sprintf("connect to port %d", port)))
	}
	if c != nil {
		ctx, cancel := context.WithDeadline(ctx, l.deadline)
		defer cancel()
		if l.Conn, failure = c.secure(ctx, t, l.Conn, timeout, protocols); failure != nil {
			l.finish()
		}
	}
	return l, failure
}

// answerer returns who gave an answer that came from the target's address.
func (t Target) answerer() Answerer {
	if t.Shared {
		return Unknown
	}
	return Application
}

// rejected returns the result of an answer that does not pass, for a reason that is no HTTP status.
func (t Target) rejected(phase Phase, outcome, format string, args ...any) Result {
	r := Result{ExitCode: 1, Outcome: outcome, Phase: phase, By: t.answerer(), Output: clip(fmt.Sprintf(format, args...))}
	r.Answer = &Answer{Outcome: outcome}
	if r.By == Application { // a record keeps nothing that others may have said
		r.Answer.Output = head(r.Output, MaxBody)
	}
	return r
}

// noAddress returns the result of probing a container without an address.
func noAddress() Result {
	return Result{ExitCode: -1, Outcome: "failed", Phase: PhaseSetup, By: Nothing, Output: "the task has no address to probe"}
}

// broken returns the result of a connection that failed with err. doing says
// what was under way: "connect to port 80". The output holds no address.
func broken(phase Phase, err error, timeout time.Duration, doing string) Result {
	r := Result{ExitCode: 1, Outcome: connectionOutcome(err), Phase: phase, By: Nothing}
	switch r.Outcome {
	case "timed_out":
		r.ExitCode, r.Output = -1, clip(fmt.Sprintf("Health check exceeded timeout (%v): %s", timeout, doing))
	case "closed":
		r.Output = doing + ": connection closed before a response"
	default:
		r.Output = doing + ": " + reasonOf(err)
	}
	return r
}

// connectionOutcome returns the Result.Outcome of a failed connection.
func connectionOutcome(err error) string {
	var timeout interface{ Timeout() bool }
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "refused"
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE), errors.Is(err, syscall.ECONNABORTED):
		return "reset"
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH),
		errors.Is(err, syscall.EHOSTDOWN), errors.Is(err, syscall.ENETDOWN):
		return "unreachable"
	case errors.Is(err, syscall.EACCES):
		return "blocked"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "closed"
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.Canceled),
		errors.As(err, &timeout) && timeout.Timeout():
		return "timed_out"
	}
	return "failed"
}

// reasonOf returns the text of a network error without the addresses that
// package net puts in front of it.
func reasonOf(err error) string {
	var number syscall.Errno
	if errors.As(err, &number) {
		return number.Error()
	}
	for inner := errors.Unwrap(err); inner != nil; inner = errors.Unwrap(err) {
		err = inner
	}
	return err.Error()
}
