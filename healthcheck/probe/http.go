// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Limits on what is read of a response.
const (
	maxRead    = 1 << 20                // bytes in all
	maxInterim = 8                      // interim (1xx) responses
	bodyWait   = 100 * time.Millisecond // for the beginning of a failing response's body
	maxType    = 128                    // bytes of a content type
)

// HTTP sends a GET request to the task's own address, over a new connection
// each time, and judges the response by its status code alone. It never
// follows a redirect, so that no other host is contacted. Of a response that
// does not pass it keeps the beginning of the body.
//
// Rules: docs/probes.md, "HTTP probes".
type HTTP struct {
	Target Target
	Port   uint16
	Path   string   // the request target
	Header []Header // sent besides the probe's own, or instead of them
	Pass   Codes    // which status codes pass
}

// Header is a header field of a request.
type Header struct{ Name, Value string }

// Request returns the request as it is sent to an address. It does not ask for
// "Connection: close", so that the probe is the first to end the connection.
func (p *HTTP) Request(addr netip.Addr) []byte {
	host := netip.AddrPortFrom(addr, p.Port).String()
	if p.Port == 80 {
		host = addr.String()
		if addr.Is6() {
			host = "[" + host + "]"
		}
	}
	header := []Header{
		{"Host", host},
		{"User-Agent", "satld-health"},
		{"Accept", "*/*"},
		// As if from a proxy that terminates TLS, so that an application which
		// redirects HTTP to HTTPS answers as it answers its users.
		{"X-Forwarded-Proto", "https"},
	}
	for _, h := range p.Header {
		if i := slices.IndexFunc(header, func(own Header) bool { return own.Name == h.Name }); i >= 0 {
			header[i] = h
		} else {
			header = append(header, h)
		}
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, "GET %s HTTP/1.1\r\n", p.Path)
	for _, h := range header {
		fmt.Fprintf(&b, "%s: %s\r\n", h.Name, h.Value)
	}
	b.WriteString("\r\n")
	return b.Bytes()
}

// Attempt implements Probe. The result is exit code -1 if no complete header
// arrives in time, and 1 for any other failure.
func (p *HTTP) Attempt(ctx context.Context, timeout time.Duration) Result {
	return p.get(ctx, timeout, p.Pass)
}

// AttemptGate implements Gated: only GatePass passes.
func (p *HTTP) AttemptGate(ctx context.Context, timeout time.Duration) Result {
	return p.get(ctx, timeout, GatePass)
}

// AttemptControl implements Gated. It repeats the request over a new
// connection: in the task's own network stack, only the task can answer.
func (p *HTTP) AttemptControl(ctx context.Context, timeout time.Duration) Result {
	r := p.get(ctx, timeout, GatePass)
	r.Control = true
	return r
}

func (p *HTTP) get(ctx context.Context, timeout time.Duration, pass Codes) Result {
	start := time.Now()
	r := p.exchange(ctx, start, timeout, pass)
	r.Start, r.End = start, time.Now()
	return r
}

func (p *HTTP) exchange(ctx context.Context, start time.Time, timeout time.Duration, pass Codes) Result {
	if !p.Target.Addr.IsValid() {
		return noAddress()
	}
	deadline := start.Add(timeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	conn, addr, finish, err := p.Target.open(ctx, p.Port)
	if err != nil {
		return broken(err, timeout, fmt.Sprintf("connect to port %d", p.Port))
	}
	defer finish()
	if _, err := conn.Write(p.Request(addr)); err != nil {
		return broken(err, timeout, "send the request")
	}
	in := &limitedConn{conn: conn, left: maxRead}
	response, err := readResponse(bufio.NewReader(in))
	if err != nil {
		return p.noResponse(cmp.Or(in.err, err), timeout)
	}
	code := response.StatusCode
	r := Result{
		Outcome: strconv.Itoa(code), By: p.Target.answerer(),
		Output: strings.TrimSpace(fmt.Sprintf("HTTP %d %s", code, http.StatusText(code))),
	}
	if code >= 300 && code <= 399 {
		r.Output += " (redirect not followed)"
	}
	if pass.Contains(code) {
		return r
	}
	r.ExitCode = 1
	body := readBody(conn, response, deadline)
	r.Answer = &Answer{
		Status:      code,
		ContentType: head(strings.ToValidUTF8(response.Header.Get("Content-Type"), "?"), maxType),
	}
	if r.By == Application { // a record keeps nothing that others may have said
		r.Answer.Body = head(body, MaxBody)
	}
	if text := strings.TrimSpace(body); text != "" {
		r.Output = clip(r.Output + ": " + text)
	}
	return r
}

// noResponse returns the result if reading a final response failed with err.
func (p *HTTP) noResponse(err error, timeout time.Duration) Result {
	var broke net.Error
	if errors.As(err, &broke) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return broken(err, timeout, "wait for the response")
	}
	why := err.Error()
	if !errors.Is(err, errLongHeader) {
		why = "the response is not HTTP: " + why
	}
	return Result{ExitCode: 1, Outcome: "malformed", By: p.Target.answerer(), Output: clip(why)}
}

// errLongHeader means that a response's header exceeds maxRead.
var errLongHeader = fmt.Errorf("the header of the response is longer than %d bytes", maxRead)

// limitedConn reads up to left bytes of a connection. It keeps the error that
// ended it, which the HTTP parser does not report if the text before it makes
// sense by itself.
type limitedConn struct {
	conn net.Conn
	left int
	err  error
}

// Read implements io.Reader.
func (c *limitedConn) Read(p []byte) (int, error) {
	if c.left == 0 {
		c.err = errLongHeader
	}
	if c.err != nil {
		return 0, c.err
	}
	n, err := c.conn.Read(p[:min(len(p), c.left)])
	c.left -= n
	c.err = err
	return n, err
}

// readResponse reads the header of the first final response.
func readResponse(in *bufio.Reader) (*http.Response, error) {
	for range maxInterim {
		r, err := http.ReadResponse(in, nil)
		if err != nil || r.StatusCode >= 200 || r.StatusCode == http.StatusSwitchingProtocols {
			return r, err
		}
	}
	return nil, errors.New("too many interim responses")
}

// readBody returns the first MaxOutput bytes of a body as valid UTF-8, or what
// arrives of them before the deadline and within bodyWait. It does not close
// the body, which would read all of it.
func readBody(conn net.Conn, r *http.Response, deadline time.Time) string {
	if wait := time.Now().Add(bodyWait); wait.Before(deadline) {
		if err := conn.SetReadDeadline(wait); err != nil {
			return ""
		}
	}
	var out output
	_, _ = io.CopyN(&out, r.Body, MaxOutput+1) // an error is the end of the body, or of the wait
	return out.String()
}
