// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"net/netip"
	"slices"
)

// This file keeps names of release 9a80fcb.

// DefaultReuseDelay is how long a released address stays unused.
const DefaultReuseDelay = reuseDelay

// CheckPool returns an error if a pool cannot hold a network.
func CheckPool(pool netip.Prefix) error { return checkPool(pool) }

// Blocks returns the subnets that networks get from a pool, in order.
func Blocks(pool netip.Prefix) []netip.Prefix { return slices.Collect(blocks(pool)) }

// DefaultName is the default of Config.Name.
const DefaultName = "satl0"

// DefaultPool is the pool of a new node, unless it is in use on the host.
var DefaultPool = netip.MustParsePrefix("10.88.0.0/16")

// Networks is a part of Manager.
//
// Deprecated: declare the methods that you use.
type Networks interface {
	Attach(ctx context.Context, containerID string, places []Place) (string, []Attachment, error)
	Attachments(containerID string) []Attachment
	Detach(ctx context.Context, containerID string) error
	Ensure(ctx context.Context, n Network) (Network, error)
	Get(id string) (Network, bool)
	List() []Network
	Remove(ctx context.Context, id string) error
	Sweep(ctx context.Context, keep map[string]bool) error
}

var _ Networks = (*Manager)(nil)
