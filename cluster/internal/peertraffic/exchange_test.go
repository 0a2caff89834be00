// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"satld/cluster/peers"
	"satld/swarmspec"
	"satld/traffic"
)

// slowFilter is a packet filter that is written after a minute.
type slowFilter struct {
	Table
	written <-chan time.Time
	problem error
}

func (f slowFilter) Health() error { return f.problem }

func (f slowFilter) Flush(ctx context.Context) error {
	select {
	case <-f.written:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestFlushGivesUpOnBrokenFilter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for problem, want := range map[error]time.Duration{nil: time.Minute, errors.New("nft failed"): brokenFilterWait} {
			begun := time.Now()
			if err := flush(t.Context(), slowFilter{written: time.After(time.Minute), problem: problem}); (err == nil) != (problem == nil) || time.Since(begun) != want {
				t.Errorf("problem %v: %v after %v", problem, err, time.Since(begun))
			}
		}
	})
}

// flushedPorts records the containers whose ports were waited for.
type flushedPorts struct {
	Table
	ids []string
}

func (f *flushedPorts) FlushPorts(_ context.Context, containerID string) error {
	f.ids = append(f.ids, containerID)
	return nil
}

func TestReceiptWaitsForThePortsOfStoppingTasksOnly(t *testing.T) {
	report := peers.Report{
		Tasks:  map[string]peers.State{"old": peers.Serving, "other": peers.Serving},
		Stages: map[string]traffic.Stage{"old": traffic.Draining},
	}
	var flushed flushedPorts
	if err := flushStopping(t.Context(), &flushed, report); err != nil || !slices.Equal(flushed.ids, []string{swarmspec.ContainerID("old")}) {
		t.Errorf("waited for %v: %v", flushed.ids, err)
	}
}
