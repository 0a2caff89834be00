// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/util/checksum"
	"satld/internal/util/loop"
)

// The packets of a trial use the subnet's own address, which no task has, and never leave the host.

func bridgeOf(subnet netip.Prefix) (Interface, error) {
	all, err := listInterfaces(0)
	for _, i := range all {
		if i.Up && i.Ports != nil && slices.ContainsFunc(i.Inet, func(p netip.Prefix) bool { return p.Masked() == subnet }) {
			return i, nil
		}
	}
	return Interface{}, cmp.Or(err, errors.ErrUnsupported)
}

func (kernel) BlocksHost(_ context.Context, subnet netip.Prefix) (bool, error) {
	if _, err := bridgeOf(subnet); err != nil {
		return false, err
	}
	h, err := newSocket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK)
	if err != nil {
		return false, err
	}
	defer h.close()
	// Any other result comes from beyond pf, where nothing answers.
	err = unix.Connect(int(h), &unix.SockaddrInet4{Addr: subnet.Addr().As4(), Port: 80})
	return errors.Is(err, unix.EACCES) || errors.Is(err, unix.EPERM), nil
}

// BlocksTasks feeds a container's link a packet whose time to live ends here. The kernel notices that only after pf has passed it.
func (k kernel) BlocksTasks(ctx context.Context, subnet netip.Prefix) (bool, error) {
	bridge, err := bridgeOf(subnet)
	if err != nil {
		return false, err
	}
	if on, err := k.Number(ctx, "net.inet.ip.forwarding"); on == 0 {
		return false, cmp.Or(err, errors.ErrUnsupported)
	}
	// The bridge's own input is only for netmap(4): a kernel with assertions would panic.
	port, err := k.livePort(ctx, bridge)
	if err != nil {
		return false, err
	}
	mac, err := net.ParseMAC(bridge.Ether)
	if err != nil {
		return false, err
	}
	before, err := expiredPackets()
	if err != nil {
		return false, err
	}
	sender := append([]byte{2, 0}, subnet.Addr().AsSlice()...)
	if err := feed(port, slices.Concat(mac, sender, []byte{8, 0}, expiringSYN(subnet.Addr()))); err != nil {
		return false, errors.Join(errors.ErrUnsupported, err) // its container may have just ended
	}
	for range 20 { // another thread may handle it
		if now, err := expiredPackets(); err != nil || now != before {
			return false, err
		}
		loop.Sleep(ctx, 10*time.Millisecond)
	}
	return true, ctx.Err()
}

func (k kernel) livePort(ctx context.Context, bridge Interface) (string, error) {
	for name := range bridge.Ports {
		if i, err := k.Interface(ctx, name); err == nil && i.Up && slices.Contains(i.Groups, "epair") {
			return name, nil
		}
	}
	return "", errors.ErrUnsupported
}

// expiringSYN returns a packet for port 443 of an address that is reserved for documentation.
func expiringSYN(from netip.Addr) []byte {
	ip := slices.Concat([]byte{0x45, 0, 0, 40, 0, 0, 0, 0, 1, unix.IPPROTO_TCP, 0, 0}, from.AsSlice(), []byte{203, 0, 113, 1})
	binary.BigEndian.PutUint16(ip[10:], checksum.Internet(ip))
	tcp := [20]byte{2: 443 >> 8, 3: 443 & 0xff, 12: 5 << 4, 13: 2}
	binary.BigEndian.PutUint16(tcp[:], 10000+rand.N[uint16](50000)) //nolint:gosec // only avoids the state of an earlier trial
	return append(ip, tcp[:]...)
}

// expiredPackets returns how many ICMP messages "time exceeded" the host has made.
func expiredPackets() (uint64, error) {
	const at = 8 * (3 + 11) // icps_outhist[ICMP_TIMXCEED] of struct icmpstat
	raw, err := readSysctl("net.inet.icmp.stats")
	if len(raw) < at+8 {
		return 0, cmp.Or(err, errors.ErrUnsupported)
	}
	return binary.NativeEndian.Uint64(raw[at:]), nil
}

// feed makes an interface receive a frame.
func feed(name string, frame []byte) error { return writeFrames(name, 1, frame) }

// SendFrames sends Ethernet frames from an interface's own address.
func SendFrames(name string, frames ...[]byte) error { return writeFrames(name, 0, frames...) }

func writeFrames(name string, received uint32, frames ...[]byte) error {
	fd, err := unix.Open("/dev/bpf", unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return &fs.PathError{Op: "open", Path: "/dev/bpf", Err: err}
	}
	h := handle(fd)
	defer h.close()
	if err := cmp.Or(ioctl(h, "BIOCSETIF", unix.BIOCSETIF, &numberRequest{name: nameOf(name)}),
		ioctl(h, "BIOCSHDRCMPLT", unix.BIOCSHDRCMPLT, &received), ioctl(h, "BIOCFEEDBACK", unix.BIOCFEEDBACK, &received)); err != nil {
		return err
	}
	for _, frame := range frames {
		if _, err := unix.Write(fd, frame); err != nil {
			return os.NewSyscallError("write to /dev/bpf", err)
		}
	}
	return nil
}
