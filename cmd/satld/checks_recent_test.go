// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/host/finding"
	"satld/test/testutil"
)

func TestSlowChecksDelayNoCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged testutil.Buffer
		results := make(chan []finding.Finding, 1)
		r := &recentFindings{check: func() []finding.Finding { return <-results }, log: slog.New(slog.NewTextHandler(&logged, nil))}
		expect := func(want string, within time.Duration) {
			t.Helper()
			begun := time.Now()
			if got := strings.Join(r.warnings(), "|"); got != want || time.Since(begun) > within {
				t.Errorf("got %q after %s, want %q", got, time.Since(begun), want)
			}
		}
		full := []finding.Finding{diskTopic.Warning("full", "prune"), configTopic.Note("noted", ""), configTopic.OK("fine")}
		expect("", checkWait)
		expect("", checkWait) // waits for the same pass
		results <- full
		synctest.Wait()
		expect("full; run: prune", checkWait)
		results <- full
		synctest.Wait()
		results <- nil
		expect("", 0)
		if log := logged.String(); strings.Count(log, "WARN") != 1 || strings.Count(log, "noted") != 1 || strings.Contains(log, "fine") {
			t.Errorf("logged:\n%s", log)
		}
	})
}
