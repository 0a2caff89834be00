// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// After a veth pair comes up, the kernel may drop its packets for up to a second:
// it starts the queues and tells the bridge in the background, once a second
// (net/core/link_watch.c). A container's first connection would then wait for a
// retransmission. Asking a device for its link, as ethtool(8) does, makes the
// kernel do this work for the device at once (linkwatch_sync_dev).

// ethtoolValue is struct ethtool_value (linux/ethtool.h).
type ethtoolValue struct{ cmd, data uint32 }

// ifreqData is struct ifreq with its pointer member (linux/if.h).
type ifreqData struct {
	name [unix.IFNAMSIZ]byte
	data unsafe.Pointer
	_    [16]byte // the union is larger than a pointer
}

// syncLink makes the kernel use a device's carrier state immediately. The
// device must be in the calling thread's network namespace.
func syncLink(name string) error {
	if err := ethtool(name, &ethtoolValue{cmd: unix.ETHTOOL_GLINK}); err != nil && !errors.Is(err, unix.EOPNOTSUPP) {
		return fmt.Errorf("ask %s for its link: %w", name, err)
	}
	return nil
}

func ethtool(name string, value *ethtoolValue) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open a socket: %w", err)
	}
	defer unix.Close(fd)
	req := ifreqData{data: unsafe.Pointer(value)} //nolint:gosec // the command implies its size
	copy(req.name[:unix.IFNAMSIZ-1], name)
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&req)))
	runtime.KeepAlive(value)
	if errno != 0 {
		return errno
	}
	return nil
}

// inNetns runs f on a thread in the namespace. The thread ends with it.
func inNetns(ns *os.File, f func() error) error {
	return onOwnThread(func() error {
		if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter network namespace: %w", err)
		}
		return f()
	})
}
