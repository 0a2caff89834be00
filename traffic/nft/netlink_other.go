// SPDX-License-Identifier: BSD-2-Clause

//go:build !linux

package nft

import (
	"context"
	"errors"
	"fmt"

	"github.com/containerd/errdefs"

	"satld/traffic/redirect"
)

// Cut is not implemented: nftables exists on Linux only.
func (r *Redirector) Cut(context.Context, []redirect.Flow) error {
	return fmt.Errorf("cut connections: nftables needs Linux: %w", errdefs.ErrNotImplemented)
}

// Watch is implemented on Linux only.
func (r *Redirector) Watch(context.Context, func()) error { return errors.ErrUnsupported }

// kernel, standby and conntrack are implemented on Linux only.
type (
	kernel    struct{}
	standby   struct{ keeper Keeper }
	conntrack struct{}
)

func (*kernel) generation() (uint32, error)             { return 0, errors.ErrUnsupported }
func (*kernel) chains(family, string) ([]string, error) { return nil, errors.ErrUnsupported }
func (*kernel) commit(string, []change) error           { return errors.ErrUnsupported }
func (*kernel) close()                                  {}
func (*conntrack) close()                               {}
func (*standby) close()                                 {}
func (*Redirector) removeStandby() error                { return nil }
func (*Redirector) updateStandby(difference)            {}

// Established is only implemented on Linux.
func (r *Redirector) Established(context.Context, func(redirect.Connection) bool) (int, error) {
	return 0, errors.ErrUnsupported
}
