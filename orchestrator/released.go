// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"time"

	"github.com/moby/swarmkit/v2/api"
)

// This file keeps names of release 9a80fcb.

// Waits is the former name of DelayText.
//
// Deprecated: use DelayText.
func Waits(t *api.Task, now time.Time) string { return DelayText(t, now) }
