// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package resolver

import (
	"testing"

	"satld/test/nettest"
)

func TestMain(m *testing.M) { nettest.Main(m) }
