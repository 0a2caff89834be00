// SPDX-License-Identifier: BSD-2-Clause

package httpx

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A handler that unpacks an archive leaves its padding unread.
func TestRestOfBodyIsRead(t *testing.T) {
	rt := NewRouter(nil, "1", slog.New(slog.DiscardHandler))
	rt.WhileLoading().Post("/upload", func(w http.ResponseWriter, _ *http.Request) error {
		RespondBeforeBody(w)
		return nil
	})
	left := make(chan int64, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rt.ServeHTTP(w, r)
		n, err := io.Copy(io.Discard, r.Body)
		if err != nil {
			t.Error(err)
		}
		left <- n
	}))
	defer server.Close()
	resp, err := server.Client().Post(server.URL+"/upload", "application/x-tar", strings.NewReader("padding"))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if n := <-left; n != 0 || resp.StatusCode != http.StatusOK {
		t.Errorf("%s, and %d bytes are unread", resp.Status, n)
	}
}

// A server that stops ends the contexts of its requests, while their clients still wait.
func TestInterruptedRequestIsNoSuccess(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	rt := NewRouter(nil, "1", slog.New(slog.DiscardHandler))
	rt.WhileLoading().Post("/remove", func(_ http.ResponseWriter, r *http.Request) error {
		stop()
		return r.Context().Err()
	})
	answer := httptest.NewRecorder()
	rt.ServeHTTP(answer, httptest.NewRequestWithContext(ctx, http.MethodPost, "/remove", nil))
	if answer.Code != http.StatusServiceUnavailable || !strings.Contains(answer.Body.String(), "may or may not have taken effect") {
		t.Errorf("status %d: %s", answer.Code, answer.Body)
	}
}
