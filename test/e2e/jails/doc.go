// SPDX-License-Identifier: BSD-2-Clause

// Package jails tests the built daemon on a real FreeBSD host, with ocijail and pf. Its tests have
// the tag freebsdhost; scripts/freebsd-test runs them.
package jails
