// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"testing"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/healthcheck"
)

func TestConsoleHasTheErrorAboveAStackTrace(t *testing.T) {
	const cause, frame, last = "Error: DATABASE_URL is not set", "    at Module._load (node:internal/modules/cjs/loader:1104:12)", "Node.js v22.11.0"
	for frames := range 30 {
		log := slices.Concat([]string{"starting", cause}, slices.Repeat([]string{frame}, frames), []string{"", last})
		got := withConsole(newWorld().has(problem.Crashed), healthcheck.Evidence{Console: healthcheck.Tail(log)}).Console
		if !slices.Contains(got, cause) || got[len(got)-1] != last {
			t.Errorf("%d frames: the error or the end is missing: %q", frames, got)
		}
		if len(got) > consoleLines || slices.Contains(got, "[...]") != (frames > 7) {
			t.Errorf("%d frames: wrong length or gap: %q", frames, got)
		}
	}
}
