// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/fault"
	"satld/jail/shim"
)

// ExecSpec describes an `exec` in a running container.
type ExecSpec struct {
	Args       []string
	Env        []string // added to the container's own
	Cwd        string   // "" means the container's
	User       string   // "" means the container's
	TTY        bool
	Size       TermSize // initial size of the terminal; zero is DefaultTermSize
	Privileged bool
	Stdin      io.Reader // nil is /dev/null
	Stdout     io.Writer // nil discards; receives all output if TTY is set
	Stderr     io.Writer // nil discards
}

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
	dir    stateDir
	shim   *shimLink
	driver driver
	guard  *commandGuard
	log    *slog.Logger
}

// Exec implements Runtime.
func (x *execs) Exec(ctx context.Context, id string, spec ExecSpec) (Process, error) {
	if err := checkID(id); err != nil {
		return nil, err
	}
	if len(spec.Args) == 0 || spec.Args[0] == "" {
		return nil, fault.Invalid("no exec command specified")
	}
	if err := x.dir.requireRunning(id); err != nil {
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
	tmp, err := os.MkdirTemp(x.dir.Container(id), "exec-")
	if err != nil {
		return nil, fmt.Errorf("exec in container %s: %w", id, err)
	}
	defer os.RemoveAll(tmp)
	files := execFiles(tmp)
	if err := os.WriteFile(files.process(), b, 0o600); err != nil {
		return nil, fmt.Errorf("exec in container %s: %w", id, err)
	}
	s, stderr, err := x.start(ctx, id, files, spec)
	if err == nil {
		return s, nil
	}
	// If the container has just ended, report that instead.
	if rerr := x.dir.requireRunning(id); rerr != nil {
		return nil, rerr
	}
	if shim.IsKind(err, shim.KindRuntime) {
		message := stderr
		if log, rerr := os.ReadFile(files.log()); rerr == nil && len(log) > 0 {
			message = log
		}
		if len(message) > 0 {
			return nil, x.driver.failure(message)
		}
	}
	return nil, fmt.Errorf("exec in container %s: %w", id, err)
}

// process returns the OCI process for an exec, derived from the container's own.
func (x *execs) process(id string, spec ExecSpec) (*specs.Process, error) {
	config, err := x.dir.bundle(id)
	if err != nil {
		return nil, err
	}
	if spec.User == "" {
		return x.driver.processFor(config.Process, spec, nil)
	}
	who, err := lookupUser(config.Root.Path, spec.User, addedGroups(config))
	if err != nil {
		return nil, err
	}
	if config.Annotations[homeAnnotation] != "" {
		config.Process.Env = mergeEnv(config.Process.Env, []string{"HOME=" + who.home})
	}
	return x.driver.processFor(config.Process, spec, &who)
}

// execFiles is the directory with the files that start one exec.
type execFiles string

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
	if err := s.open(spec, x.driver.failsOnStderr(), files.log()); err != nil {
		return nil, nil, err
	}
	req := shim.ExecRequest{
		Argv:    x.driver.exec(id, files.process(), files.pid(), files.log(), consolePath, true),
		PidFile: files.pid(), Timeout: runtimeLimit,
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
		size := spec.Size.orDefault()
		if err := s.Resize(size.Columns, size.Rows); err != nil {
			x.log.Warn("cannot set terminal size of exec", "container", id, "err", err)
		}
	}
	s.copy(spec)
	return s, nil, nil
}
