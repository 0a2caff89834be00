// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

// The server is like Python's http.server, which prints a traceback if a read or a write fails.
func TestServerSeesNoError(t *testing.T) {
	for _, status := range []string{"200 OK", "404 Not Found"} {
		ended := make(chan error, 1)
		port := raw(t, func(conn net.Conn, in *bufio.Reader) {
			for {
				r, err := http.ReadRequest(in)
				for _, part := range []string{"HTTP/1.1 " + status + "\r\nContent-Length: 2\r\n\r\n", "o", "k"} {
					if err == nil {
						_, err = io.WriteString(conn, part)
						time.Sleep(time.Millisecond) // separate segments
					}
				}
				if err != nil || r.Close {
					ended <- err
					return
				}
			}
		})
		for name, p := range map[string]Probe{"http": httpProbe(port), "tcp": &TCP{Target: Target{Addr: own}, Port: port}} {
			for range 10 {
				r := p.Attempt(t.Context(), within(patience, Plain))
				gaveUp := r.End.Sub(r.Start) >= bodyWait // on a busy machine
				if err := <-ended; err != nil && !errors.Is(err, io.EOF) && !gaveUp {
					t.Fatalf("%s, %s: the server sees: %v", name, status, err)
				}
			}
		}
	}
}
