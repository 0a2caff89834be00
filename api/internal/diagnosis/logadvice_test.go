// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"strings"
	"testing"

	"satld/api/apps"
	"satld/api/satl"
	"satld/healthcheck"
	"satld/healthcheck/probe"
)

func TestAdviceFitsTheLog(t *testing.T) {
	const byName, rebuild, other = "Use the host name db instead, probably in DB_HOST.", "up --build`", "`satl service logs web` shows the whole log."
	for line, want := range map[string]string{
		`OperationalError: connection to server at "localhost" (127.0.0.1), port 5432 failed: Connection refused`: byName,
		"Error: connect ECONNREFUSED ::1:5432":                        byName,
		"dial tcp [::1]:5432: connect: connection refused":            byName,
		"PSQLException: Connection to localhost:5432 refused.":        byName,
		"Pool(host='localhost', port=5432): [111] Connection refused": byName,
		"dial tcp 127.0.0.1:6379: connect: connection refused":        other, // no service has that port
		"dial tcp 127.0.0.1:80: connect: connection refused":          other, // the task has opened it since
		"dial tcp 10.0.0.3:5432: connect: connection refused":         other,
		"dial tcp [fd00::1]:5432: connect: connection refused":        other,
		"ModuleNotFoundError: No module named 'requests'":             rebuild,
		"Error: Cannot find module 'express'":                         rebuild,
		"app: error while loading shared libraries: libpq.so.5":       rebuild,
		`ld-elf.so.1: Shared object "libpq.so.5" not found`:           rebuild,
		"/run.sh: 3: gunicorn: not found":                             rebuild,
		"error: user 7: not found":                                    other,
	} {
		for _, status := range []string{crashed, unhealthy} {
			w := newWorld()
			w.Service.Spec.Annotations.Labels = map[string]string{apps.LabelStack: "shop"}
			w.Service.Spec.Task.GetContainer().Env = []string{"DB_HOST=localhost", "MODE=fast"}
			w.servers = map[uint16][]string{5432: {"db"}, 80: {"proxy"}}
			old, _ := w.failed(status, 3)
			e := failedIn(probe.PhaseStatus, "500")
			e.Console, e.Listening = healthcheck.Tail([]string{line, "[INFO] Worker exiting"}), []healthcheck.Listener{on80}
			w.Evidence[old.ID] = e
			got := Of(w.Input).Problem.Advice
			if !strings.Contains(got, want) || !strings.Contains(got, other) || want == other && strings.Contains(got, "not the reason") {
				t.Errorf("%s (%s): %s", line, status, got)
			}
		}
	}
}

func TestConsoleBeginsAtTheLastFrame(t *testing.T) {
	want := []string{`  File "/app/app.py", line 2`, "    import requests", "ModuleNotFoundError: No module named 'requests'", "[INFO] Shutting down: Master"}
	log := slices.Concat([]string{"Traceback:"}, slices.Repeat([]string{`  File "<frozen>", line 1`}, 9), want[:2], []string{"    ^^^^~~"}, want[2:])
	if got := withConsole(&satl.Problem{Kind: satl.Exits}, healthcheck.Evidence{Console: healthcheck.Tail(log)}).Console; !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
