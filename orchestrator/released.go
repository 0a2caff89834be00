// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"context"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/restart"
	"satld/orchestrator/internal/view"
)

// This file keeps names of earlier releases.

// Waits is the former name of DelayText.
//
// Deprecated: use DelayText.
func Waits(t *api.Task, now time.Time) string { return DelayText(t, now) }

// RunScheduler is Schedule without deploys.
//
// Deprecated: use Schedule.
func RunScheduler(ctx context.Context, s *store.MemoryStore) error {
	return Schedule(ctx, s, func(store.ReadTx, string) (string, []*api.ServiceSpec) { return "", nil })
}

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
