// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/model/diskspace"
	"satld/internal/util/fault"
	"satld/jail/internal/oci"
	"satld/jail/shim"
)

// Process is a started exec.
type Process interface {
	Pid() int // in the host's PID namespace
	// Wait returns the exit code after the process has ended and its output has
	// been copied.
	Wait() (code int, err error)
	Resize(width, height uint16) error
	// Kill signals the process. It is no error if the process has ended.
	Kill(sig int) error
}

// execs runs additional commands in containers.
type execs struct {
	dir    oci.StateDir
	shim   *shimLink
	driver oci.Driver
	guard  *commandGuard
	log    *slog.Logger
}

// Exec implements Runtime.
func (x *execs) Exec(ctx context.Context, id string, spec ExecSpec) (Process, error) {
	if err := oci.CheckID(id); err != nil {
		return nil, err
	}
	if len(spec.Args) == 0 || spec.Args[0] == "" {
		return nil, fault.Invalid("no exec command specified")
	}
	if err := x.dir.RequireRunning(id); err != nil {
		return nil, err
	}
	if err := x.guard.check(id); err != nil {
		return nil, err
	}
	process, err := x.process(id, spec)
	if err != nil {
		return nil, err
	}
	b, err := json.Marshal(process)
	if err != nil {
		return nil, fmt.Errorf("exec in container %s: %w", id, err)
	}
	files, err := writeExecFiles(x.dir.Container(id), b)
	if diskspace.IsFull(err) { // the command may be meant to free space
		files, err = writeExecFiles(spareExecDir, b)
	}
	if err != nil {
		return nil, fmt.Errorf("exec in container %s: %w", id, err)
	}
	defer os.RemoveAll(string(files))
	s, stderr, err := x.start(ctx, id, files, spec)
	if err == nil {
		return s, nil
	}
	// If the container has just ended, report that instead.
	if rerr := x.dir.RequireRunning(id); rerr != nil {
		return nil, rerr
	}
	if shim.IsKind(err, shim.KindRuntime) {
		message := stderr
		if log, rerr := os.ReadFile(files.log()); rerr == nil && len(log) > 0 {
			message = log
		}
		if len(message) > 0 {
			return nil, x.driver.Failure(message)
		}
	}
	return nil, fmt.Errorf("exec in container %s: %w", id, err)
}

// process returns the OCI process for an exec, derived from the container's own.
func (x *execs) process(id string, spec ExecSpec) (*specs.Process, error) {
	config, err := x.dir.Bundle(id)
	if err != nil {
		return nil, err
	}
	if spec.User == "" {
		return x.driver.ProcessFor(config.Process, spec, nil)
	}
	who, err := lookupUser(config.Root.Path, spec.User, oci.AddedGroups(config))
	if err != nil {
		return nil, err
	}
	if config.Annotations[oci.HomeAnnotation] != "" {
		config.Process.Env = oci.MergeEnv(config.Process.Env, []string{"HOME=" + who.Home})
	}
	return x.driver.ProcessFor(config.Process, spec, &who)
}

// execFiles is the directory with the files that start one exec.
type execFiles string

// spareExecDir is usually not on the file system of the state directory.
const spareExecDir = "/var/run"

// writeExecFiles creates them in parent, for an OCI process in JSON.
func writeExecFiles(parent string, process []byte) (execFiles, error) {
	dir, err := os.MkdirTemp(parent, "exec-")
	if err != nil {
		return "", err
	}
	files := execFiles(dir)
	if err := os.WriteFile(files.process(), process, 0o600); err != nil {
		return "", errors.Join(err, os.RemoveAll(dir))
	}
	return files, nil
}

func (d execFiles) process() string { return filepath.Join(string(d), "process.json") }
func (d execFiles) pid() string     { return filepath.Join(string(d), "pid") }
func (d execFiles) log() string     { return filepath.Join(string(d), "log") }

// start starts an exec through the shim. If that fails, stderr is what the runtime wrote
// there.
func (x *execs) start(ctx context.Context, id string, files execFiles, spec ExecSpec) (_ *session, stderr []byte, err error) {
	s := newSession()
	defer s.closeTheirs()
	defer func() {
		if err != nil {
			stderr = s.readStderr()
			s.closeOurs()
		}
	}()
	var console *shim.Console
	consolePath := ""
	if spec.TTY {
		if console, err = shim.ListenConsole(string(files)); err != nil {
			return nil, nil, err
		}
		defer console.Close()
		consolePath = console.Path
	}
	if err := s.open(spec, x.driver.FailsOnStderr(), files.log()); err != nil {
		return nil, nil, err
	}
	req := shim.ExecRequest{
		Argv:    x.driver.Exec(id, files.process(), files.pid(), files.log(), consolePath),
		PidFile: files.pid(), Timeout: oci.RuntimeLimit,
	}
	err = x.shim.call(ctx, func() (err error) {
		s.exec, err = x.shim.Exec(ctx, req, s.theirs)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	// ticks is 0 if the process has already ended. Kill then signals nothing.
	ticks, _ := shim.StartTicks(s.exec.Pid)
	s.process = shim.Init{Pid: s.exec.Pid, Ticks: ticks}
	if console != nil {
		if s.tty, err = console.Receive(); err != nil {
			return nil, nil, errors.Join(err, signalInit(s.process, int(syscall.SIGKILL)))
		}
		// Not every runtime applies the size in process.json.
		size := oci.SizeOrDefault(spec.Size)
		if err := s.Resize(size.Columns, size.Rows); err != nil {
			x.log.Warn("cannot set terminal size of exec", "container", id, "err", err)
		}
	}
	s.copy(spec)
	return s, nil, nil
}
