// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"time"

	"satld/internal/model/restart"

	"github.com/moby/swarmkit/v2/api"
)

// This file keeps names of release 9a80fcb.

// Waits is the former name of DelayText.
//
// Deprecated: use DelayText.
func Waits(t *api.Task, now time.Time) string { return DelayText(t, now) }

// Constants of package restart.
const (
	LabelMaxDelay     = restart.LabelMaxDelay
	LabelResetAfter   = restart.LabelResetAfter
	DefaultResetAfter = restart.DefaultResetAfter
	MaxWindowed       = restart.MaxWindowed
)

// Backoff is how the restart delay of a service grows.
type Backoff = restart.Backoff

// BackoffOf reads the labels of a service.
func BackoffOf(labels map[string]string) Backoff { return restart.BackoffOf(labels) }
