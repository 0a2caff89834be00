// SPDX-License-Identifier: BSD-2-Clause

package testutil

import (
	"cmp"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Seed returns and logs the seed for a test's random choices. Like the property tests, it takes
// RAPID_SEED, which the make targets set, and otherwise draws a new one.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("RAPID_SEED"), "0"), 0, 64)
	if err != nil {
		t.Fatalf("RAPID_SEED: %v", err)
	}
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("RAPID_SEED=%d", seed)
	return seed
}
