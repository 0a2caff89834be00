// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"
)

// notifySocket is where systemd listens for the daemon's state (sd_notify(3)), or "".
type notifySocket string

// takeNotifySocket removes the socket from the environment, or runc would wait for each container to report there.
func takeNotifySocket() notifySocket {
	const name = "NOTIFY_SOCKET"
	socket := os.Getenv(name)
	_ = os.Unsetenv(name) // fails for invalid names only
	return notifySocket(socket)
}

// ready tells systemd that the daemon has started.
func (s notifySocket) ready(ctx context.Context) error { return s.send(ctx, "READY=1") }

// extend asks systemd to wait that long from now for a stop, whatever the unit's TimeoutStopSec is.
func (s notifySocket) extend(ctx context.Context, d time.Duration) error {
	return s.send(ctx, fmt.Sprint("EXTEND_TIMEOUT_USEC=", d.Microseconds()))
}

func (s notifySocket) send(ctx context.Context, state string) error {
	if s == "" {
		return nil
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unixgram", string(s))
	if err != nil {
		return err
	}
	_, err = conn.Write([]byte(state))
	return errors.Join(err, conn.Close())
}
