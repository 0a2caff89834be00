// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"testing"

	"satld/executor/internal/outlier"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/host/sockets"
)

type failedProber struct{ Prober }

func (failedProber) Get(string) (h healthcheck.Health, ok bool) {
	h.FailingStreak, h.Log = 1, []probe.Result{{ExitCode: 1}}
	return h, true
}

type onePort struct {
	sockets.Ports
	port uint16
}

func (p onePort) Listening([]uint16) ([]uint16, error) { return []uint16{p.port}, nil }

// Only new results show how long a failure lasts, which decides when open connections are reset.
func TestChecksContinueAfterAFailedProbe(t *testing.T) {
	r := &run{supervisor: &supervisor{probes: &probes{prober: failedProber{}}}, c: new(Container)}
	for port, want := range map[uint16]string{80: "its last probe failed", 81: "it no longer listens on port 80"} {
		l := lookout{run: r, others: []string{"command"}, sockets: onePort{port: port}, ports: outlier.Ports{Expected: []uint16{80}}}
		if got, valid := l.check(t.Context()); !valid || got.Failure != want {
			t.Errorf("listening on %d: %+v, %t; want %q", port, got, valid, want)
		}
	}
}
