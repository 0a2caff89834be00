// SPDX-License-Identifier: BSD-2-Clause

package upstream

import (
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
)

// IsGRPC reports whether a request is a call of gRPC, which needs HTTP/2 on both sides. gRPC-Web does not.
func IsGRPC(req *http.Request) bool {
	if req.ProtoMajor != 2 {
		return false
	}
	rest, is := strings.CutPrefix(req.Header.Get("Content-Type"), "application/grpc")
	return is && !strings.HasPrefix(rest, "-")
}

// call sends a request over HTTP/2 without TLS.
func (t *Task) call(req *http.Request) (*http.Response, error) {
	body := &lentBody{ReadCloser: req.Body}
	out := req.Clone(httptrace.WithClientTrace(req.Context(), &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { body.inUse.Store(true) },
	}))
	out.URL.Scheme, out.URL.Host = "http", t.addr.String()
	if req.Body != nil {
		out.Body = body
	}
	return t.h2c.RoundTrip(out)
}

// lentBody stays open for another task if the transport gets no connection.
type lentBody struct {
	io.ReadCloser
	inUse atomic.Bool
}

// Close implements io.Closer.
func (b *lentBody) Close() error {
	if !b.inUse.Load() {
		return nil
	}
	return b.ReadCloser.Close()
}
