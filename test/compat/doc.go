// SPDX-License-Identifier: BSD-2-Clause

// Package compat compares this tree with the releases: with lists of what scripts and clients
// could use in them, and with state directories and backups that they wrote.
//
// testdata has a directory for each release, which TestRecord writes from the release's sources and
// programs, see docs/internals/development.md.
package compat
