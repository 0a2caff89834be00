// SPDX-License-Identifier: BSD-2-Clause

//go:build linux || freebsdhost

package jail

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/jail/shim"
)

// reopenWithShortTimeout reopens the node's Manager, with a short timeout for answers of the shim.
func (n *node) reopenWithShortTimeout() {
	n.t.Helper()
	if n.Manager != nil {
		if err := n.Close(); err != nil {
			n.t.Fatal(err)
		}
	}
	cfg := testConfig(n.state)
	cfg.ShimTimeout = time.Second
	m, err := Open(context.Background(), cfg)
	if err != nil {
		n.t.Fatalf("open: %v", err)
	}
	n.Manager = m
}

// stopShim stops the shim and waits until it no longer answers.
func (n *node) stopShim() (pid int) {
	n.t.Helper()
	pid, _, err := n.shim.Hello(context.Background())
	if err != nil {
		n.t.Fatal(err)
	}
	syscall.Kill(pid, syscall.SIGSTOP)
	n.t.Cleanup(func() { syscall.Kill(pid, syscall.SIGCONT) })
	eventually(n.t, "the shim does not answer", func() bool {
		_, _, err := n.shim.Hello(context.Background())
		return errors.Is(err, shim.ErrNotResponding)
	})
	return pid
}

// A stopped shim blocks neither calls nor the start of a daemon. When it continues,
// everything works again, and it does not carry out requests that had failed.
func TestShimStopped(t *testing.T) {
	n := newNode(t)
	ctx, cancel := context.WithTimeout(context.Background(), 3*patience)
	defer cancel()
	ends, stays := n.spec("exec sleep 1000"), n.spec(`trap 'exit 4' TERM; echo on; while :; do sleep 0.05; done`)
	n.start(ends)
	n.start(stays)
	n.says(stays.ID, "on")
	n.reopenWithShortTimeout()
	pid := n.stopShim()

	given := n.spec("exec sleep 1000")
	if _, err := n.Create(ctx, given); !errors.Is(err, shim.ErrNotResponding) {
		t.Fatalf("create: unexpected error %v", err)
	}
	if err := n.Delete(ctx, ends.ID); !errors.Is(err, shim.ErrNotResponding) {
		t.Errorf("delete: unexpected error %v", err)
	}
	if err := n.Logs(ctx, stays.ID, LogQuery{Follow: true}, func(LogLine) error { return nil }); !errors.Is(err, shim.ErrNotResponding) {
		t.Errorf("follow the log: %v", err)
	}
	n.reopenWithShortTimeout() // another daemon
	if why, _ := n.shim.Unavailable(); !errors.Is(why, shim.ErrNotResponding) {
		t.Errorf("the next daemon does not notice: %v", why)
	}
	if _, running, err := n.Running(ctx, stays.ID); !running || err != nil {
		t.Errorf("Running = %t, %v", running, err)
	}
	// Wait gives up on a container whose exit is not recorded.
	init, _, err := n.dir.ReadInit(ends.ID)
	if err == nil {
		err = signalInit(init, 9)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Wait(ctx, ends.ID); err == nil || !strings.Contains(err.Error(), "exit status is lost") {
		t.Errorf("wait for an ended container: %v", err)
	}

	syscall.Kill(pid, syscall.SIGCONT)
	eventually(t, "an answer", func() bool { why, _ := n.shim.Unavailable(); return why == nil })
	if e := n.wait(ends.ID); e.Code != 137 {
		t.Errorf("unexpected exit %+v", e)
	}
	if err := n.Kill(ctx, stays.ID, int(syscall.SIGTERM)); err != nil {
		t.Error(err)
	}
	if e := n.wait(stays.ID); e.Code != 4 {
		t.Errorf("unexpected exit %+v", e)
	}
	if _, held, err := n.shim.Hello(ctx); err != nil || held != 2 {
		t.Errorf("the shim holds %d containers, want 2 without the refused one; %v", held, err)
	}
	n.restart() // on a busy machine, the shim may miss the short timeout
	n.start(given)
	if now, _, err := n.shim.Hello(ctx); err != nil || now != pid {
		t.Errorf("shim %d, want the same %d; %v", now, pid, err)
	}
}

// A stopped shim that is killed is replaced.
func TestStoppedShimKilled(t *testing.T) {
	needRuntime(t)
	n := &node{t: t, state: t.TempDir()}
	n.reopenWithShortTimeout()
	t.Cleanup(n.finish)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	pid := n.stopShim()
	s := n.spec("exec sleep 1000")
	if _, err := n.Create(ctx, s); !errors.Is(err, shim.ErrNotResponding) {
		t.Errorf("create: unexpected error %v", err)
	}
	syscall.Kill(pid, syscall.SIGKILL)
	eventually(t, "another shim", func() bool { now, _, err := n.shim.Hello(ctx); return err == nil && now != pid })
	eventually(t, "a create", func() bool { _, err := n.Create(ctx, s); return err == nil })
}
