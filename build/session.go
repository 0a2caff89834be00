// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"bufio"
	"context"
	"net"
	"net/http"
)

// ServeSession serves POST /session: the client offers its files, secrets and credentials on the
// hijacked connection.
func (b *Builder) ServeSession(w http.ResponseWriter, r *http.Request) error {
	e, err := b.get()
	if err != nil {
		return err
	}
	// BuildKit would notice the client's end only after 10 s, and log it as "healthcheck failed".
	ctx, end := context.WithCancel(r.Context())
	defer end()
	return e.sessions.HandleHTTPRequest(ctx, sessionResponse{w, end}, r)
}

// sessionResponse calls end when its hijacked connection is closed.
type sessionResponse struct {
	http.ResponseWriter
	end context.CancelFunc
}

func (w sessionResponse) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffered, err := http.NewResponseController(w.ResponseWriter).Hijack()
	return sessionConn{conn, w.end}, buffered, err
}

type sessionConn struct {
	net.Conn
	end context.CancelFunc
}

func (c sessionConn) Close() error {
	c.end()
	return c.Conn.Close()
}
