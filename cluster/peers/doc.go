// SPDX-License-Identifier: BSD-2-Clause

// Package peers decides which tasks on other nodes get traffic from this one.
//
// Each node reports to the managers which of its tasks serve, as soon as that
// changes. Workers read these reports in a manager's Directory. Each node also
// polls every other node for its report, and so notices the ones that it cannot
// reach. Judge decides by both. A Detector notices a lost machine before the polls do.
// Verdicts are neither stored nor shared with other nodes.
//
// The package does no I/O of its own: package cluster carries the calls, and
// package traffic acts on the verdicts.
package peers
