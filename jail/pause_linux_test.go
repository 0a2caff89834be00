// SPDX-License-Identifier: BSD-2-Clause

//go:build !fakefreebsd

package jail

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/testutil"
)

// A killed daemon leaves no process that freezes the container later, and the next daemon can
// resume it.
func TestDaemonKilledDuringPause(t *testing.T) {
	needRuntime(t)
	n := &node{t: t, state: t.TempDir()}
	s := n.spec(noReaper)
	file := filepath.Join(t.TempDir(), "pid")
	kill9(daemon(t, daemonOrder{State: n.state, Spec: s, Start: true, Pause: file}))
	n.open()
	t.Cleanup(n.finish)
	pid, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	process := "/proc/" + strings.TrimSpace(string(pid))
	for begun := time.Now(); ; testutil.Pause(time.Now()) {
		if _, err := os.Stat(process); errors.Is(err, os.ErrNotExist) {
			break
		}
		if testutil.Expired(begun, patience) {
			t.Fatal("the abandoned pause goes on")
		}
	}
	n.checkResumed(s.ID, n.Resume(t.Context(), s.ID))
	n.checkResumed(s.ID, n.Resume(t.Context(), s.ID)) // it runs already
}

// A pause whose client gives up does not leave the container frozen.
func TestCancelledPause(t *testing.T) {
	n := newNode(t)
	s := n.spec(noReaper)
	n.start(s)
	n.driver = stuckPause{n.driver, filepath.Join(t.TempDir(), "pid")}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		for !n.host.Frozen(s.ID) && t.Context().Err() == nil {
			time.Sleep(time.Millisecond)
		}
	}()
	if err := n.Pause(ctx, s.ID); !errors.Is(err, context.Canceled) {
		t.Errorf("the pause has not failed as expected: %v", err)
	}
	n.checkResumed(s.ID, nil)
}

func (n *node) checkResumed(id string, err error) {
	n.t.Helper()
	if err != nil || n.host.Frozen(id) {
		n.t.Errorf("the container is frozen %t: %v", n.host.Frozen(id), err)
	}
	if code, _, _, err := n.probe(id, patience, "true"); code != 0 || err != nil {
		n.t.Errorf("probe: %d, %v", code, err)
	}
}
