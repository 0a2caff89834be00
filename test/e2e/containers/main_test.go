// SPDX-License-Identifier: BSD-2-Clause

// Package containers tests one daemon end to end: containers, images and builds,
// confinement, and the command line.
package containers

import (
	"os"
	"testing"

	"satld/test/e2e/internal/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }
