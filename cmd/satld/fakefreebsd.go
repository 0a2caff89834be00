// SPDX-License-Identifier: BSD-2-Clause

//go:build fakefreebsd

package main

import (
	"satld/internal/host/bsdsys"
	"satld/test/fakefreebsd/toolkernel"
)

func init() { bsdsys.Host = toolkernel.OfFake() }
