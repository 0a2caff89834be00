// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"log/slog"
	"os"
	"slices"

	"satld/jail/internal/umask"
	"satld/jail/logfile"
	"satld/jail/reap"
)

// create runs the runtime's create command with the container's stdio. The command leaves the
// container's first process behind, which becomes a child of the shim.
func (s *server) create(id string, req CreateRequest) (pid int, err error) {
	log, err := logfile.NewWriter(s.dir.Logs(id), req.Init.LogMaxSize, req.Init.LogMaxFiles)
	if err != nil {
		return 0, err
	}
	log.Compress = req.Init.LogCompress
	c := newContainer(id, req.Init, log)
	if req.Init.Attached {
		c.readers.expect(log.Segment())
	}
	defer func() {
		if err != nil {
			c.drain()
		}
	}()
	defer s.reaper.keepUnclaimed()()
	if req.Init.TTY {
		err = s.runWithConsole(c, req)
	} else {
		err = s.runWithPipes(c, req)
	}
	if err != nil {
		return 0, err
	}
	if pid, err = awaitPid(req.PidFile); err != nil {
		return 0, err
	}
	c.init.Pid, c.init.Shim = pid, s.generation
	c.init.Ticks, _ = StartTicks(pid) // 0 if it has already ended: no process matches that
	c.init.OOMFile = oomFile(pid)
	c.init.Waiting = commandLine(pid)
	status := s.reaper.claim(pid)
	err = s.dir.reserveEnded(id)
	if err == nil {
		err = s.dir.writeInit(id, c.init)
	}
	if err != nil {
		s.reaper.kill(pid)
		return 0, err
	}
	s.add(c)
	go s.supervise(c, func() Exit { return c.exit(reap.Code(<-status)) })
	return pid, nil
}

func (s *server) runWithPipes(c *container, req CreateRequest) error {
	p, err := s.dir.makePipes(c.id, req.Init.Stdin)
	if err != nil {
		return err
	}
	c.stdin = p.ours[0]
	c.copyOutput(p.ours[1], logfile.Stdout)
	c.copyOutput(p.ours[2], logfile.Stderr)
	err = s.command(req.Argv, req.Timeout, p.theirs, umask.None)
	closeAll(p.theirs[:])
	return err
}

// runWithConsole runs the command, which creates a terminal and sends its master.
func (s *server) runWithConsole(c *container, req CreateRequest) error {
	console, err := ListenConsole(s.dir.Container(c.id))
	if err != nil {
		return err
	}
	defer console.Close()
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer null.Close()
	stderr := null
	if req.Errors != "" {
		if stderr, err = os.OpenFile(req.Errors, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err != nil {
			return err
		}
		defer stderr.Close()
	}
	argv := slices.Clone(req.Argv)
	for i, a := range argv {
		if a == ConsoleArg {
			argv[i] = console.Path
		}
	}
	if err := s.command(argv, req.Timeout, [3]*os.File{null, null, stderr}, umask.None); err != nil {
		return err
	}
	master, err := console.Receive()
	if err != nil {
		return err
	}
	if req.Rows > 0 {
		if err := setSize(master, req.Columns, req.Rows); err != nil {
			slog.Warn("cannot set terminal size", "container", c.id, "err", err)
		}
	}
	c.console = master
	if req.Init.Stdin {
		c.stdin = master
	}
	c.copyConsole(master)
	return nil
}
