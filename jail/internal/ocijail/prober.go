// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/host/priority"
	"satld/internal/util/loop"
	"satld/jail/internal/oci"
	"satld/jail/internal/umask"
	"satld/jail/reap"
	"satld/jail/shim"
)

// ocijailProber runs probes with `ocijail exec`. Without --detach, ocijail enters the jail and
// executes the command in its own process. So its pid and exit status are those of the probe.
type ocijailProber struct {
	dir    oci.StateDir
	driver ocijail
}

func (p *ocijailProber) Close()        {}
func (p *ocijailProber) Forget(string) {}

// Run implements oci.Prober. It checks that the container runs, because a command would still
// succeed in a jail whose first process has ended.
func (p *ocijailProber) Run(kill context.Context, id string, argv []string, out io.Writer, started func()) (int, error) {
	if err := p.dir.RequireRunning(id); err != nil {
		return -1, err
	}
	process, err := p.process(id, argv)
	if err != nil {
		return -1, err
	}
	code, err := p.attempt(kill, p.driver.execInPlace(id, "/dev/stdin"), process, out, started)
	if err != nil {
		// If the container has just ended, report that instead.
		if rerr := p.dir.RequireRunning(id); rerr != nil {
			return -1, rerr
		}
	}
	return code, err
}

// process returns the process.json of a probe: the container's process with another command.
// ocijail reads it from a pipe, so that a full or slow disk fails no probe.
func (p *ocijailProber) process(id string, argv []string) (*specs.Process, error) {
	config, err := p.dir.Bundle(id)
	if err != nil {
		return nil, err
	}
	process := *config.Process
	process.Args, process.Terminal = argv, false
	return &process, nil
}

// umaskTarget returns the cheapest way to give a probe its umask.
func umaskTarget(process *specs.Process) umask.Target {
	if process.User.UID == 0 || slices.Index(process.Args, "/bin/sh") == 0 {
		return umask.Command
	}
	return umask.Self
}

// attempt runs `ocijail exec` and returns when none of the processes that it started
// is left.
func (p *ocijailProber) attempt(kill context.Context, argv []string, process *specs.Process, out io.Writer, started func()) (int, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return -1, fmt.Errorf("create output pipe of probe: %w", err)
	}
	defer r.Close()
	pid, err := launch(argv, process, w)
	w.Close()
	if err != nil {
		return -1, err
	}
	output := newHeldOutput(out)
	drained := loop.Go(func() { oci.CopyPipe(output, r) })
	ended := loop.Go(func() { reap.AwaitEnd(pid) })
	var watching sync.WaitGroup
	begin := sync.OnceFunc(func() {
		output.release()
		started()
	})
	watch := newExecWatch(argv[0])
	watching.Go(func() {
		if awaitExec(pid, watch, ended) {
			begin()
		}
	})
	stop := context.AfterFunc(kill, func() { reap.KillTree(pid) })
	err = awaitProbe(kill, ended)
	stop()
	// Kill the processes that the command left behind before the probe is reaped. Until
	// then its pid cannot be reused.
	limit, cancel := context.WithTimeout(context.Background(), oci.KillLimit)
	defer cancel()
	if left := reap.End(limit, pid); err == nil && left > 0 {
		err = fmt.Errorf("%d processes of the probe did not die within %v", left, oci.KillLimit)
	}
	if err != nil {
		go reap.Wait(pid)
		output.discard()
		oci.EndPipe(r, 0)
		<-drained
		return -1, err
	}
	watching.Wait()
	ran := shim.Comm(pid) != watch.runtime
	if ran {
		begin()
	}
	output.discard()
	ws := reap.Wait(pid)
	reap.Orphans()
	oci.EndPipe(r, 100*time.Millisecond)
	<-drained
	switch {
	case ran:
		return reap.Code(ws), nil
	case kill.Err() != nil:
		return -1, fmt.Errorf("probe killed before its command ran: %w", kill.Err())
	case len(output.held) > 0:
		return -1, p.driver.Failure(output.held)
	default:
		return -1, fmt.Errorf("%s: exit status %d before the command ran", strings.Join(argv, " "), ws.ExitStatus())
	}
}

// launch starts `ocijail exec` for a process, and with out as its output. The process must not lead a
// group or session, because ocijail calls setsid(2), which fails for a leader.
func launch(argv []string, process *specs.Process, out *os.File) (pid int, err error) {
	input, err := json.Marshal(process)
	if err != nil {
		return 0, fmt.Errorf("encode probe: %w", err)
	}
	in, feed, err := os.Pipe()
	if err != nil {
		return 0, fmt.Errorf("create input pipe of probe: %w", err)
	}
	defer in.Close()
	sys := syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // a probe is useless without the daemon
	pid, _, err = umask.Start(umaskTarget(process), sys, func(sys *syscall.SysProcAttr) (int, error) {
		return reap.Start(argv, &syscall.ProcAttr{Env: os.Environ(), Files: []uintptr{in.Fd(), out.Fd(), out.Fd()}, Sys: sys})
	})
	if err != nil {
		feed.Close()
		return 0, fmt.Errorf("run %s: %w", strings.Join(argv, " "), err)
	}
	if err := priority.Lower(pid); err != nil { // while ocijail waits for its input
		slog.Warn("cannot lower the priority of a probe", "err", err)
	}
	go func() { // a large environment does not fit into the pipe
		defer feed.Close()
		feed.Write(input) //nolint:errcheck,gosec // it fails only if ocijail has ended, which attempt reports
	}()
	return pid, nil
}

// awaitProbe waits until the probe has ended. After it was killed, it waits no longer
// than oci.KillLimit.
func awaitProbe(kill context.Context, ended <-chan struct{}) error {
	if loop.Wait(kill, ended, -1) || loop.Wait(context.Background(), ended, oci.KillLimit) {
		return nil
	}
	return fmt.Errorf("probe did not die within %v", oci.KillLimit)
}
