// SPDX-License-Identifier: BSD-2-Clause

package pathprobe

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// Machines on a LAN answer within milliseconds. RFC 5227 waits for seconds, which each start would have to pay.
const (
	ownerProbes   = 3
	ownerInterval = 100 * time.Millisecond
)

// Places in an Ethernet frame with ARP.
const (
	etherTypeAt = 12
	senderMACAt = 22
	senderIPAt  = 28
)

// Owner sends an ARP probe on an interface, and returns the hardware address of the machine that claims an IPv4
// address. It is nil if none does.
func Owner(ctx context.Context, name string, probe []byte, addr netip.Addr) (owner net.HardwareAddr, err error) {
	const etherTypeARP = 0x0806
	filter, err := bpf.Assemble([]bpf.Instruction{
		bpf.LoadAbsolute{Off: etherTypeAt, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: etherTypeARP, SkipTrue: 3},
		bpf.LoadAbsolute{Off: senderIPAt, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: binary.BigEndian.Uint32(addr.AsSlice()), SkipTrue: 1},
		bpf.RetConstant{Val: senderIPAt},
		bpf.RetConstant{},
	})
	if err != nil {
		return nil, err
	}
	c, err := openCapture(name, filter)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", name, err)
	}
	defer unix.Close(c.fd)
	for sent := 0; sent < ownerProbes && owner == nil; sent++ {
		if _, err := unix.Write(c.fd, probe); err != nil && !undeliverable(err) {
			return nil, fmt.Errorf("send a probe on %s: %w", name, os.NewSyscallError("write", err))
		}
		if owner, err = c.awaitClaim(ctx); err != nil {
			return nil, fmt.Errorf("listen on %s: %w", name, err)
		}
	}
	return owner, nil
}

// awaitClaim returns the sender of a frame that arrives within ownerInterval, or nil.
func (c capture) awaitClaim(ctx context.Context) (sender net.HardwareAddr, err error) {
	for until := time.Now().Add(ownerInterval); sender == nil && time.Now().Before(until); {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		_, err := unix.Poll([]unix.PollFd{{Fd: int32(c.fd), Events: unix.POLLIN}}, int(time.Until(until).Milliseconds())+1) //nolint:gosec // a descriptor
		if err == nil {
			err = c.read(func(frame []byte) { sender = slices.Clone(frame[senderMACAt:senderIPAt]) })
		}
		if err != nil && !errors.Is(err, unix.EINTR) && !errors.Is(err, unix.EAGAIN) && !undeliverable(err) {
			return nil, err
		}
	}
	return sender, nil
}
