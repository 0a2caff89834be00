// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"context"
	"time"
)

// This file keeps names of release 9a80fcb.

// DefaultPatience is the former name of DefaultTimeout.
//
// Deprecated: use DefaultTimeout.
const DefaultPatience = DefaultTimeout

// ErrSilent is the former name of ErrNotResponding.
//
// Deprecated: use ErrNotResponding.
var ErrSilent = ErrNotResponding

// Away is the former name of Unavailable.
//
// Deprecated: use Unavailable.
func (c *Client) Away() (why error, lost <-chan struct{}) { return c.Unavailable() } //nolint:staticcheck // the error is the answer

// Lose is the former name of MarkUnavailable.
//
// Deprecated: use MarkUnavailable.
func (c *Client) Lose(why error) bool { return c.MarkUnavailable(why) }

// Patience is the former name of Timeout.
//
// Deprecated: use Timeout.
func (c *Client) Patience() time.Duration { return c.Timeout() }

// Regain is the former name of MarkAvailable.
//
// Deprecated: use MarkAvailable.
func (c *Client) Regain() bool { return c.MarkAvailable() }

// Settle is the former name of AwaitCreate.
//
// Deprecated: use AwaitCreate.
func (c *Client) Settle(ctx context.Context, id string) error { return c.AwaitCreate(ctx, id) }
