// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/swarmspec"
)

// This file keeps names of releases 9a80fcb and 3095a71.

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

// Labels of package swarmspec.
const (
	AddrLabel  = swarmspec.AddrLabel
	PoolLabel  = swarmspec.PoolLabel
	ReadyLabel = swarmspec.ReadyLabel
)

// NodeName calls swarmspec.NodeName.
func NodeName(node *api.Node) string { return swarmspec.NodeName(node) }

// Ready calls swarmspec.Ready.
func Ready(a api.Annotations) bool { return swarmspec.Ready(a) }
