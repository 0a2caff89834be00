// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"satld/internal/host/activity"
	"satld/internal/host/oom"
	"satld/internal/model/resources"
	"satld/jail"
)

// fakeRuntime runs nothing: a process lives until it is killed or the test ends
// it.
type fakeRuntime struct {
	listed []string // what List returns
	jail.Runtime
	runQueue
	j  *journal
	mu sync.Mutex
	on map[string]*fakeProcess

	ignoreTerm  bool
	failCreate  error
	failStart   error
	failKill    error
	failCreates int                           // number of creates still to fail because the shim dies
	stateErr    error                         // error of Running and Wait for task1's container
	probe       func(id string) (int, string) // exit code and output
	shell       func(ctx context.Context, id, command string) (int, string)
	printed     []string // lines of every container's log
	logsHang    bool
	names       []string             // runtime IDs that were created
	files       []jail.File          // files of the last created container
	dyingUntil  map[string]time.Time // when a deleted jail finishes dying, by name
	dyingTime   time.Duration        // how long a jail takes to vanish after Delete
	updated     *resources.Limits    // of the last call of Update
	updateErr   error
	usage       container.StatsResponse
	free        uint64      // memory
	killed      func() bool // whether the daemon has been killed before this pause or resume
}

func (*fakeRuntime) Activity(context.Context, string) (activity.Sample, error) {
	return activity.Sample{}, errors.ErrUnsupported
}

type fakeProcess struct {
	started time.Time
	done    chan struct{}
	exit    jail.Exit
	running bool
	frozen  bool
}

// The tests address the fake runtime by container ID on both platforms.
func init() { nameJailsByTask = false }

func (f *fakeRuntime) RunsLinux(context.Context) error { return nil }

func (f *fakeRuntime) process(id string) *fakeProcess {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.on[id]
	if p == nil {
		p = &fakeProcess{done: make(chan struct{})}
		f.on[id] = p
	}
	return p
}

func (f *fakeRuntime) Create(_ context.Context, s jail.Spec) (int, error) {
	f.j.add("create")
	f.mu.Lock()
	if err := f.failCreate; err != nil {
		f.mu.Unlock()
		return 0, err
	}
	if f.failCreates > 0 {
		f.failCreates--
		f.names = append(f.names, s.ID)
		f.mu.Unlock()
		return 0, fmt.Errorf("%w: EOF", jail.ErrCreateInterrupted)
	}
	f.names, f.files = append(f.names, s.ID), s.Files
	delete(f.on, s.ID)
	f.mu.Unlock()
	f.process(s.ID)
	return 42, nil
}

// failNext makes all later creates fail with err, or succeed if it is nil.
func (f *fakeRuntime) failNext(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failCreate = err
}

func (f *fakeRuntime) Start(_ context.Context, id string) (time.Time, error) {
	p := f.process(id)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failStart != nil {
		return time.Time{}, f.failStart
	}
	if p.started.IsZero() {
		f.j.add("start")
		p.started, p.running = time.Now(), true
	}
	return p.started, nil
}

func (f *fakeRuntime) end(id string, code int) {
	p := f.process(id)
	f.mu.Lock()
	defer f.mu.Unlock()
	if p.running {
		p.running = false
		p.exit = jail.Exit{Code: code, At: time.Now()}
		close(p.done)
	}
}

func (f *fakeRuntime) Wait(ctx context.Context, id string) (jail.Exit, error) {
	p := f.process(id)
	select {
	case <-p.done:
		f.mu.Lock()
		defer f.mu.Unlock()
		return p.exit, nil
	case <-ctx.Done():
		return jail.Exit{}, ctx.Err()
	}
}

// AwaitGone reports nothing: see goneRuntime.
func (f *fakeRuntime) AwaitGone(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func (f *fakeRuntime) Running(_ context.Context, id string) (int, bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stateErr != nil && id == taskContainerID("task1") {
		return 0, false, f.stateErr
	}
	p := f.on[id]
	if p == nil {
		return 0, false, cerrdefs.ErrNotFound.WithMessage("No such container: " + id)
	}
	return 42, p.running, nil
}

func (f *fakeRuntime) Kill(_ context.Context, id string, sig int) error {
	f.j.add("kill %d", sig)
	if f.failKill != nil {
		return f.failKill
	}
	if sig == int(syscall.SIGTERM) && !f.ignoreTerm {
		f.end(id, 0) // exits 0 on its stop signal
	}
	if sig == int(syscall.SIGKILL) {
		f.end(id, 137)
	}
	return nil
}

func (f *fakeRuntime) Delete(_ context.Context, id string) error {
	f.j.add("delete")
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.dyingUntil == nil {
		f.dyingUntil = map[string]time.Time{}
	}
	if _, known := f.dyingUntil[id]; !known && f.on[id] != nil {
		f.dyingUntil[id] = time.Now().Add(f.dyingTime)
	}
	return nil
}

// JailRemains makes the fake behave as a runtime of jails, which take some time to
// die.
func (f *fakeRuntime) JailRemains(_ context.Context, id string) (bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return time.Now().Before(f.dyingUntil[id]), nil
}

func (f *fakeRuntime) created() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.names)
}

func (f *fakeRuntime) Logs(ctx context.Context, id string, q jail.LogQuery, each func(jail.LogLine) error) error {
	if f.logsHang {
		<-ctx.Done()
		return ctx.Err()
	}
	if _, _, err := f.Running(ctx, id); err != nil {
		return err
	}
	lines := f.printed
	if q.Tail > 0 {
		lines = lines[max(0, len(lines)-q.Tail):]
	}
	for _, l := range lines {
		stream := "stdout"
		if strings.HasPrefix(l, "stderr:") {
			stream = "stderr"
		}
		if err := each(jail.LogLine{Time: time.Now(), Stream: stream, Line: []byte(l + "\n")}); err != nil {
			return err
		}
	}
	return nil
}

// Attach writes the ID and where the output begins, and returns when the process has ended.
func (f *fakeRuntime) Attach(ctx context.Context, id string, from jail.OutputFrom, _ io.Reader, stdout, _ io.Writer) error {
	fmt.Fprintf(stdout, "attached to %.4s from %d\n", id, from)
	_, err := f.Wait(ctx, id)
	return err
}

func (f *fakeRuntime) Forget(context.Context, string) error    { return nil }
func (f *fakeRuntime) ForgetLog(context.Context, string) error { return nil }
func (f *fakeRuntime) List(context.Context) ([]string, error) {
	return f.listed, nil
}
func (f *fakeRuntime) Pause(_ context.Context, id string) error { return f.freeze(id, "pause", true) }
func (f *fakeRuntime) Resume(_ context.Context, id string) error {
	return f.freeze(id, "resume", false)
}

func (f *fakeRuntime) freeze(id, call string, frozen bool) error {
	p := f.process(id)
	f.mu.Lock()
	defer f.mu.Unlock()
	if p.frozen != frozen && (f.killed == nil || !f.killed()) {
		f.j.add("%s", call)
		p.frozen = frozen
	}
	return nil
}

func (f *fakeRuntime) RunProbe(ctx context.Context, id string, argv []string, out io.Writer, started func()) (code int, err error) {
	started()
	text := ""
	if argv[0] == "/bin/sh" {
		code, text = f.shell(ctx, id, argv[2])
	} else {
		code, text = f.probe(id)
	}
	_, err = io.WriteString(out, text)
	return code, err
}

func (f *fakeRuntime) Check(ctx context.Context, _ jail.Spec) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return cmp.Or(ctx.Err(), f.failCreate)
}

func (*fakeRuntime) ResumeIfAbandoned(context.Context, string) (func(), error) { return func() {}, nil }
func (*fakeRuntime) MemoryKills([]string) map[string]oom.Kills                 { return nil }
func (*fakeRuntime) FileLimitReached(context.Context, string) uint64           { return 0 }
func (*fakeRuntime) EnforcesLimits() bool                                      { return true }
func (*fakeRuntime) SyslogFails(string) (bool, error)                          { return false, nil }
