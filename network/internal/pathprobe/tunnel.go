// SPDX-License-Identifier: BSD-2-Clause

// Package pathprobe sends the probes of package datapath. They enter and leave the tunnel as raw frames.
// So they pass neither this host's firewall, nor the redirects of the addresses that traffic avoids.
//
// ARP would pass every firewall, but the tunnels of Linux answer requests themselves and drop replies.
package pathprobe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"satld/internal/model/datapath"
)

// pollInterval is how often a wait for answers looks at its context.
const pollInterval = 50 * time.Millisecond

// Tunnel is this node's end of an overlay network.
type Tunnel struct {
	Interface string
	Addr      netip.Addr // the node's own in the network
	MTU       int
	MAC       func(netip.Addr) net.HardwareAddr // of an address in the network
}

// Probe sends probes, and returns those that are answered before ctx is done. An answer counts if the
// kernel has it by then, however late this process gets to read it.
func (t Tunnel) Probe(ctx context.Context, probes []datapath.Probe) (got []datapath.Probe, err error) {
	filter, err := bpf.Assemble(answers)
	if err != nil {
		return nil, err
	}
	c, err := openCapture(t.Interface, filter)
	if undeliverable(err) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("capture frames on %s: %w", t.Interface, err)
	}
	defer unix.Close(c.fd)
	waiting := slices.Clone(probes)
	take := func(frame []byte) {
		from, form := answered(frame)
		if i := slices.IndexFunc(waiting, func(p datapath.Probe) bool { return p.Addr == from && p.Form == form }); i >= 0 {
			got = append(got, waiting[i])
			waiting = slices.Delete(waiting, i, i+1)
		}
	}
	for sent, last := 0, false; len(waiting) > 0 && !last; {
		if sent < len(probes) { // one at a time, so that the answers do not overflow the buffer
			_, err = unix.Write(c.fd, t.frame(probes[sent]))
			sent, err = sent+1, os.NewSyscallError("write", err)
		} else if last = ctx.Err() != nil; !last {
			_, err = unix.Poll([]unix.PollFd{{Fd: int32(c.fd), Events: unix.POLLIN}}, int(pollInterval.Milliseconds())) //nolint:gosec // a descriptor
		}
		for err == nil || errors.Is(err, unix.EINTR) {
			err = c.read(take)
		}
		if !errors.Is(err, unix.EAGAIN) && !undeliverable(err) {
			return nil, fmt.Errorf("send probes on %s: %w", t.Interface, err)
		}
		err = nil
	}
	return got, nil
}

// undeliverable reports whether an error would hit the packets of tasks too.
func undeliverable(err error) bool {
	return errors.Is(err, unix.ENETDOWN) || errors.Is(err, unix.ENOBUFS) || errors.Is(err, unix.EHOSTUNREACH) || errors.Is(err, unix.ENETUNREACH)
}
