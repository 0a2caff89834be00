// SPDX-License-Identifier: BSD-2-Clause

package fakefreebsd

import "testing"

// useHost puts the tools of a fake FreeBSD in PATH, and returns the name of a pool.
func useHost(t *testing.T, _ bool) (pool string) {
	t.Helper()
	f := Install(t)
	f.Use(t)
	f.Pool("tank")
	f.Sysctl("kern.racct.enable", "1")
	return "tank"
}
