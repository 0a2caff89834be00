// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Limits on what is read of a response.
const (
	maxRead    = 1 << 20                // bytes in all
	maxInterim = 8                      // interim (1xx) responses
	maxSkip    = 256 << 10              // bytes of a body that decide nothing
	bodyWait   = 100 * time.Millisecond // for a body that decides nothing
	maxType    = 128                    // bytes of a content type
)

// HTTP sends a GET request to the task's own address, over a new connection
// each time, and judges the response by its status code and Body. It never
// follows a redirect, so that no other host is contacted. Of a response that
// does not pass it keeps the beginning of the body.
//
// Rules: docs/reference/health/probes.md, "HTTP probes".
type HTTP struct {
	Target Target
	Port   uint16
	Path   string   // the request target
	Header []Header // sent besides the probe's own, or instead of them
	Pass   Codes    // which status codes pass
	Body   Condition
	TLS    *TLS // nil is plain HTTP
}

const userAgent = "satld-health"

// readers holds the buffers for responses, which would be half of what an attempt allocates.
var readers = sync.Pool{New: func() any { return bufio.NewReader(nil) }}

// hostOf returns a name or an address as it stands in a URL.
func hostOf(name string) string {
	if strings.Contains(name, ":") {
		return "[" + name + "]"
	}
	return name
}

// Header is a header field of a request.
type Header struct{ Name, Value string }

// Request returns the request as it is sent to an address.
func (p *HTTP) Request(addr netip.Addr) []byte {
	host, usual := netip.AddrPortFrom(addr, p.Port).String(), uint16(80)
	if p.TLS != nil {
		usual = 443
	}
	switch {
	case p.TLS != nil && p.TLS.ServerName != "":
		host = hostOf(p.TLS.ServerName)
	case p.Port == usual:
		host = hostOf(addr.String())
	}
	header := []Header{
		{"Host", host},
		{"User-Agent", userAgent},
		{"Accept", "*/*"},
		// A server that waits for another request would see the reset, and may log that as an error.
		{"Connection", "close"},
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
	b := make([]byte, 0, 192)
	add := func(parts ...string) {
		for _, part := range parts {
			b = append(b, part...)
		}
	}
	add("GET ", p.Path, " HTTP/1.1\r\n")
	for _, h := range header {
		add(h.Name, ": ", h.Value, "\r\n")
	}
	return append(b, "\r\n"...)
}

// Attempt implements Probe. The result is exit code -1 if no complete header, or too
// little of a body with a condition, arrives in time, and 1 for any other failure.
//
// A control repeats the request over a new connection: in the task's own network stack, only the task can answer.
func (p *HTTP) Attempt(ctx context.Context, o Order) Result {
	pass := p.Pass
	if o.Method != Plain {
		pass = GatePass
	}
	r := timed(o, func() Result { return p.exchange(ctx, o.Timeout, pass) })
	r.Control = o.Method == Control
	return r
}

func (p *HTTP) exchange(ctx context.Context, timeout time.Duration, pass Codes) Result {
	target := p.Target
	target.oneWrite = p.TLS == nil
	conn, failure := target.connect(ctx, p.Port, p.TLS, timeout)
	if failure != nil {
		return *failure
	}
	defer conn.finish()
	if _, err := conn.Write(p.Request(conn.addr)); err != nil {
		return broken(PhaseRequest, err, timeout, "send the request")
	}
	in := &limitedConn{conn: conn.Conn, left: maxRead}
	buffered := readers.Get().(*bufio.Reader)
	buffered.Reset(in)
	defer readers.Put(buffered)
	if first, _ := buffered.Peek(2); beginsTLS(first) { // in keeps the error
		return Result{ExitCode: 1, Outcome: "malformed", Phase: PhaseResponse, By: p.Target.answerer(), Output: "the response is not HTTP: the port expects TLS"}
	}
	response, err := readResponse(buffered) //nolint:bodyclose // that would read all of it
	if err != nil {
		return p.noResponse(cmp.Or(in.err, err), timeout)
	}
	code := response.StatusCode
	defer func() {
		if unread := response.ContentLength < 0 || response.ContentLength > int64(buffered.Buffered()); unread && ctx.Err() == nil {
			in.skip(response.Body, conn.deadline)
		}
	}()
	r := Result{By: p.Target.answerer()}
	r.Outcome, r.Output = statusTexts(code)
	if code >= 300 && code <= 399 {
		r.Output += " (redirect not followed)"
	}
	switch {
	case !pass.Contains(code):
		body := readBody(conn.Conn, response, conn.deadline)
		if p.TLS == nil && code == http.StatusBadRequest && strings.Contains(body, "HTTPS") { // as nginx, Apache and Go say
			r.Output += " (the port seems to expect TLS)"
		}
		r.ExitCode, r.Phase, r.Answer = 1, PhaseStatus, &Answer{}
		return withBody(r, response, body)
	case p.Body.IsZero():
		return r
	}
	body, problem, err := p.Body.check(response)
	switch {
	case err == nil && (ctx.Err() != nil || time.Now().After(conn.deadline)):
		return broken(PhaseBody, os.ErrDeadlineExceeded, timeout, "match the body")
	case err != nil && connectionOutcome(err) == "timed_out":
		return broken(PhaseBody, err, timeout, fmt.Sprintf("%s, but %d bytes of the body are not enough to tell that it %v", r.Output, len(body), p.Body))
	case err != nil:
		problem = fmt.Sprintf("the body cannot be read after %d bytes: %s", len(body), reasonOf(err))
	case problem == "":
		return r
	}
	return withBody(p.Target.rejected(PhaseBody, WrongBody, "%s, but %s", r.Output, problem), response, clip(string(body)))
}

// statusTexts returns the Outcome and the Output for a status code. Each container keeps several
// results, so the usual ones share their texts.
func statusTexts(code int) (outcome, output string) {
	if code == http.StatusOK {
		return "200", "HTTP 200 OK"
	}
	return strconv.Itoa(code), strings.TrimSpace(fmt.Sprintf("HTTP %d %s", code, http.StatusText(code)))
}

// withBody adds a response that does not pass, and the beginning of its body, to a result with an Answer.
func withBody(r Result, response *http.Response, body string) Result {
	r.Answer.Status = response.StatusCode
	r.Answer.ContentType = head(strings.ToValidUTF8(response.Header.Get("Content-Type"), "?"), maxType)
	text, page := PageText(body)
	if r.By == Application { // a record keeps nothing that others may have said
		r.Answer.Body = head(body, MaxBody)
		if page {
			r.Answer.Text = text
		}
	}
	if r.Phase == PhaseBody { // the condition applies to the markup
		text = strings.TrimSpace(body)
	}
	if text != "" {
		r.Output = clip(r.Output + ": " + text)
	}
	return r
}

// noResponse returns the result if reading a final response failed with err.
func (p *HTTP) noResponse(err error, timeout time.Duration) Result {
	if isAlert(err) {
		return p.Target.handshakeFailure(err, timeout)
	}
	var broke net.Error
	if errors.As(err, &broke) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return broken(PhaseResponse, err, timeout, "wait for the response")
	}
	why := "the response is not HTTP: " + err.Error()
	if errors.Is(err, errLongResponse) {
		why = fmt.Sprintf("the header of the response is longer than %d bytes", maxRead)
	}
	return Result{ExitCode: 1, Outcome: "malformed", Phase: PhaseResponse, By: p.Target.answerer(), Output: clip(why)}
}

// errLongResponse means that a response exceeds maxRead.
var errLongResponse = fmt.Errorf("the response is longer than %d bytes", maxRead)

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
		c.err = errLongResponse
	}
	if c.err != nil {
		return 0, c.err
	}
	n, err := c.conn.Read(p[:min(len(p), c.left)])
	c.left -= n
	c.err = err
	return n, err
}

// skip reads the rest of a body, so that the server does not write to a connection that was reset. It gives up
// after maxSkip bytes or bodyWait, and on a connection that has failed.
func (c *limitedConn) skip(body io.Reader, deadline time.Time) {
	if c.err == nil && c.conn.SetDeadline(soon(deadline)) == nil {
		_, _ = io.CopyN(io.Discard, body, maxSkip) // the result is decided
	}
}

// soon returns when bodyWait is over, or the deadline if that is earlier.
func soon(deadline time.Time) time.Time { return time.Now().Add(min(bodyWait, time.Until(deadline))) }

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
	if err := conn.SetReadDeadline(soon(deadline)); err != nil {
		return ""
	}
	body, err := decoded(r)
	if err != nil {
		return "" // the status says enough
	}
	var out output
	_, _ = io.CopyN(&out, body, MaxOutput+1) // an error is the end of the body, or of the wait
	return out.String()
}
