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

// The tables are read on Linux only.

func (*Redirector) generation() (uint32, error)                  { return 0, errors.ErrUnsupported }
func (*Redirector) chains(family, string) ([]listedChain, error) { return nil, errors.ErrUnsupported }
func (*Redirector) list(family) (listing, error)                 { return listing{}, errors.ErrUnsupported }
