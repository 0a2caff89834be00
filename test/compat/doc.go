// SPDX-License-Identifier: BSD-2-Clause

// Package compat compares this tree with lists of what scripts and clients could use in the last
// release, and opens the state directories and backups that every release wrote.
//
// testdata has a directory for each release, which TestRecord writes from the release's sources and
// programs, see docs/internals/development.md.
package compat
