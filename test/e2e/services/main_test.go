// SPDX-License-Identifier: BSD-2-Clause

// Package services tests services and stacks end to end: their life cycle,
// rollouts, secrets and how tasks stop.
package services

import (
	"os"
	"testing"

	"satld/test/e2e/internal/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }
