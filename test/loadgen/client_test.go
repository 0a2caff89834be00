// SPDX-License-Identifier: BSD-2-Clause

package loadgen

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"satld/test/testutil"
)

// A request is repeated only if its reused connection ends without an answer, and only once.
func TestKeepAlive(t *testing.T) {
	answer := func(http.ResponseWriter, *http.Request) {}
	abort := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	refuse := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }
	hang := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	half := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		fmt.Fprint(w, "half")
	}
	for name, c := range map[string]struct {
		then     []http.HandlerFunc // after the first request
		fails    bool
		repeated int64
	}{
		"reused":         {then: []http.HandlerFunc{answer}},
		"closed":         {then: []http.HandlerFunc{abort, answer}, repeated: 1},
		"closed twice":   {then: []http.HandlerFunc{abort, abort}, repeated: 1, fails: true},
		"error status":   {then: []http.HandlerFunc{refuse}, fails: true},
		"half an answer": {then: []http.HandlerFunc{half}, fails: true},
		"no answer":      {then: []http.HandlerFunc{hang}, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			handlers := append([]http.HandlerFunc{answer}, c.then...)
			var requests, connections atomic.Int64
			s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handlers[requests.Add(1)-1](w, r) }))
			s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
				if state == http.StateNew {
					connections.Add(1)
				}
			}
			s.Start()
			defer s.Close()
			cl := newClient(Config{Addr: s.Listener.Addr().String(), Path: "/", KeepAlive: 1, Timeout: testutil.Scaled(time.Second), Dial: new(net.Dialer).DialContext})
			defer cl.close()
			if _, _, err := cl.request(0); err != nil {
				t.Fatal(err)
			}
			_, _, err := cl.request(1)
			if (err != nil) != c.fails || cl.repeated.Load() != c.repeated || connections.Load() != 1+c.repeated {
				t.Errorf("error %v, %d repeated, %d connections", err, cl.repeated.Load(), connections.Load())
			}
		})
	}
}
