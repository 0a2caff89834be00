// SPDX-License-Identifier: BSD-2-Clause

package loadgen

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// Failures of every kind are counted.
func TestFailuresAreCounted(t *testing.T) {
	var n atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		switch n.Add(1) % 4 {
		case 0:
			w.WriteHeader(503)
		case 1:
			panic(http.ErrAbortHandler) // no answer
		case 2:
			w.Header().Set("Content-Length", "100") // half an answer
			fmt.Fprint(w, "half")
		default:
			fmt.Fprintln(w, "one")
		}
	}))
	defer s.Close()
	r := Run(context.Background(), Config{Addr: s.Listener.Addr().String(), Rate: 1000, Most: 40})
	if r.Requests != 40 || len(r.Failures) != 30 || r.Bodies["one"] != 10 {
		t.Errorf("%s", r)
	}
	if !strings.Contains(r.String(), "30 failed") || !strings.Contains(r.String(), "10 x 503 Service Unavailable") {
		t.Errorf("%s", r)
	}
}

func TestConnectionRefused(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	if r := Run(context.Background(), Config{Addr: l.Addr().String(), Rate: 1000, Most: 10}); len(r.Failures) != 10 {
		t.Errorf("%s", r)
	}
}

// A call that hangs fails at the time limit, and is reported before the run ends.
func TestCall(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var n atomic.Int32
	r := Run(ctx, Config{Rate: 1000, Serial: true, Timeout: time.Millisecond, Failed: stop, Call: func(ctx context.Context) (string, error) {
		if n.Add(1) <= 3 {
			return "one", nil
		}
		<-ctx.Done()
		return "", ctx.Err()
	}})
	if r.Requests != 4 || len(r.Failures) != 1 || r.Bodies["one"] != 3 {
		t.Errorf("%s", r)
	}
}

// The run continues on the connection that Prepare has opened.
func TestPrepare(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprintln(w, r.RemoteAddr) }))
	defer s.Close()
	var from string
	r := Run(t.Context(), Config{Addr: s.Listener.Addr().String(), Rate: 1000, Most: 3, KeepAlive: 1, Serial: true, Prepare: func(get func(string) (string, error)) (err error) {
		from, err = get("/")
		return err
	}})
	if r.Requests != 3 || r.Bodies[from] != 3 {
		t.Errorf("%s; answers: %v, want all from %s", r, r.Bodies, from)
	}
}

func TestContextEndsRun(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if r := Run(ctx, Config{Addr: "127.0.0.1:1", Rate: 10}); r.Requests != 0 {
		t.Errorf("%s", r)
	}
}
