// SPDX-License-Identifier: BSD-2-Clause

// Package testutil holds helpers shared by the tests of several packages:
// deadlines that allow for a busy machine (Scaled, Expired, Pause), disks that
// stall (Gate, StallFile), logs that are read while they are written (Buffer,
// LogExcerpt), searches for secrets on the disk (FindText), the programs under test
// (Programs, Build), the tier of a test (Core, Slow), and its seed (Seed).
package testutil
