// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"errors"
	"io"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"satld/internal/host/activity"
	"satld/internal/host/cpuwait"
	"satld/internal/host/oom"
	"satld/internal/model/resources"
	"satld/jail"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
)

// noPID is above the PIDs of all systems.
const noPID = 1 << 30

// fakeRuntime runs the processes of a machine. Calls that no task needs panic.
type fakeRuntime struct {
	jail.Runtime
	d *daemon
}

func (r fakeRuntime) with(id string, f func(*process)) error {
	return r.d.act(func(m *machine) error {
		if m.processes[id] == nil {
			return errdefs.ErrNotFound.WithMessage("No such container: " + id)
		}
		f(m.processes[id])
		return nil
	})
}

func (r fakeRuntime) Create(_ context.Context, spec jail.Spec) (pid int, err error) {
	env := map[string]string{}
	for _, variable := range spec.Env {
		name, value, _ := strings.Cut(variable, "=")
		env[name] = value
	}
	p := &process{
		m: r.d.m, taskID: spec.TaskID, data: dataSource(spec), hostname: spec.Hostname, done: make(chan struct{}),
		learnedBy: map[*machine]time.Time{}, knownTo: map[*machine]time.Time{},
	}
	if p.revision, err = schedule.ParseService(env[operator.EnvRevision]); err != nil {
		return 0, err
	}
	if slot, err := strconv.Atoi(env[operator.EnvSlot]); err == nil {
		p.slot = slot
	}
	time.Sleep(50 * time.Millisecond)
	return noPID, r.d.act(func(m *machine) error {
		for _, a := range m.leases[spec.ID] {
			p.addrs = append(p.addrs, a.Addr.Addr())
		}
		if old := m.processes[spec.ID]; old != nil {
			old.signal(true)
		}
		if p.migrates = env[operator.EnvMigrates]; p.migrates != "" { // no rule about traffic concerns it
			m.processes[spec.ID], p.service = p, &service{w: m.w, name: "migration"}
			return nil
		}
		if p.oneOff = m.w.oneOffs[env[operator.EnvOneOff]]; p.oneOff != nil {
			m.processes[spec.ID], p.service = p, &service{w: m.w, name: "command"}
			p.checkSpec(spec)
			return nil
		}
		if p.ofJob = env[operator.EnvJob] != ""; p.ofJob {
			m.processes[spec.ID], p.service = p, &service{w: m.w, name: operator.JobName}
			return nil
		}
		m.processes[spec.ID], p.service = p, m.w.service(env[operator.EnvService])
		p.service.processes = append(p.service.processes, p)
		p.specs = len(p.service.specs)
		p.checkSpec(spec)
		return nil
	})
}

func (r fakeRuntime) Start(_ context.Context, id string) (at time.Time, err error) {
	err = r.with(id, func(p *process) {
		if p.started.IsZero() && p.exit.At.IsZero() {
			p.start()
		}
		at = p.started
	})
	return at, err
}

func (r fakeRuntime) Wait(ctx context.Context, id string) (jail.Exit, error) {
	var p *process
	if err := r.with(id, func(found *process) { p = found }); err != nil {
		return jail.Exit{}, err
	}
	select {
	case <-p.done:
		return p.exit, r.d.alive()
	case <-ctx.Done():
		return jail.Exit{}, ctx.Err()
	}
}

func (r fakeRuntime) AwaitGone(ctx context.Context, id string) error {
	_, err := r.Wait(ctx, id)
	return err
}

func (r fakeRuntime) Attach(ctx context.Context, id string, _ jail.OutputFrom, _ io.Reader, _, _ io.Writer) error {
	return r.AwaitGone(ctx, id)
}

func (r fakeRuntime) Running(_ context.Context, id string) (pid int, running bool, err error) {
	err = r.with(id, func(p *process) { running = p.running() })
	return noPID, running, err
}

func (r fakeRuntime) Kill(_ context.Context, id string, sig int) error {
	return r.with(id, func(p *process) { p.signal(sig == int(syscall.SIGKILL)) })
}

func (r fakeRuntime) Delete(_ context.Context, id string) error {
	if err := r.with(id, func(p *process) { p.signal(true); p.deleted = true }); !errdefs.IsNotFound(err) {
		return err
	}
	return nil
}

func (r fakeRuntime) List(context.Context) (ids []string, err error) {
	err = r.d.act(func(m *machine) error {
		for id, p := range m.processes {
			if !p.deleted {
				ids = append(ids, id)
			}
		}
		return nil
	})
	return ids, err
}

func (fakeRuntime) Pause(context.Context, string) error                    { return nil }
func (fakeRuntime) Resume(context.Context, string) error                   { return nil }
func (fakeRuntime) Forget(context.Context, string) error                   { return nil }
func (fakeRuntime) ForgetLog(context.Context, string) error                { return nil }
func (fakeRuntime) RunsLinux(context.Context) error                        { return nil }
func (fakeRuntime) Update(context.Context, string, resources.Limits) error { return nil }

func (fakeRuntime) Usage(context.Context, string) (container.StatsResponse, error) {
	return container.StatsResponse{}, nil
}

// Activity finds each process idle: no fault of the simulation is a recovery.
func (fakeRuntime) Activity(context.Context, string) (activity.Sample, error) {
	return activity.Sample{At: time.Now()}, nil
}

func (fakeRuntime) Logs(context.Context, string, jail.LogQuery, func(jail.LogLine) error) error {
	return nil
}

func (fakeRuntime) ResumeIfAbandoned(context.Context, string) (func(), error) { return func() {}, nil }
func (fakeRuntime) FreeMemory(string) (uint64, error)                         { return 0, errors.ErrUnsupported }
func (fakeRuntime) MemoryKills([]string) map[string]oom.Kills                 { return nil }
func (fakeRuntime) FileLimitReached(context.Context, string) uint64           { return 0 }
func (fakeRuntime) EnforcesLimits() bool                                      { return true }
func (fakeRuntime) SyslogFails(string) (bool, error)                          { return false, nil }
func (fakeRuntime) Check(context.Context, jail.Spec) error                    { return nil }
func (fakeRuntime) JailRemains(context.Context, string) (bool, error)         { return false, nil }
func (fakeRuntime) CPUWait(string) (cpuwait.Sample, error)                    { return cpuwait.Sample{}, nil }
func (fakeRuntime) OwnCPUWait() (cpuwait.Threads, error)                      { return cpuwait.Threads{}, nil }
