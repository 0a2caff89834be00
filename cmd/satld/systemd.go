// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"net"
	"os"
)

// takeNotifySocket returns the function that tells systemd that the daemon has started (sd_notify(3)). It
// removes the socket from the environment, or runc would wait for each container to report there.
func takeNotifySocket() (ready func(context.Context) error) {
	const name = "NOTIFY_SOCKET"
	socket := os.Getenv(name)
	_ = os.Unsetenv(name) // fails for invalid names only
	return func(ctx context.Context) error {
		if socket == "" {
			return nil
		}
		conn, err := new(net.Dialer).DialContext(ctx, "unixgram", socket)
		if err != nil {
			return err
		}
		_, err = conn.Write([]byte("READY=1"))
		return errors.Join(err, conn.Close())
	}
}
