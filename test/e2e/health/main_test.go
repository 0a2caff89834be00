// SPDX-License-Identifier: BSD-2-Clause

// Package health tests probes end to end, with their verdicts, the actions that
// follow, and the reports.
package health

import (
	"os"
	"testing"

	"satld/test/e2e/internal/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }
