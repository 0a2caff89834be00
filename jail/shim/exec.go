// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"satld/jail/internal/umask"
	"satld/jail/reap"
)

// exec runs the runtime's exec command, which leaves the process behind. The shim becomes its
// parent and receives its status, and its stdio is connected directly.
func (s *server) exec(cn net.Conn, req ExecRequest, stdio []*os.File) {
	if len(stdio) != 3 || len(req.Argv) == 0 {
		closeAll(stdio)
		_ = reply(cn, response{}, errorf(KindFailed, "exec needs a command and three files, not %d", len(stdio)))
		return
	}
	for _, f := range stdio { // commands expect blocking files
		if err := unix.SetNonblock(int(f.Fd()), false); err != nil {
			slog.Warn("cannot make stdio of exec blocking", "err", err)
		}
	}
	pid, status, err := s.runExec(req, [3]*os.File(stdio))
	closeAll(stdio)
	if err != nil {
		_ = reply(cn, response{}, err)
		return
	}
	if err := reply(cn, response{Pid: pid}, nil); err != nil {
		s.reaper.kill(pid) // the client is gone
	}
	_ = reply(cn, response{Pid: pid, Code: reap.Code(<-status)}, nil)
}

func (s *server) runExec(req ExecRequest, stdio [3]*os.File) (int, <-chan syscall.WaitStatus, error) {
	defer s.reaper.keepUnclaimed()()
	if err := s.command(req.Argv, req.Timeout, stdio, umask.Child); err != nil {
		return 0, nil, err
	}
	pid, err := awaitPid(req.PidFile)
	if err != nil {
		return 0, nil, err
	}
	return pid, s.reaper.claim(pid), nil
}

// Exec is an additional process in a container.
type Exec struct {
	Pid int
	cn  *conn
}

// Exec starts a process with the three files as its stdio. The caller can close them when Exec
// returns. ctx bounds only the start.
func (c *Client) Exec(ctx context.Context, req ExecRequest, stdio [3]*os.File) (*Exec, error) {
	cn, resp, err := c.open(ctx, request{Op: opExec, Exec: &req}, stdio[:]...)
	if err != nil {
		return nil, err
	}
	return &Exec{Pid: resp.Pid, cn: cn}, nil
}

// Wait waits until the process has ended and returns its exit code. It must be called once.
func (e *Exec) Wait() (int, error) {
	defer e.cn.Close()
	line, err := e.cn.r.ReadBytes('\n')
	if err != nil {
		return -1, fmt.Errorf("the shim ended before process %d: %w", e.Pid, err)
	}
	var resp response
	if err := json.Unmarshal(line, &resp); err != nil {
		return -1, err
	}
	return resp.Code, nil
}
