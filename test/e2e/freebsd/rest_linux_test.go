// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// commandsAtRest returns the commands from one audit of pf to the next. Of some rounds it takes the
// shortest, which leaves out what happens once a minute.
func (r *testHost) commandsAtRest() []string {
	r.t.Helper()
	first := len(r.Calls())
	var rounds [][]string
	r.eventually("three audits have passed", func() bool {
		rounds = nil
		for _, c := range r.Calls()[first:] {
			if c.String() == "pfctl -s nat" {
				rounds = append(rounds, nil)
			}
			if last := len(rounds) - 1; last >= 0 {
				rounds[last] = append(rounds[last], c.String())
			}
		}
		return len(rounds) > 3
	})
	return slices.MinFunc(rounds[:3], func(a, b []string) int { return len(a) - len(b) })
}

// No command at rest is repeated for each service.
func TestCommandsAtRest(t *testing.T) {
	t.Parallel()
	// A round has about 16 commands. The rest allows for other loops, which drift against the audit.
	const services, most = 10, 24
	r := startHost(t)
	r.docker("network", "create", "--driver", "overlay", "back")
	for i := range services {
		r.docker("service", "create", "--detach", "--no-resolve-image", "--name", fmt.Sprint("web", i), "--network", "back",
			"--publish", fmt.Sprintf("%d:80", 8080+i), "app:1", "/app")
	}
	for i := range services {
		r.awaitRunning(fmt.Sprint("web", i), 1)
	}
	if calls := r.commandsAtRest(); len(calls) > most {
		t.Errorf("%d commands between two audits, want at most %d:\n%s", len(calls), most, strings.Join(calls, "\n"))
	}
}
