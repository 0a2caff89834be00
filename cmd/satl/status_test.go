// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bufio"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"satld/api/satl"
	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/daemontest"
)

func TestStatusCommand(t *testing.T) {
	t.Parallel()
	leaderless, recovered := daemontest.StatusOf(1), daemontest.StatusOf(1)
	leaderless.Problems = []string{"no leader"}
	recovered.Services[0].LastFailure = &daemontest.Crash
	answers := map[string]satl.Status{
		"": daemontest.StatusOf(1, daemontest.Down("api", daemontest.Crash)), "api": daemontest.StatusOf(0, daemontest.Down("api", daemontest.Crash)), "leaderless": leaderless, "recovered": recovered,
		"new": daemontest.StatusOf(0, satl.Diagnosis{Name: "new", State: satl.Updating, Summary: "starting"}),
	}
	d := daemontest.Start(t, func(w http.ResponseWriter, r *http.Request) {
		if s, ok := answers[r.FormValue("service")]; ok {
			_ = json.NewEncoder(w).Encode(s)
			return
		}
		http.Error(w, `{"message":"service not found"}`, http.StatusNotFound)
	})
	expect(t, d, 1, []string{"1 of 2 services healthy, 1 down", "api  DOWN 35s  0/1  crashes with exit code 3\n"}, nil, "status")
	expect(t, d, 1, []string{"api: down for 35s, 0/1 serving", "api.1 on vm", "restarts in 4s", "booting", "Read its"}, nil, "status", "api")
	expect(t, d, 1, []string{"PROBLEM  no leader"}, nil, "status", "leaderless")
	expect(t, d, 0, []string{"last failure: 3m ago, api.1 on vm\n  cause: crashes"}, nil, "status", "recovered")
	expect(t, d, 0, []string{"1 updating", "starting"}, nil, "status", "new")
	expect(t, d, 1, []string{`"Kind": "exit"`}, nil, "status", "--format", "json")
	expect(t, d, 2, nil, []string{"service not found"}, "status", "nope")
	expect(t, d, 2, nil, []string{"can't evaluate field"}, "status", "--format", "{{.Nope}}")
	expect(t, &daemontest.Daemon{Socket: "/nonexistent"}, 2, nil, []string{"Cannot connect"}, "status")
	expect(t, &daemontest.Daemon{Socket: "no socket"}, 2, nil, []string{"no socket"}, "status")
}

// A watch says when the daemon does not answer, and continues when it does again.
func TestStatusWatch(t *testing.T) {
	t.Parallel()
	for args, want := range map[string][]string{
		"status -w":               {"1 of 1 service", "STALE for ", "1 of 1 service", "3 of 3 services"},
		"status -w --format json": {`{"At":"2001`, "satl: the request to satld failed", `"shop_web2"`},
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			var looks atomic.Int32
			d := daemontest.Start(t, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Connection", "close") // or the client repeats the request that fails
				n := int(looks.Add(1))
				if n == 2 {
					panic(http.ErrAbortHandler)
				}
				_ = json.NewEncoder(w).Encode(daemontest.StatusOf(min(n, 3)))
			})
			cmd := exec.CommandContext(t.Context(), os.Args[0], strings.Fields(args)...)
			cmd.Env = []string{"SATL_TEST_MAIN=1", "HOME=" + t.TempDir(), connection.EnvHost + "=" + d.Socket}
			out, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			cmd.Stderr = cmd.Stdout
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = cmd.Wait() })
			for lines := bufio.NewScanner(out); len(want) > 0 && lines.Scan() && looks.Load() < 30; {
				if strings.Contains(lines.Text(), want[0]) {
					want = want[1:]
				}
			}
			if len(want) > 0 {
				t.Errorf("no line with %q", want[0])
			}
		})
	}
}
