// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus"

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

// serveHTTP serves h on the address of a flag until ctx ends.
func serveHTTP(ctx context.Context, flag, addr string, h http.Handler) error {
	l, err := listen(ctx, flag, addr)
	if err != nil {
		return err
	}
	srv := &http.Server{Handler: h, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute}
	stop := context.AfterFunc(ctx, func() { _ = srv.Close() })
	defer stop()
	if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve HTTP on %s (--%s): %w", addr, flag, err)
	}
	return nil
}

// serveApps serves the health of applications and ports to load balancers until ctx ends.
func serveApps(ctx context.Context, addr string, cache *apps.Cache, ports *porthealth.Checker) error {
	l, err := listen(ctx, "apps-addr", addr)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("/satl/v1/apps/", cache.Handler())
	ports.Mount(mux)
	return apps.Serve(ctx, l, mux)
}

// metricsHandler serves Prometheus metrics on /metrics and Go profiles below
// /debug/pprof/. satld must never serve http.DefaultServeMux, because importing
// net/http/pprof adds the profiles to it.
func metricsHandler(metrics prometheus.Gatherer) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", serveMetrics(metrics))
	mux.HandleFunc("GET /debug/pprof/", pprof.Index) // and each profile by its name
	mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	return mux
}
