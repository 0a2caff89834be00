// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/host/program"
	"satld/jail"
)

// A link that leads out of the root must not reach the host's file.
func TestViewOfEndedTask(t *testing.T) {
	synctest.Test(t, testViewOfEndedTask) // in real time, an inspection may time out
}

func testViewOfEndedTask(t *testing.T) {
	root, host := t.TempDir(), filepath.Join(t.TempDir(), "script")
	if err := errors.Join(os.WriteFile(host, []byte("#!/bin/sh\r\n"), 0o700), os.Symlink(host, filepath.Join(root, "link"))); err != nil {
		t.Fatal(err)
	}
	rec := Record{Root: root, Config: &container.Config{}, Mounts: []MountPoint{
		{MountPoint: container.MountPoint{Type: "bind", Source: host, Destination: "/bound"}},
		{MountPoint: container.MountPoint{Type: "tmpfs", Destination: "/tmp2"}},
	}}
	c := &Container{files: func(context.Context) ([]jail.File, error) { return []jail.File{{Target: "/config", Mode: 0o444}}, nil }}
	rep := &reporter{probes: &probes{}, bg: newBackground(), log: logger{slog.Default()}}
	for name, want := range map[string]program.Kind{"/link": program.Missing, "/bound": program.CRLF, "/config": program.NotExecutable, "/tmp2/x": ""} {
		var got program.Kind
		if d := rep.inspect(c, rec, 0, func() program.Failure { return program.Failure{Argv: []string{name}, ExitCode: -1} }); d != nil {
			got = d.Kind
		}
		if got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

// The failed probe of a process that crashes is not the cause.
func TestEvidenceOfCrash(t *testing.T) {
	for _, crashes := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, withLeader)
			defer b.close()
			failingSwitch(b).Store(true)
			c := prepared(t, b, webTask(everySecond(3)))
			if crashes {
				time.AfterFunc(1500*time.Millisecond, func() { b.rt.end(taskContainerID("task1"), 3) })
			}
			if err := c.Start(t.Context()); err == nil {
				t.Fatal("the start succeeded")
			}
			if e := b.node.Evidence(t.Context(), []string{"task1"})["task1"]; !e.Failing() || e.Compute.Crashed != crashes {
				t.Errorf("crashes: %t; %+v with %+v", crashes, e, e.Compute)
			}
		})
	}
}

// answering makes probes that pass with the HTTP status that it holds.
type answering struct{ status atomic.Int32 }

func (a *answering) NewProbe(healthcheck.Settings, probe.Target) probe.Probe { return a }

func (a *answering) Attempt(_ context.Context, o probe.Order) probe.Result {
	o.Started()
	return probe.Result{Start: time.Now(), End: time.Now(), Outcome: fmt.Sprint(a.status.Load())}
}

// The first status has the note, so that it costs no write of its own.
func TestNoteOfRedirect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, server := newBench(t, withLeader), new(answering)
		defer b.close()
		server.status.Store(302)
		b.node.taskExecutor.probes.newProbe = server.NewProbe
		c := prepared(t, b, webTask(everySecond(3)))
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		redirect := func() int { return b.node.List()[0].Condition.Redirect }
		if redirect() != 302 {
			t.Errorf("after the first pass: %d", redirect())
		}
		server.status.Store(200)
		if time.Sleep(3 * noteInterval); redirect() != 0 {
			t.Errorf("after the redirect has ended: %d", redirect())
		}
	})
}
