// SPDX-License-Identifier: BSD-2-Clause

package upstream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"time"
)

const (
	// maxInterim bounds the 1xx responses to one request.
	maxInterim = 16
	// sendWait is how long a connection waits for the end of its request after the response, in order to be kept.
	sendWait = 50 * time.Millisecond
)

// Send sends a request once, and returns the task's final response. With recallable, Recall can end the wait for
// that. interim reports whether the client has got a 1xx response meanwhile.
func (t *Task) Send(req *http.Request, recallable bool) (resp *http.Response, interim bool, err error) {
	if IsGRPC(req) {
		resp, err = t.call(req)
		return resp, false, err
	}
	c, err := t.take(req.Context())
	if err != nil {
		return nil, false, err
	}
	if recallable && !t.offerRecall(c) {
		c.abort()
		return nil, false, ErrUnreached
	}
	x := &exchange{conn: c, req: req, recallable: recallable, detach: context.AfterFunc(req.Context(), c.abort)}
	resp, err = x.run()
	if !x.commit() {
		err = ErrRecalled
	}
	if err != nil {
		x.finish(false)
		return nil, x.interim, err
	}
	x.follow(resp)
	return resp, x.interim, nil
}

// exchange is one request over HTTP/1.1. It is also the body of its response.
type exchange struct {
	conn       *conn
	req        *http.Request
	recallable bool
	interim    bool
	detach     func() bool // keeps the end of the request's context from closing the connection
	sent       chan error  // gets the result of sending a body; nil without one

	body     io.Reader
	reusable bool // after the body
	ended    bool
}

// run sends the request, and reads the header of the final response.
func (x *exchange) run() (*http.Response, error) {
	if x.req.Body == nil {
		if err := x.send(x.req); err != nil {
			return nil, err
		}
	} else {
		x.sent = make(chan error, 1)
		go x.upload() // a task may answer before it has read the body
	}
	resp, err := x.receive()
	if err == nil && x.recallable && resp.ContentLength > 0 && resp.Body != http.NoBody {
		_, err = x.conn.in.Peek(1) // many servers write the header separately, and can fail in between
	}
	return resp, err
}

func (x *exchange) send(req *http.Request) error {
	if err := req.Write(x.conn.out); err != nil {
		return err
	}
	return x.conn.out.Flush()
}

// upload sends a request with a body. If the client fails to deliver that, the task must not wait for the rest.
func (x *exchange) upload() {
	body := &watchedBody{ReadCloser: x.req.Body}
	withBody := *x.req
	withBody.Body = body
	err := x.send(&withBody)
	if body.failed {
		x.conn.abort()
	}
	x.sent <- err
}

// watchedBody notes whether reading a body has failed. Request.Write does not tell that from a failed write.
type watchedBody struct {
	io.ReadCloser
	failed bool
}

// Read implements io.Reader.
func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.failed = err != nil && !errors.Is(err, io.EOF)
	return n, err
}

func (x *exchange) receive() (*http.Response, error) {
	for range maxInterim {
		x.conn.headerLeft = maxHeader
		resp, err := http.ReadResponse(x.conn.in, x.req)
		x.conn.headerLeft = -1
		if err != nil {
			return nil, err
		}
		if resp.StatusCode < http.StatusContinue {
			return nil, fmt.Errorf("the response has the invalid status %d", resp.StatusCode)
		}
		if resp.StatusCode >= http.StatusOK || resp.StatusCode == http.StatusSwitchingProtocols {
			return resp, nil
		}
		if err := x.passOn(resp); err != nil {
			return nil, err
		}
	}
	return nil, errors.New("too many interim responses")
}

// passOn gives an interim response to the client, such as 103 Early Hints. The gateway's server sends its own 100 Continue.
func (x *exchange) passOn(resp *http.Response) error {
	trace := httptrace.ContextClientTrace(x.req.Context())
	if resp.StatusCode == http.StatusContinue || trace == nil || trace.Got1xxResponse == nil {
		return nil
	}
	if !x.commit() {
		return ErrRecalled
	}
	x.interim = true
	return trace.Got1xxResponse(resp.StatusCode, textproto.MIMEHeader(resp.Header))
}

// commit ties the request to this task. It reports false if Recall was first.
func (x *exchange) commit() bool {
	if x.recallable && !x.conn.recallable.CompareAndSwap(true, false) {
		return false
	}
	x.recallable = false
	return true
}

// follow makes the end of the response release the connection.
func (x *exchange) follow(resp *http.Response) {
	switch {
	case resp.StatusCode == http.StatusSwitchingProtocols:
		resp.Body = tunnel{x.conn}
	case resp.Body == http.NoBody:
		x.finish(!resp.Close)
	default:
		x.body, x.reusable, resp.Body = resp.Body, !resp.Close, x
	}
}

// Read implements io.Reader.
func (x *exchange) Read(p []byte) (int, error) {
	if x.ended {
		return 0, io.EOF
	}
	n, err := x.body.Read(p)
	if errors.Is(err, io.EOF) {
		x.finish(x.reusable)
	}
	return n, err
}

// Close implements io.Closer. It does not read the rest of the body, which may have no end.
func (x *exchange) Close() error {
	x.finish(false)
	return nil
}

// finish keeps or closes the connection, once.
func (x *exchange) finish(reusable bool) {
	if x.ended {
		return
	}
	x.ended = true
	if x.detach() && reusable && x.sentAll() {
		x.conn.task.keep(x.conn)
	} else {
		x.conn.abort()
	}
}

func (x *exchange) sentAll() bool {
	if x.sent == nil {
		return true
	}
	select {
	case err := <-x.sent:
		return err == nil
	case <-time.After(sendWait):
		return false
	}
}
