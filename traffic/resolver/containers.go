// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"satld/internal/host/dnssockets"
	"satld/internal/host/jailhelper"
	"satld/internal/util/loop"
	"satld/network"
	"satld/traffic/dns"
)

// Networks is the part of package network that this package uses.
type Networks interface {
	List() []network.Network
	Get(id string) (network.Network, bool)
	Attachments(containerID string) []network.Attachment
}

// Container is one run of a container that has its own network stack.
type Container struct {
	ID        string // in the runtime and in Networks; the name of a jail
	Pid       int    // of its first process
	NetNS     string // path of its network namespace; "": that of the process
	Upstreams []netip.Addr
}

// containerKey begins the keys of a container. They end in the pid, because the runs of a Linux
// container have the same ID.
func containerKey(id string) string { return containerPrefix + id + " " }

// Open serves DNS at dnssockets.Addr in a container. After an error, Run retries until Close is called.
func (r *Resolver) Open(ctx context.Context, c Container) error {
	err := r.add(ctx, key(fmt.Sprint(containerKey(c.ID), c.Pid)), &listener{
		open: func(ctx context.Context) (sockets, error) {
			open := func() (sockets, error) { return openInside(ctx, c, r.cfg.Self) }
			if c.NetNS != "" {
				return retryInUse(ctx, open)
			}
			return retryLate(open)
		},
		reopen: reopenContainer,
		client: func() dns.Client { return clientOf(c, r.cfg.Networks) },
	})
	if err != nil {
		return fmt.Errorf("serve DNS at %s: %w", dnssockets.Addr, err)
	}
	return nil
}

// Problem returns why a container has had no DNS for a while, or nil. Gateways do not count: tasks do not use them.
func (r *Resolver) Problem() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, k := range slices.Sorted(maps.Keys(r.listeners)) {
		l := r.listeners[k]
		if err := l.failures.Lasting(); err != nil && l.sockets == nil && k.ofContainer() {
			return fmt.Errorf("serve DNS for %s: %w", k, err)
		}
	}
	return nil
}

// How long, and at which interval, a new run waits for the port of the last one.
const (
	inUseWait = 10 * time.Second
	inUsePoll = 20 * time.Millisecond
)

// retryInUse waits until the standby has closed the sockets of the last run, which may have had the same namespace.
func retryInUse(ctx context.Context, open func() (sockets, error)) (sockets, error) {
	ctx, cancel := context.WithTimeout(ctx, inUseWait)
	defer cancel()
	for {
		s, err := open()
		if !errors.Is(err, syscall.EADDRINUSE) || !loop.Sleep(ctx, inUsePoll) {
			return s, err
		}
	}
}

// retryLate gives an overloaded host more attempts, because a failed task would pause an update.
func retryLate(open func() (sockets, error)) (s sockets, err error) {
	for range 3 {
		if s, err = open(); !errors.Is(err, jailhelper.ErrTimeLimit) {
			break
		}
	}
	return s, err
}

// Close closes the sockets in a container, which keep its network stack from being freed.
func (r *Resolver) Close(id string) {
	prefix := containerKey(id)
	r.remove(func(k key) bool { return strings.HasPrefix(string(k), prefix) })
}

// clientOf returns how a container is answered in its current networks.
func clientOf(c Container, networks Networks) dns.Client {
	at := networks.Attachments(c.ID)
	if len(at) == 0 {
		return dns.Client{Detached: true}
	}
	first, _ := networks.Get(at[0].NetworkID) // internal networks come last
	out := dns.Client{Asker: at[0].Addr.Addr(), Internal: first.Internal}
	isOurs := func(server netip.Addr) bool {
		return server == dnssockets.Addr || slices.ContainsFunc(at, func(a network.Attachment) bool { return a.Gateway == server && !a.LAN })
	}
	if len(c.Upstreams) == 0 || isOurs(c.Upstreams[0]) {
		return out
	}
	for _, server := range c.Upstreams {
		if !isOurs(server) && reaches(server, at, first.Internal, networks) {
			out.Upstreams = append(out.Upstreams, netip.AddrPortFrom(server, port))
		}
	}
	out.Internal = true // the host's resolvers are no substitute for its own
	return out
}

// reaches reports whether a container may send to a server. The packet filter does not decide
// that where queries are forwarded from the host.
func reaches(server netip.Addr, at []network.Attachment, internal bool, networks Networks) bool {
	switch {
	case server.IsLoopback() || server.IsUnspecified():
		return dialsInside
	case slices.ContainsFunc(at, func(a network.Attachment) bool { return a.Addr.Contains(server) || a.Addr6.Contains(server) }):
		return true
	}
	return !internal && (dialsInside || !slices.ContainsFunc(network.Bridged(networks.List()), func(n network.Network) bool {
		return n.Subnet.Contains(server) || n.Subnet6.Contains(server)
	}))
}
