// SPDX-License-Identifier: BSD-2-Clause

// Package volumes tests volumes end to end: snapshots, placement and moves
// between nodes.
package volumes

import (
	"os"
	"testing"

	"satld/test/e2e/internal/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }
