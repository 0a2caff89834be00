// SPDX-License-Identifier: BSD-2-Clause

// Package harness starts daemons and clusters for the end-to-end tests, and has the
// images, clients and waits that several of their packages use.
//
// A package's TestMain calls [Main]. A test calls [Parallel], and then [Loaded] for
// one daemon or [NewSite] for several machines. Paths are relative to the
// package's directory, which must be directly below test/e2e.
package harness
