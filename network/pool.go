// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"encoding/binary"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"time"

	"github.com/containerd/errdefs"
)

const (
	// The node's own network has a sixteenth of the pool, because most containers
	// and tasks are in it, but at least a /24.
	ownBits = 4
	// BlockBits gives other networks a /24, which users expect of a network. The default pool,
	// a /16, has 240 of them besides the node's own network.
	BlockBits   = 24
	maxPoolBits = 30 // a gateway and one container
)

// checkPool returns an error if a pool cannot hold a network.
func checkPool(pool netip.Prefix) error {
	switch {
	case !pool.IsValid() || !pool.Addr().Is4():
		return fmt.Errorf("network pool %s: not an IPv4 prefix such as 10.88.0.0/16: %w", pool, errdefs.ErrInvalidArgument)
	case pool != pool.Masked():
		return fmt.Errorf("network pool %s: has bits set beyond its prefix length; did you mean %s?: %w", pool, pool.Masked(), errdefs.ErrInvalidArgument)
	case pool.Bits() > maxPoolBits || pool.Bits() < 8:
		return fmt.Errorf("network pool %s: the prefix length must be between 8 and %d: %w", pool, maxPoolBits, errdefs.ErrInvalidArgument)
	}
	return nil
}

// ownSubnet returns the start of a pool, which is for the node's own network.
func ownSubnet(pool netip.Prefix) netip.Prefix {
	return netip.PrefixFrom(pool.Masked().Addr(), max(pool.Bits(), min(pool.Bits()+ownBits, BlockBits)))
}

// poolOf returns the smallest pool that has this subnet for the node's own network.
func poolOf(own netip.Prefix) netip.Prefix {
	if own.Bits() >= BlockBits {
		return own
	}
	return netip.PrefixFrom(own.Addr(), own.Bits()-ownBits)
}

// blocks returns the subnets of a pool that other networks can have.
func blocks(pool netip.Prefix) iter.Seq[netip.Prefix] {
	return func(yield func(netip.Prefix) bool) {
		last := toUint(lastOf(pool))
		for a := toUint(lastOf(ownSubnet(pool))); a < last; a += 1 << (32 - BlockBits) {
			if !yield(netip.PrefixFrom(fromUint(a+1), BlockBits)) {
				return
			}
		}
	}
}

// chooseSubnet returns the wanted subnet if it is free, or the pool's first free
// block if wanted is invalid.
func chooseSubnet(wanted, pool netip.Prefix, networks []Network, used []usedPrefix) (netip.Prefix, error) {
	taken := slices.Clone(used)
	for _, n := range networks {
		taken = append(taken, usedPrefix{Prefix: n.Subnet, By: "network " + n.Name})
	}
	overlap := func(p netip.Prefix) int {
		return slices.IndexFunc(taken, func(u usedPrefix) bool { return u.obstructs(p) })
	}
	if wanted.IsValid() {
		if err := checkPool(wanted); err != nil {
			return netip.Prefix{}, fmt.Errorf("subnet: %w", err)
		}
		if i := overlap(wanted); i >= 0 {
			return netip.Prefix{}, fmt.Errorf("subnet %s overlaps %s (%s): %w", wanted, taken[i].Prefix, taken[i].By, errdefs.ErrConflict)
		}
		return wanted, nil
	}
	count := 0
	for b := range blocks(pool) {
		if overlap(b) < 0 {
			return b, nil
		}
		count++
	}
	if count == 0 {
		return netip.Prefix{}, fmt.Errorf("no subnet left: the pool %s only fits the node's own network; start satld with a larger --network-pool (a /16 holds 241 networks) or specify a subnet for the network: %w", pool, errdefs.ErrResourceExhausted)
	}
	return netip.Prefix{}, fmt.Errorf("no subnet left: all %d blocks of the pool %s are in use; remove a network or specify a subnet for this one: %w", count, pool, errdefs.ErrResourceExhausted)
}

// gatewayOf returns the bridge's address, the first of the subnet.
func gatewayOf(subnet netip.Prefix) netip.Addr { return subnet.Masked().Addr().Next() }

// lastOf returns the subnet's broadcast address.
func lastOf(subnet netip.Prefix) netip.Addr {
	return fromUint(toUint(subnet.Masked().Addr()) | (1<<(32-subnet.Bits()) - 1))
}

// room returns the lowest and the highest address that the node can give to a
// container.
func (n Network) room() (first, last uint32) {
	first, last = toUint(n.Subnet.Masked().Addr())+1, toUint(lastOf(n.Subnet))-1
	if n.Range.IsValid() {
		first, last = max(first, toUint(n.Range.Masked().Addr())), min(last, toUint(lastOf(n.Range)))
	}
	return first, last
}

// pick returns the network's first address after cursor that is neither taken,
// reserved nor recently released. If only recently released ones are left, it
// returns how long to wait for the first of them.
func pick(n Network, cursor netip.Addr, taken map[netip.Addr]bool, released map[netip.Addr]time.Time, now time.Time) (addr netip.Addr, wait time.Duration, err error) {
	first, last := n.room()
	start := first
	if cursor.IsValid() {
		if c := toUint(cursor) + 1; c >= first && c <= last {
			start = c
		}
	}
	usable := 0
	wait = -1
	for i := range last - first + 1 {
		a := fromUint(first + (start-first+i)%(last-first+1))
		if n.reserved(a) {
			continue
		}
		usable++
		if taken[a] {
			continue
		}
		if at, held := released[a]; held {
			// A clock that was set back must not delay reuse.
			if left := reuseDelay - now.Sub(at); left > 0 {
				left = min(left, reuseDelay)
				if wait < 0 || left < wait {
					wait = left
				}
				continue
			}
		}
		return a, 0, nil
	}
	switch {
	case wait >= 0:
		return netip.Addr{}, wait, nil
	case usable == 0:
		return netip.Addr{}, 0, fmt.Errorf("subnet %s has no room for a container: %w", n.Subnet, errdefs.ErrResourceExhausted)
	}
	return netip.Addr{}, 0, fmt.Errorf("all %d addresses of subnet %s are in use: %w", usable, n.Subnet, errdefs.ErrResourceExhausted)
}

// macOf derives a link's hardware address from its IP address, as Docker does, so
// that neighbours' caches stay valid when another container gets the address.
func macOf(a netip.Addr) string {
	b := a.As4()
	return fmt.Sprintf("02:42:%02x:%02x:%02x:%02x", b[0], b[1], b[2], b[3])
}

func toUint(a netip.Addr) uint32 {
	b := a.As4()
	return binary.BigEndian.Uint32(b[:])
}

func fromUint(v uint32) netip.Addr {
	var b [4]byte
	binary.BigEndian.PutUint32(b[:], v)
	return netip.AddrFrom4(b)
}

// freeGateway returns the first address of the subnet that is not reserved.
func (n Network) freeGateway() netip.Addr {
	a := gatewayOf(n.Subnet)
	for n.reserved(a) && a != lastOf(n.Subnet) {
		a = a.Next()
	}
	return a
}
