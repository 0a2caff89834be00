// SPDX-License-Identifier: BSD-2-Clause

// Package replicated tests databases that replicate themselves, on three nodes and under a writing client:
// etcd and Patroni from docs/guides/replicated-database.md, and Redis with Sentinel.
package replicated

import (
	"os"
	"testing"

	"satld/test/e2e/internal/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
