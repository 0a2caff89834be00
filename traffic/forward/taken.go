// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"errors"
	"runtime"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"satld/traffic/redirect"
)

// mostTaken limits the result of Taken, which the cluster stores.
const mostTaken = 32

// Taken returns the published ports that another process of the host has over IPv4, such as "8080/tcp" or "192.0.2.1:80/tcp", in order.
// A port stays among them for as long as that lasts, because a service without tasks has no pool.
func (f *Forwarder) Taken() (ports []string) {
	f.mu.Lock()
	candidates, pools := slices.Clone(f.taken), f.rules.Pools
	f.mu.Unlock()
	for _, p := range pools {
		if k := p.Key(); !k.IPv6() {
			candidates = append(candidates, k)
		}
	}
	var taken []redirect.Key
	for _, k := range candidates {
		if len(taken) < mostTaken && !slices.Contains(taken, k) && f.othersUse(k) {
			taken, ports = append(taken, k), append(ports, k.String())
		}
	}
	f.mu.Lock()
	f.taken = taken
	f.mu.Unlock()
	slices.Sort(ports)
	return slices.Compact(ports)
}

// excludes reports whether a socket keeps a port from being bound. FreeBSD lets one on all addresses be bound beside
// those on single ones.
func excludes(held, k redirect.Key) bool {
	return held.Overlaps(k) && (runtime.GOOS != "freebsd" || held.AnyHost() || !k.AnyHost())
}

// othersUse reports whether another process has a port. Its trial must not meet a bind of ours, so it takes the lock. It
// does so for one port at a time, because the changes of all services would wait for thousands of trials.
func (f *Forwarder) othersUse(k redirect.Key) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.ports[numberOf(k)]
	if p == nil {
		return inUse(k)
	}
	for a, err := range p.failures {
		if errors.Is(err, syscall.EADDRINUSE) && p.place(a).key().Overlaps(k) {
			return true
		}
	}
	for a := range p.sockets {
		if excludes(p.place(a).key(), k) {
			return false
		}
	}
	return inUse(k)
}

// inUse reports whether a port of IPv4 cannot be bound. It does not listen, so it takes no connection.
func inUse(k redirect.Key) bool {
	kind, known := map[string]int{"tcp": unix.SOCK_STREAM, "udp": unix.SOCK_DGRAM}[k.Proto]
	if !known {
		return false
	}
	fd, err := unix.Socket(unix.AF_INET, kind|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	if k.Proto == "tcp" || runtime.GOOS == "freebsd" { // on Linux it would let UDP sockets share the port
		err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	}
	return err == nil && errors.Is(unix.Bind(fd, &unix.SockaddrInet4{Port: int(k.Published), Addr: k.HostIP.As4()}), unix.EADDRINUSE)
}
