// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"errors"

	"golang.org/x/sys/unix"
)

// TuneStack prepares the network stack of the jail that this process has entered for a container.
func TuneStack() error {
	// The jail cannot die while it has connections in TIME_WAIT. This shortens that from 60 s to 4 s.
	if err := setNumber("net.inet.tcp.msl", 2000); err != nil {
		return err
	}
	// As in Docker, every user may listen on any port, unless the host's securelevel forbids the change.
	if err := setNumber("net.inet.ip.portrange.reservedhigh", 0); !errors.Is(err, unix.EPERM) {
		return err
	}
	return nil
}
