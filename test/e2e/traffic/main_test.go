// SPDX-License-Identifier: BSD-2-Clause

// Package traffic tests networks end to end: names, published ports, virtual
// addresses, encryption and proxies.
package traffic

import (
	"os"
	"testing"

	"satld/test/e2e/internal/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }
