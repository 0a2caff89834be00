// SPDX-License-Identifier: BSD-2-Clause

// Package cluster tests clusters end to end: membership, leaders, partitions,
// the store and its limits, backups and upgrades.
package cluster

import (
	"os"
	"testing"

	"satld/test/e2e/internal/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }
