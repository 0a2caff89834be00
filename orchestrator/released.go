// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/restart"
	"satld/orchestrator/internal/view"
)

// This file keeps names of earlier releases.

// Waits is the former name of DelayText.
//
// Deprecated: use DelayText.
func Waits(t *api.Task, now time.Time) string { return DelayText(t, now) }

// The types of two fields of View.
type (
	balance = view.Balance //nolint:unused // test/compat resolves the recorded names by them
	room    = view.Room    //nolint:unused // likewise
)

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
