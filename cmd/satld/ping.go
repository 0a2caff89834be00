// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"
)

const pingTimeout = 5 * time.Second

// socketClient returns a client for the daemon's API. A timeout of 0 means none.
func socketClient(socket string, timeout time.Duration) *http.Client {
	return &http.Client{Timeout: timeout, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		},
	}}
}

// ping returns an error unless a daemon answers on the socket.
func ping(socket string) error {
	resp, err := socketClient(socket, pingTimeout).Get("http://satld/_ping")
	if err != nil {
		return fmt.Errorf("no daemon answers on %s: %w", socket, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("the daemon on %s answers %s", socket, resp.Status)
	}
	return nil
}
