// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// commandsAtRest returns the processes from one audit of pf to the next. Of some rounds it takes the
// shortest, which leaves out what happens once a minute.
func (r *testHost) commandsAtRest() []string {
	r.t.Helper()
	first := len(r.Calls())
	var rounds [][]string
	r.eventually("three audits have passed", func() bool {
		rounds = nil
		for _, c := range r.Calls()[first:] {
			if c.String() == "pfctl -s info" {
				rounds = append(rounds, nil)
			}
			if last := len(rounds) - 1; last >= 0 && !c.Syscall {
				rounds[last] = append(rounds[last], c.String())
			}
		}
		return len(rounds) > 3
	})
	return slices.MinFunc(rounds[:3], func(a, b []string) int { return len(a) - len(b) })
}

// The audits of pf and of the networks start no process, whatever the number of services.
func TestCommandsAtRest(t *testing.T) {
	t.Parallel()
	const services = 10
	r := startHost(t)
	r.docker("network", "create", "--driver", "overlay", "back")
	for i := range services {
		r.docker("service", "create", "--detach", "--no-resolve-image", "--name", fmt.Sprint("web", i), "--network", "back",
			"--publish", fmt.Sprintf("%d:80", 8080+i), "app:1", "/app")
	}
	for i := range services {
		r.awaitRunning(fmt.Sprint("web", i), 1)
	}
	if calls := r.commandsAtRest(); len(calls) > 0 {
		t.Errorf("%d commands between two audits:\n%s", len(calls), strings.Join(calls, "\n"))
	}
}
