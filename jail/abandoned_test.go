// SPDX-License-Identifier: BSD-2-Clause

//go:build linux || freebsdhost

package jail

import (
	"context"
	"os"
	"path/filepath"
	"testing"
)

// pauseStep is a call of testDaemon.
type pauseStep int

const (
	stepGuard pauseStep = iota
	stepUnguard
	stepPause
	stepResume
)

// unguard is global, because the garbage collector would close its connection.
var unguard func()

func takeSteps(ctx context.Context, m *Manager, id string, steps []pauseStep) (err error) {
	for _, step := range steps {
		switch step {
		case stepGuard:
			unguard, err = m.ResumeIfAbandoned(ctx, id)
		case stepUnguard:
			unguard()
		case stepPause:
			err = m.Pause(ctx, id)
		case stepResume:
			err = m.Resume(ctx, id)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// The shim ends the pause of a killed daemon's snapshot, but not a user's pause after a snapshot.
func TestAbandonedPause(t *testing.T) {
	needRuntime(t)
	n := &node{t: t, state: t.TempDir()}
	const writes = `while :; do echo >>/work; sleep 0.05; done`
	byUser, bySnapshot := n.spec(writes), n.spec(writes)
	kill9(daemon(t, daemonOrder{State: n.state, Spec: byUser, Start: true, Pauses: []pauseStep{stepGuard, stepPause, stepResume, stepUnguard, stepPause}}))
	snapshotting := daemon(t, daemonOrder{State: n.state, Spec: bySnapshot, Start: true, Pauses: []pauseStep{stepGuard, stepPause}})
	written := func() int {
		text, _ := os.ReadFile(filepath.Join(bySnapshot.Rootfs, "work"))
		return len(text)
	}
	before := written()
	kill9(snapshotting)
	eventually(t, "a write without a daemon", func() bool { return written() > before })
	n.open()
	t.Cleanup(n.finish)
	if !n.host.Frozen(byUser.ID) {
		t.Error("the user's pause has ended")
	}
}
