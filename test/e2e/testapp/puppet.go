// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

// puppet lets the test behind a unix socket see and decide all that the process does. chaos.Recorder
// describes the protocol.
func puppet(socket, host string) error {
	signalled, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	test := http.Client{Transport: unixTransport(socket)}
	ask := func(path string) (status int) {
		resp, err := test.Get("http://" + host + path)
		if err != nil {
			log.Fatal(err)
		}
		defer resp.Body.Close()
		return resp.StatusCode
	}
	env := url.Values{}
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		env.Set(name, value)
	}
	orders, err := test.Get("http://" + host + "/started?" + env.Encode())
	if err != nil {
		return err
	}
	defer orders.Body.Close()
	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.WriteHeader(ask(r.URL.Path)) })}
	context.AfterFunc(signalled, func() {
		// Open requests are cut: satld must have drained them.
		if err := server.Close(); err != nil {
			log.Print(err)
		}
		ask("/signalled")
	})
	for {
		var order string
		var n int
		if _, err := fmt.Fscanln(orders.Body, &order, &n); err != nil {
			return fmt.Errorf("read the next order: %w", err)
		}
		if order == "exit" {
			os.Exit(n)
		}
		server.Addr = fmt.Sprint(":", n)
		go func() { log.Print(server.ListenAndServe()) }()
	}
}

func unixTransport(socket string) *http.Transport {
	return &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}
}
