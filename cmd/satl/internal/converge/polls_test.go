// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"satld/cmd/satl/internal/apiclient"
)

func TestASlowDaemonGetsLongerThanOneThatIsGone(t *testing.T) {
	for perPoll, want := range map[time.Duration]time.Duration{0: OutageLimit, apiclient.StatusTimeout: 10 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			polls, began, warnings := NewPolls(), time.Now(), 0
			for !polls.Lost() {
				time.Sleep(perPoll)
				if polls.Note(context.DeadlineExceeded) != "" {
					warnings++
				}
				polls.Pause(t.Context())
			}
			if got := time.Since(began).Truncate(time.Minute); got != want || warnings != 1 {
				t.Errorf("with polls of %v: lost after %v and %d warnings", perPoll, got, warnings)
			}
			if polls.Note(nil); polls.Lost() {
				t.Error("an answer does not end the outage")
			}
		})
	}
}
