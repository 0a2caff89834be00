// SPDX-License-Identifier: BSD-2-Clause

package network

import "context"

// Do runs f.
func (u Underlay) Do(f func() error) error { return f() }

// Exists reports whether the underlay exists.
func (u Underlay) Exists() bool { return true }

// Remove undoes Block. The interfaces are removed with those of all networks.
func (u Underlay) Remove(ctx context.Context) error {
	if u.tools == nil { // the links are not the system's
		return nil
	}
	return u.unblock(ctx)
}
