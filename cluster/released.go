// SPDX-License-Identifier: BSD-2-Clause

package cluster

// This file keeps names of release 9a80fcb.

// About is the former name of BackupInfo.
//
// Deprecated: use BackupInfo.
type About = BackupInfo

// Joining is the former name of JoinOptions.
//
// Deprecated: use JoinOptions.
type Joining = JoinOptions

// Report is the former name of FailureReport.
//
// Deprecated: use FailureReport.
type Report = FailureReport

// Reports is the former name of FailureReports.
//
// Deprecated: use FailureReports.
func (n *Node) Reports(serviceID string) ([]FailureReport, error) { return n.FailureReports(serviceID) }
