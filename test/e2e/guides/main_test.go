// SPDX-License-Identifier: BSD-2-Clause

// Package guides tests the manual end to end: it runs the commands of the guides
// and tutorials, and checks what the security model says.
package guides

import (
	"os"
	"testing"

	"satld/test/e2e/internal/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }
