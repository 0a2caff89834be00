// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"satld/api/apps"
	"satld/internal/host/porthealth"
)

// checkAddresses returns an error if satld cannot listen on an address of cfg. It runs
// before the daemon creates anything, so that a start that fails for this reason leaves
// nothing behind.
func checkAddresses(ctx context.Context, cfg Config) error {
	if c, err := net.Dial("unix", cfg.Socket); err == nil {
		c.Close()
		return fmt.Errorf("another daemon answers on %s: stop it, or choose another socket with --socket", cfg.Socket)
	}
	for _, a := range cfg.listenAddrs() {
		l, err := listen(ctx, a.flag, a.value)
		if err != nil {
			return err
		}
		l.Close()
	}
	return nil
}

// listen listens on the TCP address of a flag. Its errors name the flag.
func listen(ctx context.Context, flag, addr string) (net.Listener, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	if err != nil {
		if op := new(net.OpError); errors.As(err, &op) {
			err = op.Err // the address is named already
		}
		return nil, fmt.Errorf("cannot listen on %s (--%s): %w", addr, flag, err)
	}
	return l, nil
}

// httpServer serves HTTP on an address that can change. Only one goroutine of its group may use it.
type httpServer struct {
	flag  string
	serve func(context.Context, net.Listener, http.Handler) error
	group *errgroup.Group

	handler atomic.Pointer[http.Handler]
	addr    string // "" while it is off
	stop    func() // returns when the port is free
}

// moveTo serves h on an address, or nowhere for "". If it cannot listen there, it keeps its address and its handler.
func (s *httpServer) moveTo(ctx context.Context, addr string, h http.Handler) error {
	if addr == s.addr {
		s.handler.Store(&h)
		return nil
	}
	oldAddr, oldHandler := s.addr, s.handler.Load()
	if oldAddr != "" {
		s.stop() // first, because the new address may have the same port
	}
	err := s.open(ctx, addr, &h)
	if err != nil {
		return errors.Join(err, s.open(ctx, oldAddr, oldHandler))
	}
	return nil
}

func (s *httpServer) open(ctx context.Context, addr string, h *http.Handler) error {
	s.addr = ""
	if addr == "" {
		return nil
	}
	l, err := listen(ctx, s.flag, addr)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	s.handler.Store(h)
	s.addr, s.stop = addr, func() { cancel(); <-ended }
	s.group.Go(func() error {
		defer close(ended)
		return s.serve(ctx, l, s)
	})
	return nil
}

// ServeHTTP implements http.Handler, so that open connections get a new handler too.
func (s *httpServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	(*s.handler.Load()).ServeHTTP(w, r)
}

// serveHTTP serves h until ctx ends, and then closes all connections.
func serveHTTP(ctx context.Context, l net.Listener, h http.Handler) error {
	srv := &http.Server{Handler: h, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute}
	defer srv.Close() // waits for the other call, which closes the connections last
	stop := context.AfterFunc(ctx, func() { _ = srv.Close() })
	defer stop()
	if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve HTTP on %v: %w", l.Addr(), err)
	}
	return nil
}

// appsHandler serves the health of applications and ports to load balancers.
func appsHandler(cache *apps.Cache, ports *porthealth.Checker) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/satl/v1/apps/", cache.Handler())
	ports.Mount(mux)
	return mux
}

// metricsHandler serves Prometheus metrics on /metrics.
func metricsHandler(metrics prometheus.Gatherer) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", serveMetrics(metrics))
	mux.HandleFunc("/debug/pprof/", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "only the API socket serves profiles, at the same path", http.StatusNotFound)
	})
	return mux
}
