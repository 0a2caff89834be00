// SPDX-License-Identifier: BSD-2-Clause

// Package handshake keeps the packet filters from cutting a TCP connection that is about to be established.
package handshake

import (
	"context"
	"time"

	"satld/internal/loop"
)

// limit is longer than a round trip between nodes, and shorter than the second after which a client repeats its SYN.
const limit = 400 * time.Millisecond

// Spare calls cut, which must spare half-open connections and report whether there were any. It then gives their
// answers time to arrive, and calls cut again for those that are left. A state that is listed as half-open may
// be established by the time that it is deleted.
func Spare(ctx context.Context, cut func(spare bool) (spared bool, err error)) error {
	if spared, err := cut(true); err != nil || !spared {
		return err
	}
	if !loop.Sleep(ctx, limit) {
		return ctx.Err()
	}
	_, err := cut(false)
	return err
}

// Spares reports whether a connection is selected for a cut only because it is half-open. It clears halfOpen, which
// selected must read, so that the connection counts as established for the rest of the pass.
func Spares(halfOpen *bool, selected func() bool) bool {
	if !*halfOpen || !selected() {
		return false
	}
	*halfOpen = false
	return !selected()
}
