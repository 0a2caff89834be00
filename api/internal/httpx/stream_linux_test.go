// SPDX-License-Identifier: BSD-2-Clause

package httpx

import (
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// Output does not arrive with the header, unless the client takes too long to read that.
func TestOutputWaitsForHeader(t *testing.T) {
	for delay, reads := range map[time.Duration][]string{
		headerReadTimeout / 2: {"header", "output"},
		headerReadTimeout * 2: {"headeroutput"},
	} {
		server, peer := socketPair(t)
		synctest.Test(t, func(t *testing.T) {
			io.WriteString(server, "header")
			go io.WriteString(&Stream{conn: server, headerSent: time.Now()}, "output")
			time.Sleep(delay)
			for _, want := range reads {
				buf := make([]byte, 100)
				if n, err := peer.Read(buf); err != nil || string(buf[:n]) != want {
					t.Fatalf("after %s: read %q, %v, want %q", delay, buf[:n], err, want)
				}
				time.Sleep(headerReadTimeout)
			}
		})
	}
}
