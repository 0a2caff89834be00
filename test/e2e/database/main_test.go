// SPDX-License-Identifier: BSD-2-Clause

// Package database tests that PostgreSQL keeps its rows and its host name, and has one server at a time,
// through random deploys and faults on two nodes.
package database

import (
	"os"
	"testing"

	"satld/test/e2e/internal/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }
