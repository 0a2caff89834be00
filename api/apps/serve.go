// SPDX-License-Identifier: BSD-2-Clause

package apps

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"satld/internal/host/porthealth"
)

// Handler serves GET, HEAD and OPTIONS /satl/v1/apps/{name}/health: a verdict as JSON, with status 200
// for a healthy application and 503 for an unhealthy one. It only reads the cache, so
// it can be exposed to untrusted clients.
func (c *Cache) Handler() http.Handler {
	mux := http.NewServeMux()
	for _, method := range []string{http.MethodGet, http.MethodOptions} {
		mux.HandleFunc(method+" /satl/v1/apps/{name}/health", func(w http.ResponseWriter, r *http.Request) {
			v := c.Get(r.PathValue("name"))
			porthealth.Answer(w, v.Healthy, v)
		})
	}
	return mux
}

// Serve serves h to load balancers on l until ctx is done, and then gives pending
// requests a second to finish. It closes l.
func Serve(ctx context.Context, l net.Listener, h http.Handler) error {
	// Clients are untrusted, so none may hold a connection for long.
	s := &http.Server{
		Handler: h, ReadTimeout: 5 * time.Second, WriteTimeout: 5 * time.Second,
		IdleTimeout: time.Minute, MaxHeaderBytes: 8 << 10,
	}
	end := make(chan error, 1)
	stop := context.AfterFunc(ctx, func() {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		end <- s.Shutdown(last)
	})
	err := s.Serve(l)
	if stop() || !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve application health on %v: %w", l.Addr(), err)
	}
	if err := <-end; err != nil {
		return errors.Join(fmt.Errorf("shut down application health server: %w", err), s.Close())
	}
	return nil
}
