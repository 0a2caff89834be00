// SPDX-License-Identifier: BSD-2-Clause

package fakefreebsd

import (
	"satld/internal/host/bsdsys"
	"satld/test/fakefreebsd/toolkernel"
)

func init() { bsdsys.Host = toolkernel.OfFake() }
