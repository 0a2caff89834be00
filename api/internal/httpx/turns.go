// SPDX-License-Identifier: BSD-2-Clause

package httpx

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

const (
	// LargeRequests is how many requests of a kind that takes much memory are served at a time.
	LargeRequests = 2
	// stallTimeout limits how long a client that does not read can keep its turn.
	stallTimeout = 10 * time.Second
)

// Turns makes requests wait for each other, so that their memory does not add up.
type Turns chan struct{}

// take waits for a turn, which the caller must end with release.
func (t Turns) take(ctx context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for other large requests to end: %w", ctx.Err())
	}
}

func (t Turns) release() { <-t }

// Serve returns a handler that calls h when it is the request's turn.
func (t Turns) Serve(h HandlerFunc) HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		if err := t.take(r.Context()); err != nil {
			return err
		}
		defer t.release()
		// SwarmKit completes a read that was cancelled, so the turn lasts even if the client leaves.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), ControlTimeout)
		defer cancel()
		return h(impatientWriter{w}, r.WithContext(ctx))
	}
}

// impatientWriter fails a write after stallTimeout. net/http clears the deadline after the response.
type impatientWriter struct{ http.ResponseWriter }

func (w impatientWriter) Write(p []byte) (int, error) {
	_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(stallTimeout)) // not every connection supports deadlines
	return w.ResponseWriter.Write(p)
}
