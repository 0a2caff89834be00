// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// SetupLimit bounds the time until a command's process runs. It is not part of
// the probe's timeout, because a busy runtime says nothing about the workload.
// 30 s is what Docker allows.
const SetupLimit = 30 * time.Second

// Runner runs a command inside a container, with the container's environment,
// working directory and user.
type Runner interface {
	// RunProbe runs argv in the container and returns its exit code, or an
	// error if the command could not run at all. It calls started once, when the
	// command's own process runs, and writes both of its streams to out. When kill
	// ends, everything that was started gets SIGKILL. RunProbe returns only when
	// nothing it started still runs, and does not wait for a pipe that a
	// background child holds open.
	RunProbe(kill context.Context, containerID string, argv []string, out io.Writer, started func()) (exitCode int, err error)
}

// Exec runs a command inside the container. Exit code 0 passes.
type Exec struct {
	Runner      Runner
	ContainerID string
	Argv        []string
}

// Attempt implements Probe. The result is exit code -1 if the command cannot
// run or exceeds a limit: SetupLimit until its process runs, the timeout from
// then on. The two have different texts, because the first is about this node
// and the second about the workload.
func (p *Exec) Attempt(ctx context.Context, o Order) Result {
	start := time.Now()
	kill, cancel := context.WithCancel(ctx)
	defer cancel()
	deadline := newDeadline(cancel, SetupLimit, fmt.Sprintf("Health check could not be started within %v", SetupLimit))
	defer deadline.stop()

	var out output
	var ran atomic.Bool
	code, err := p.Runner.RunProbe(kill, p.ContainerID, p.Argv, &out, func() {
		// The text is Docker's.
		deadline.move(o.Timeout, fmt.Sprintf("Health check exceeded timeout (%v)", o.Timeout))
		ran.Store(true)
		o.Started()
	})
	r := Result{Start: start, End: time.Now(), ExitCode: code}
	switch reason := deadline.exceeded(r.End); {
	case reason != "":
		// Also if the command succeeded, but too late.
		r.ExitCode, r.Phase, r.Output = -1, PhaseSetup, reason
		if ran.Load() {
			r.Phase = PhaseRun
		}
		if printed := out.String(); printed != "" {
			r.Output = clip(reason + ": " + printed)
		}
	case err != nil:
		r.ExitCode, r.Phase, r.Output = -1, PhaseStart, clip(err.Error())
		if ran.Load() {
			r.Phase = PhaseSetup
		}
	case code != 0:
		r.Phase, r.Output = PhaseExit, out.String()
	default:
		r.Output = out.String()
	}
	return r
}

// deadline kills an attempt when its time is up. It moves once, from the limit
// on the set-up to the probe's timeout. The timer may fire just as it moves, so
// what counts is the time in at, not the timer.
type deadline struct {
	kill  context.CancelFunc
	timer *time.Timer

	mu     sync.Mutex
	at     time.Time
	reason string // the result's text if it is exceeded
	moved  bool
	hit    bool
}

func newDeadline(kill context.CancelFunc, d time.Duration, reason string) *deadline {
	l := &deadline{kill: kill, at: time.Now().Add(d), reason: reason}
	l.timer = time.AfterFunc(d, l.fire)
	return l
}

func (l *deadline) fire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !time.Now().Before(l.at) {
		l.hit = true
		l.kill()
	}
}

// move sets a new deadline, once, unless the old one was hit.
func (l *deadline) move(d time.Duration, reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.hit && !l.moved {
		l.moved, l.at, l.reason = true, time.Now().Add(d), reason
		l.timer.Reset(d)
	}
}

// exceeded returns the deadline's reason if an attempt that ended at end was
// too late, else "".
func (l *deadline) exceeded(end time.Time) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.hit || end.After(l.at) {
		return l.reason
	}
	return ""
}

func (l *deadline) stop() { l.timer.Stop() }
