// SPDX-License-Identifier: BSD-2-Clause

package sockets

import (
	"context"
	"time"

	"satld/internal/util/loop"
)

// handshakeLimit is longer than a round trip between nodes, and shorter than the second after which a client repeats its SYN.
const handshakeLimit = 400 * time.Millisecond

// SpareHandshakes calls cut, which must spare half-open connections and report whether there were any. It then gives their
// answers time to arrive, and calls cut again for those that are left. A state that is listed as half-open may
// be established by the time that it is deleted.
func SpareHandshakes(ctx context.Context, cut func(spare bool) (spared bool, err error)) error {
	if spared, err := cut(true); err != nil || !spared {
		return err
	}
	if !loop.Sleep(ctx, handshakeLimit) {
		return ctx.Err()
	}
	_, err := cut(false)
	return err
}

// SparesHandshake reports whether a connection is selected for a cut only because it is half-open. It clears halfOpen, which
// selected must read, so that the connection counts as established for the rest of the pass.
func SparesHandshake(halfOpen *bool, selected func() bool) bool {
	if !*halfOpen || !selected() {
		return false
	}
	*halfOpen = false
	return !selected()
}
