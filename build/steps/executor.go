// SPDX-License-Identifier: BSD-2-Clause

package steps

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/containerd/errdefs"
	"github.com/moby/buildkit/executor"
	resourcestypes "github.com/moby/buildkit/executor/resources/types"
	gatewayapi "github.com/moby/buildkit/frontend/gateway/pb"
	"github.com/moby/buildkit/identity"

	"satld/build/satlfile"
	"satld/internal/host/fstree"
	"satld/internal/host/platform"
	"satld/jail"
	"satld/network"
)

// Networks connects containers: network.Manager.
type Networks interface {
	Get(id string) (network.Network, bool)
	Lease(ctx context.Context, containerID string, places []network.Place) ([]network.Attachment, error)
	Attach(ctx context.Context, containerID string, places []network.Place) (netns string, at []network.Attachment, err error)
	Detach(ctx context.Context, containerID string) error
}

// Config configures an Executor.
type Config struct {
	Runtime  jail.Runtime
	Networks Networks
	Dir      string // for files of running steps; New empties it
	Logger   *slog.Logger
	// UnmountHeld unmounts the roots that dying jails held when their steps ended.
	UnmountHeld func(context.Context) error
}

// Executor runs steps. It is safe for concurrent use.
type Executor struct {
	Config

	mu      sync.Mutex
	closed  bool
	running sync.WaitGroup
}

// Close refuses further steps, and returns when the containers of all are removed. The caller cancels
// those that run.
func (e *Executor) Close() {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	e.running.Wait()
}

// begin counts a step.
func (e *Executor) begin() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return errdefs.ErrUnavailable.WithMessage("satld is stopping")
	}
	e.running.Add(1)
	return nil
}

// New returns an Executor.
func New(c Config) (*Executor, error) {
	dir, err := filepath.Abs(c.Dir)
	if err == nil {
		c.Dir, err = dir, fstree.Remove(dir)
	}
	if err != nil {
		return nil, fmt.Errorf("deleting files of earlier builds: %w", err)
	}
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating directory for builds: %w", err)
	}
	return &Executor{Config: c}, nil
}

// Step is what BuildKit does not tell its executor about a step.
type Step struct {
	OS string // of the platform; "" is the host's
	// Secrets returns the step's secrets, which are only kept in memory. It may be nil.
	Secrets func(ctx context.Context) ([]jail.File, error)
}

// For returns an executor for one step.
func (e *Executor) For(s Step) executor.Executor { return stepExecutor{e, s} }

type stepExecutor struct {
	*Executor
	step Step
}

// Run implements executor.Executor.
func (e stepExecutor) Run(ctx context.Context, id string, root executor.Mount, mounts []executor.Mount, p executor.ProcessInfo, started chan<- struct{}) (resourcestypes.Recorder, error) {
	return nil, e.run(ctx, e.step, id, root, mounts, p, started)
}

// Run implements executor.Executor.
func (e *Executor) Run(ctx context.Context, id string, root executor.Mount, mounts []executor.Mount, p executor.ProcessInfo, started chan<- struct{}) (resourcestypes.Recorder, error) {
	return nil, e.run(ctx, Step{}, id, root, mounts, p, started)
}

func (e *Executor) run(ctx context.Context, step Step, id string, root executor.Mount, mounts []executor.Mount, p executor.ProcessInfo, started chan<- struct{}) (err error) {
	if err := e.begin(); err != nil {
		return err
	}
	defer e.running.Done()
	ready := sync.OnceFunc(func() {
		if started != nil {
			close(started)
		}
	})
	defer ready()
	if id == "" {
		id = identity.NewID()
	}
	dir := filepath.Join(e.Dir, id)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return fmt.Errorf("creating files of build step: %w", err)
	}
	spec := jail.Spec{ID: id, OS: step.OS, Attached: true, BuildStep: true}
	files := &places{}
	clean := context.WithoutCancel(ctx)
	defer func() { err = errors.Join(err, files.release(), fstree.Remove(dir)) }()
	if spec.Rootfs, err = files.root(ctx, root); err != nil {
		return err
	}
	if packages, ok, err := satlfile.PackagesOf(p.Meta.Args); ok || err != nil {
		if err == nil {
			err = checkPackages(step)
		}
		if err != nil {
			return err
		}
		ready()
		return install(ctx, spec.Rootfs, dir, packages, p)
	}
	if step.Secrets != nil {
		if spec.Files, err = step.Secrets(ctx); err != nil {
			return err
		}
	}
	defer executor.MountStubsCleaner(clean, spec.Rootfs, targets(mounts, spec.Files), p.Meta.RemoveMountStubsRecursive)()
	if spec.Mounts, err = files.mounts(ctx, mounts); err != nil {
		return err
	}
	if err := fill(&spec, p); err != nil {
		return err
	}
	chosen, err := e.chosenNetwork(p.Meta)
	if err != nil {
		return err
	}
	ended := false
	defer func() {
		if !ended || platform.OS != "linux" || chosen.ID != "" { // a user may remove the network right after the build
			err = errors.Join(err, e.remove(clean, id))
			return
		}
		// Without its processes, the container no longer uses the step's files.
		e.running.Go(func() {
			if err := e.remove(clean, id); err != nil {
				e.Logger.Warn("cannot forget a build step", "id", id, "err", err)
			}
		})
	}()
	if err := e.create(ctx, spec, dir, p.Meta, chosen); err != nil {
		return err
	}
	if _, err := e.Runtime.Start(ctx, id); err != nil {
		return err
	}
	ready()
	ended, err = e.follow(ctx, id, p)
	return err
}

// remove deletes what create made, completely or not.
func (e *Executor) remove(ctx context.Context, id string) error {
	if err := e.Runtime.Delete(ctx, id); err != nil { // the next start retries
		e.Logger.Warn("cannot remove all of a build step yet", "id", id, "err", err)
		return e.Runtime.Forget(ctx, id)
	}
	if platform.OS == "freebsd" { // where a dying jail keeps its interfaces
		e.running.Go(func() {
			e.detach(ctx, id) // returns when the jail is gone
			if err := e.UnmountHeld(ctx); err != nil {
				e.Logger.Warn("cannot unmount the root of a build step yet", "err", err) // the next step retries
			}
		})
	} else {
		e.detach(ctx, id)
	}
	return e.Runtime.Forget(ctx, id)
}

func (e *Executor) detach(ctx context.Context, id string) {
	if err := e.Networks.Detach(ctx, id); err != nil { // network.Manager.Repair retries
		e.Logger.Warn("cannot remove the interfaces of a build step yet", "id", id, "err", err)
	}
}

// follow passes the output of a step on until it ends. ended reports whether it has, whatever its exit code.
func (e *Executor) follow(ctx context.Context, id string, p executor.ProcessInfo) (ended bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go e.control(ctx, p.Resize, p.Signal, func(w executor.WinSize) error {
		return e.Runtime.Resize(ctx, id, uint16(w.Cols), uint16(w.Rows))
	}, func(s syscall.Signal) error { return e.Runtime.Kill(ctx, id, int(s)) })
	outputErr := e.Runtime.Attach(ctx, id, jail.FromStart, p.Stdin, writer(p.Stdout), writer(p.Stderr))
	if outputErr != nil && !errors.Is(outputErr, jail.ErrOutputLost) {
		return false, outputErr
	}
	exit, err := e.Runtime.Wait(ctx, id)
	if err != nil {
		return false, err
	}
	if err := exitError(exit.Code, p.Meta.ValidExitCodes); err != nil {
		if exit.OOMKilled {
			err.Err = errors.New("killed: out of memory")
		}
		return true, errors.Join(err, outputErr)
	}
	return true, outputErr
}

// exitError returns nil if a step may end with this code.
func exitError(code int, valid []int) *gatewayapi.ExitError {
	if len(valid) == 0 && code == 0 || slices.Contains(valid, code) {
		return nil
	}
	return &gatewayapi.ExitError{ExitCode: uint32(code)}
}

// control passes on signals and sizes of the terminal until ctx is done.
func (e *Executor) control(ctx context.Context, sizes <-chan executor.WinSize, signals <-chan syscall.Signal, resize func(executor.WinSize) error, kill func(syscall.Signal) error) {
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case w, ok := <-sizes:
			if !ok {
				sizes = nil
				continue
			}
			err = resize(w)
		case s, ok := <-signals:
			if !ok {
				signals = nil
				continue
			}
			err = kill(s)
		}
		if err != nil && ctx.Err() == nil {
			e.Logger.Warn("cannot control build step", "err", err)
		}
	}
}

// Exec implements executor.Executor. It runs another command in a running step, as debuggers do.
func (e *Executor) Exec(ctx context.Context, id string, p executor.ProcessInfo) error {
	process, err := e.Runtime.Exec(ctx, id, jail.ExecSpec{
		Args: p.Meta.Args, Env: p.Meta.Env, Cwd: p.Meta.Cwd, User: p.Meta.User, TTY: p.Meta.Tty,
		Stdin: p.Stdin, Stdout: writer(p.Stdout), Stderr: writer(p.Stderr),
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go e.control(ctx, p.Resize, p.Signal, func(w executor.WinSize) error {
		return process.Resize(uint16(w.Cols), uint16(w.Rows))
	}, func(s syscall.Signal) error { return process.Kill(int(s)) })
	stop := context.AfterFunc(ctx, func() { _ = process.Kill(int(syscall.SIGKILL)) }) // no error if it has ended
	defer stop()
	code, err := process.Wait()
	if err != nil {
		return err
	}
	if err := exitError(code, p.Meta.ValidExitCodes); err != nil {
		return err
	}
	return nil
}

// createAttempts is how often a step is created if the runtime is interrupted.
const createAttempts = 3

// create creates the container and connects it, in the order of the system: see package executor.
func (e *Executor) create(ctx context.Context, spec jail.Spec, dir string, m executor.Meta, chosen network.Network) error {
	for try := 1; ; try++ {
		err := e.tryCreate(ctx, spec, dir, m, chosen)
		if !errors.Is(err, jail.ErrCreateInterrupted) || try == createAttempts || platform.OS == "freebsd" { // where a name is used only once
			return err
		}
		e.Logger.Warn("build step not created; retrying", "err", err)
	}
}
