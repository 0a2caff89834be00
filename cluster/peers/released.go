// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"

	"satld/traffic"
)

// This file keeps names of release 9a80fcb.

// Name is the former name of Boot.
//
// Deprecated: use Boot.
func (s *ReportSequence) Name() string { return s.Boot() }

// Report is the former name of Current.
//
// Deprecated: use Current.
func (s *ReportSequence) Report(own func() ([]traffic.Backend, <-chan struct{})) (Report, <-chan struct{}) {
	return s.Current(own)
}

// Told is the former name of Receive.
//
// Deprecated: use Receive.
func (o *Observer) Told(ctx context.Context, nodeID string, r Report) error {
	return o.Receive(ctx, nodeID, r)
}
