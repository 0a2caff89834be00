// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/docker/docker/api/types"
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

// post sends a request without a body to the daemon, and waits for its result without a time limit.
func post(socket, path string) error {
	resp, err := socketClient(socket, 0).Post("http://satld"+path, "", nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusNoContent:
		return nil
	case http.StatusNotFound:
		return fmt.Errorf("the daemon on %s is of an earlier release, which lacks this command: restart it", socket)
	}
	var failure types.ErrorResponse
	if err := json.NewDecoder(resp.Body).Decode(&failure); err != nil {
		return fmt.Errorf("the daemon on %s answers %s: %w", socket, resp.Status, err)
	}
	return errors.New(failure.Message)
}
