// SPDX-License-Identifier: BSD-2-Clause

//go:build !freebsd

package bsdsys

import "context"

// JailListeners returns none, because only FreeBSD has jails.
func JailListeners(context.Context, func(Jail) bool) ([]JailListener, error) { return nil, nil }
