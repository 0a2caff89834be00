// SPDX-License-Identifier: BSD-2-Clause

// Package dashboard tests the dashboard in Chromium. It is a package of its own so that
// make test does not compile the driver of the browser.
package dashboard

import (
	"os"
	"testing"

	"satld/test/e2e/internal/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }
