// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/oom"
	"satld/internal/util/loop"
	"satld/jail/cgroup"
	"satld/jail/entry"
	"satld/jail/internal/oci"
	"satld/jail/reap"
	"satld/jail/shim"
)

// helper is a running satl-init.
type helper struct {
	pid     int
	control *os.File // carries the request and the reports
}

// helperEnv turns off the parts of Go's runtime that satl-init has no use for.
var helperEnv = []string{"GOGC=off", "GOMAXPROCS=1", "GODEBUG=asyncpreemptoff=1,updatemaxprocs=0,decoratemappings=0,memprofilerate=0"}

// start starts satl-init in the container's namespaces. It counts the v1 cgroups in
// req.Tasks, and returns ESRCH if the container has ended.
func (p *NSProber) start(t *target, req *entry.Request, groups []cgroup.Group, l *leaf, out *os.File) (*helper, error) {
	pidfd, err := shim.OpenPidfd(t.init.Pid, t.init.Ticks)
	if err != nil {
		return nil, err
	}
	defer pidfd.Close()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("create the probe's control socket: %w", err)
	}
	defer unix.Close(pair[1])
	null := p.null.Fd()
	files := []uintptr{null, out.Fd(), out.Fd(), uintptr(pair[1]), null, null}
	if l != nil {
		files[entry.LeafFD] = l.cmd.Fd()
		if l.kill != nil {
			files[entry.KillFD] = l.kill.Fd()
		}
	}
	h := &helper{}
	enter := nsEntry{keyring: "_ses." + t.id, pidfd: int(pidfd.Fd()), dir: int(p.helper.Fd()), group: -1, devices: -1}
	enter.keep, enter.outside = req.Bounding|needs(req), req.Outside
	if req.Outside {
		files[entry.PidFD] = pidfd.Fd()
	}
	if l != nil {
		enter.group = int(l.dir.Fd())
	}
	for _, g := range groups {
		if g.V2() || p.NoV1 {
			continue
		}
		f, err := openGroupFile(filepath.Join(g.Dir, "tasks"), unix.O_WRONLY)
		if err != nil {
			unix.Close(pair[0])
			if errors.Is(err, os.ErrNotExist) {
				return nil, unix.ESRCH
			}
			return nil, fmt.Errorf("open the container's cgroup: %w", err)
		}
		defer f.Close()
		files = append(files, f.Fd())
		req.Tasks++
		if g.Has("devices") {
			enter.devices = int(f.Fd())
		}
	}
	h.pid, err = enter.fork(&syscall.ProcAttr{Env: helperEnv, Files: files})
	runtime.KeepAlive(pidfd)
	runtime.KeepAlive(out)
	runtime.KeepAlive(l)
	if err != nil {
		unix.Close(pair[0])
		return nil, err
	}
	_ = unix.SetNonblock(pair[0], true)
	h.control = os.NewFile(uintptr(pair[0]), "control")
	if err := h.expose(t.process.OOMScoreAdj); err != nil { // no reason to fail the probe
		slog.Warn("cannot expose probe to the OOM killer", "container", t.id, "err", err)
	}
	return h, nil
}

// expose gives satl-init the container's score before it starts the command. Bundles of earlier releases may have none.
func (h *helper) expose(score *int) error {
	if score == nil {
		return oom.Expose(h.pid)
	}
	return oom.SetScore(h.pid, *score)
}

// needs returns the capabilities that satl-init needs for a request, besides the command's.
func needs(req *entry.Request) uint64 {
	caps := uint64(helperCaps)
	if !req.Kill {
		caps |= searchCaps // and to enter the PID namespace
	}
	if len(req.Filter) > 0 && !req.NoNewPrivs {
		caps |= 1 << unix.CAP_SYS_ADMIN // to install the filter
	}
	return caps
}

// request returns the request for a command that runs like the container's process.
func request(t *target, argv []string, l *leaf) *entry.Request {
	p := t.process
	req := &entry.Request{
		Argv: argv, Env: p.Env, Cwd: p.Cwd,
		UID: p.User.UID, GID: p.User.GID, Groups: p.User.AdditionalGids,
		NoNewPrivs: p.NoNewPrivileges, Filter: t.filter, Rlimits: t.rlimits, Leaf: l != nil, Kill: l != nil && l.kill != nil,
	}
	if c := p.Capabilities; c != nil {
		req.Bounding, req.Effective, req.Permitted = capMask(c.Bounding), capMask(c.Effective), capMask(c.Permitted)
		req.Inheritable, req.Ambient = capMask(c.Inheritable), capMask(c.Ambient)
	}
	// The container could trace satl-init, which has no filter, with CAP_SYS_PTRACE or with all of its
	// capabilities (ptrace(2), "Ptrace access mode checking").
	if req.Bounding&(1<<unix.CAP_SYS_PTRACE) != 0 || needs(req)&^req.Bounding == 0 {
		req.Outside, req.Kill = true, false
	}
	return req
}

// runCommand sends the request and returns the command's exit code. When it returns, no
// process of the probe is left.
func (h *helper) runCommand(kill context.Context, req *entry.Request, started func(), l *leaf) (code int, err error) {
	reaped := make(chan struct{})
	defer func() {
		h.control.Close()
		if !loop.Wait(context.Background(), reaped, oci.KillLimit) {
			err = fmt.Errorf("satl-init did not die within %v", oci.KillLimit)
		}
	}()
	stop := context.AfterFunc(kill, func() {
		_ = h.control.SetReadDeadline(time.Now().Add(helperLimit))
		h.requestKill()
	})
	defer stop()
	report, err := h.exchange(req, started)
	// satl-init ends by itself after its last report.
	if err != nil {
		syscall.Kill(h.pid, syscall.SIGKILL)
	}
	go func() {
		defer close(reaped)
		for {
			if _, werr := syscall.Wait4(h.pid, nil, 0, nil); werr != syscall.EINTR {
				return
			}
		}
	}()
	if err != nil {
		if !l.empty(oci.KillLimit) {
			err = fmt.Errorf("%w; its processes did not die within %v", err, oci.KillLimit)
		}
		return -1, err
	}
	if report.Kind == entry.Failed {
		return -1, errors.New(report.Text)
	}
	return reap.Code(syscall.WaitStatus(report.Value)), nil
}

// requestKill makes satl-init kill the probe, by ending the stream that it reads.
func (h *helper) requestKill() {
	if rc, err := h.control.SyscallConn(); err == nil {
		_ = rc.Control(func(fd uintptr) { _ = unix.Shutdown(int(fd), unix.SHUT_WR) })
	}
}

// exchange sends the request and returns the last report.
func (h *helper) exchange(req *entry.Request, started func()) (entry.Report, error) {
	if _, err := h.control.Write(req.Encode()); err != nil {
		return entry.Report{}, fmt.Errorf("send request to satl-init: %w", err)
	}
	for {
		report, err := h.read()
		if err != nil {
			return report, fmt.Errorf("satl-init ended without a report: %w", err)
		}
		if report.Kind != entry.Started {
			return report, nil
		}
		started()
	}
}

func (h *helper) read() (entry.Report, error) {
	var head [4]byte
	if _, err := io.ReadFull(h.control, head[:]); err != nil {
		return entry.Report{}, err
	}
	b := make([]byte, min(entry.Length(head[:]), entry.MaxLength))
	if _, err := io.ReadFull(h.control, b); err != nil {
		return entry.Report{}, err
	}
	return entry.DecodeReport(b)
}
