// SPDX-License-Identifier: BSD-2-Clause

//go:build !freebsd

package pf

import "errors"

// killStates is implemented on FreeBSD only.
func killStates([]uint64, []uint32) (killed int, err error) { return 0, errors.ErrUnsupported }

func exportStates() ([]byte, error) { return nil, errors.ErrUnsupported }
