// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"crypto/tls"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/credentials"

	"satld/internal/util/pipe"
)

// Connections that send nothing are closed: the oldest as soon as there are too many, and the others
// when their handshakes time out.
func TestSilentConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const extra = 100
		port := pipe.New()
		router := newConnRouter(port, credentials.NewTLS(new(tls.Config)))
		go router.run()
		defer router.close()
		begun, lasted := time.Now(), make([]time.Duration, MaxAnonymous+extra)
		var readers sync.WaitGroup
		for i := range lasted {
			c, err := port.Dial(t.Context(), "")
			if err != nil {
				t.Fatal(err)
			}
			readers.Go(func() {
				io.Copy(io.Discard, c)
				lasted[i] = time.Since(begun)
			})
		}
		readers.Wait()
		for i, got := range lasted {
			want := handshakeTimeout
			if i < extra {
				want = 0
			}
			if got != want {
				t.Errorf("connection %d was closed after %v, want %v", i, got, want)
			}
		}
	})
}
