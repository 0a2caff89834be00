// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"bufio"
	"io"
	"net"
	"net/http"

	"golang.org/x/net/websocket"
)

// attachWebsocket is like attach, over a websocket. All output is in binary messages, without
// frames of its own.
func (h *containerHandler) attachWebsocket(w http.ResponseWriter, r *http.Request) error {
	t, err := h.attachTarget(r)
	if err != nil {
		return err
	}
	markStarted(w)
	server := websocket.Server{Handler: func(ws *websocket.Conn) {
		ws.PayloadType = websocket.BinaryFrame
		conn := &websocketConn{Conn: ws}
		st := &stream{conn: conn, in: bufio.NewReader(conn)}
		conn.ended = st.drop
		all := !sinceVersion(r, "1.42") // older clients do not choose streams
		t.stdin = all || queryBool(r, "stdin")
		t.stdout = all || queryBool(r, "stdout")
		t.stderr = all || queryBool(r, "stderr")
		if !t.stdin {
			go func() { _, _ = io.Copy(io.Discard, st) }() // to see the client close the websocket
		}
		h.serveAttached(r.Context(), st, t, true, func(error) {})
	}}
	server.ServeHTTP(hijackable{w}, r)
	return nil
}

// websocketConn calls ended when the client has closed the websocket. It has no half-closed
// state.
type websocketConn struct {
	*websocket.Conn
	ended func()
}

func (c *websocketConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err != nil {
		c.ended()
	}
	return n, err
}

// hijackable is a response with the method that package websocket needs.
type hijackable struct{ http.ResponseWriter }

func (w hijackable) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(w.ResponseWriter).Hijack()
}
