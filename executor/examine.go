// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
	"time"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/host/fstree"
	"satld/internal/host/mounttable"
	"satld/internal/host/platform"
	"satld/internal/host/program"
	"satld/internal/model/diskspace"
	"satld/jail"
)

// examineWithin is how soon after its start a crash may be due to a program that cannot be executed. An
// entrypoint may wait for something first.
const examineWithin = time.Minute

// examineStart records why the runtime could not execute the command of a task, if its files tell.
func (rep *reporter) examineStart(c *Container, cause error) {
	if rec := c.record(); rec.TaskID != "" {
		d := rep.inspect(c, rec, 0, func() program.Failure { return program.Failure{Argv: rec.Args, ExitCode: -1, Output: cause.Error()} })
		c.change(func(r *Record) { r.Defect = d })
	}
}

// examineCrash records what explains the crash of a task, while its root and volumes are mounted. The runtime
// learns of most failed executions only by the exit code 1.
func (rep *reporter) examineCrash(c *Container, exit jail.Exit) {
	rec := c.record()
	if rec.TaskID == "" {
		return
	}
	var d *program.Defect
	if exit.At.Sub(rec.Started) < examineWithin {
		command := program.Failure{Argv: rec.Args, ExitCode: exit.Code}
		d = rep.inspect(c, rec, 0, func() program.Failure {
			return program.Failure{Argv: rec.Args, ExitCode: exit.Code, Output: strings.Join(rep.console(rec).Lines, "\n")}
		})
		if d != nil && d.Kind == program.Missing && !command.Names(d.Program) {
			d = nil // it is only a word of the log, which not everyone may read
		}
	}
	var space []diskspace.Disk
	for _, name := range writtenVolumes(rec) {
		if disk := rep.volumes.Measure(rep.bg.ctx, name); disk.Size > 0 {
			space = append(space, disk)
		}
	}
	unwritable := rep.unwritable(c, rec)
	c.change(func(r *Record) { r.Defect, r.Space, r.Unwritable = d, space, unwritable })
}

func writtenVolumes(rec Record) (names []string) {
	for _, m := range rec.Volumes() {
		if m.RW {
			names = append(names, m.Name)
		}
	}
	return names
}

// inspection is what the files of a task said about a result of its probe.
type inspection struct {
	of     time.Time // the result's start
	defect *program.Defect
}

// probeDefect returns why the command of a failing probe cannot be executed, or nil. After the task's end, that is
// what was found last.
func (rep *reporter) probeDefect(c *Container, rec Record, h *healthcheck.Health) *program.Defect {
	if len(h.Log) == 0 {
		return nil
	}
	last, policy := h.Log[len(h.Log)-1], rec.Probing()
	if last.Phase != probe.PhaseStart && last.Phase != probe.PhaseExit {
		return nil
	}
	if h.Evidence.Readiness && policy.Ready != nil {
		policy = *policy.Ready
	}
	c.mu.Lock()
	known, pid := c.inspected, c.pid
	c.mu.Unlock()
	if known.of.Equal(last.Start) || pid == 0 || c.signalled.Load() {
		return known.defect
	}
	d := rep.inspect(c, rec, pid, func() program.Failure {
		return program.Failure{Argv: policy.Settings.Argv, ExitCode: last.ExitCode, Output: last.Output}
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inspected = inspection{last.Start, d}
	return d
}

// inspect returns the defect in a task's files that explains a failure, or nil. pid is 0 unless the task runs.
func (rep *reporter) inspect(c *Container, rec Record, pid int, failure func() program.Failure) *program.Defect {
	found := make(chan *program.Defect, 1)
	err := rep.bg.abandonAfter(consoleTimeout, func(ctx context.Context) error {
		view, err := rep.openView(ctx, c, rec, pid)
		if err != nil {
			return err
		}
		defer view.Close()
		found <- program.Container{Files: view, Env: rec.Config.Env, Dir: rec.Config.WorkingDir, OS: platform.OS, Arch: runtime.GOARCH}.Inspect(failure())
		return nil
	})
	if err != nil {
		rep.log.with(rec).Debug("cannot inspect files of task", "err", err) // the diagnosis has its output
		return nil
	}
	return <-found
}

// taskView has the files of a task as its processes see them, or saw them.
type taskView struct {
	*fstree.Files
	memory []jail.File // the secrets and configs of one that does not run
	hidden []string    // its mount points whose content is not known
}

func (rep *reporter) openView(ctx context.Context, c *Container, rec Record, pid int) (v taskView, err error) {
	var root *os.File
	if pid != 0 {
		root, err = openLiveRoot(ctx, rec, pid, rep.probes.jailFirst)
	} else {
		root, err = os.Open(rec.Root)
	}
	if err != nil {
		return v, err
	}
	var mounts []fstree.FileMount
	if pid == 0 {
		c.mu.Lock()
		memory := c.files
		c.mu.Unlock()
		if memory != nil {
			if v.memory, err = memory(ctx); err != nil {
				return v, errors.Join(err, root.Close())
			}
		}
		for _, m := range rec.Mounts {
			if o := m.Spec.VolumeOptions; m.JailMount().Type != "bind" || o != nil && o.Subpath != "" {
				v.hidden = append(v.hidden, m.Destination)
			} else {
				mounts = append(mounts, fstree.FileMount{Target: m.Destination, Source: m.Source})
			}
		}
		slices.SortFunc(mounts, func(a, b fstree.FileMount) int { return strings.Compare(a.Target, b.Target) })
	}
	v.Files, err = fstree.OpenFiles(root, true, mounts)
	return v, err
}

// inMemory returns the secret or config with a path, or nil.
func (v taskView) inMemory(name string) *jail.File {
	if i := slices.IndexFunc(v.memory, func(f jail.File) bool { return path.Clean(f.Target) == path.Clean(name) }); i >= 0 {
		return &v.memory[i]
	}
	return nil
}

// Mode implements program.Files.
func (v taskView) Mode(name string) (fs.FileMode, error) {
	if f := v.inMemory(name); f != nil {
		return f.Mode.Perm(), nil
	}
	if slices.ContainsFunc(v.hidden, func(dir string) bool { return mounttable.IsBelow(dir, path.Clean(name)) }) {
		return 0, errors.ErrUnsupported
	}
	return v.Files.Mode(name)
}

// Open implements program.Files.
func (v taskView) Open(name string) (io.ReadCloser, error) {
	if f := v.inMemory(name); f != nil {
		return io.NopCloser(bytes.NewReader(f.Data)), nil
	}
	return v.Files.Open(name)
}
