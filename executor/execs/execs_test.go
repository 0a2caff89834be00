// SPDX-License-Identifier: BSD-2-Clause

package execs

import (
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/jail"
)

func TestExecRegistryForgets(t *testing.T) {
	var g Registry
	now := time.Date(2026, 11, 29, 0, 0, 0, 0, time.UTC)
	long := g.Add("c", container.ExecOptions{Cmd: []string{"long"}}, nil, now)
	if err := g.Begin(long, now); err != nil {
		t.Fatal(err)
	}
	first := g.Add("c", container.ExecOptions{Cmd: []string{"x"}}, nil, now.Add(time.Second))
	for i := range 3 * maxExecs {
		id := g.Add("c", container.ExecOptions{Cmd: []string{"x"}}, nil, now.Add(time.Minute))
		if i%2 == 0 {
			if err := g.Begin(id, now.Add(time.Minute)); err != nil {
				t.Fatal(err)
			}
			g.End(id, 0, now.Add(time.Minute))
		}
	}
	if n := len(g.all); n != maxExecs+1 {
		t.Errorf("%d kept", n)
	}
	if _, ok := g.Get(first); ok {
		t.Error("the oldest is kept")
	}
	g.Add("c", container.ExecOptions{Cmd: []string{"x"}}, nil, now.Add(time.Hour))
	if n := len(g.all); n != 2 {
		t.Errorf("%d kept after an hour", n)
	}
	if e, ok := g.Get(long); !ok || e.State != Running {
		t.Error("a running one was forgotten")
	}
	// Updates of a forgotten exec are ignored.
	g.SetProcess(first, &fakeProcess{})
	g.End(first, 1, now)
	if _, ok := g.Get(first); ok {
		t.Error("it came back")
	}
}

// fakeProcess is a process of which only the ID is needed.
type fakeProcess struct{ jail.Process }

func (*fakeProcess) Pid() int { return 1 }
