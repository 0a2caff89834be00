// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"log/slog"
	"os"

	"satld/jail/logfile"
)

// adoptAll takes over the containers of shims that were killed.
func (s *server) adoptAll() {
	s.adopting.Lock()
	defer s.adopting.Unlock()
	if err := s.dir.succeed(s.generation); err != nil {
		slog.Warn("cannot replace files of earlier shims", "err", err)
	}
	entries, err := os.ReadDir(s.dir.Containers())
	if err != nil {
		return // there are no containers yet
	}
	for _, e := range entries {
		if err := s.adopt(e.Name()); err != nil {
			slog.Error("cannot adopt container", "container", e.Name(), "err", err)
		}
	}
}

func (s *server) adopt(id string) error {
	init, ok, err := s.dir.ReadInit(id)
	if !ok || err != nil {
		return err
	}
	if s.holds(id) || init.Shim != s.generation && s.dir.Runs(init.Shim) {
		return nil
	}
	if _, ok, err := s.dir.ReadExit(id); ok || err != nil {
		return err
	}
	if _, ok, err := s.dir.ReadInit(id); !ok || err != nil { // the exit is missing because it is being removed
		return err
	}
	log, err := logfile.NewWriter(s.dir.Logs(id), init.LogMaxSize, init.LogMaxFiles)
	if err != nil {
		return err
	}
	log.Compress = init.LogCompress
	c := newContainer(id, init, log)
	exit, ended, err := s.dir.readEnded(id)
	if err != nil {
		slog.Warn("cannot read unpublished exit", "container", id, "err", err)
	}
	wait := func() Exit { return exit }
	if !ended { // from here on, its exit code cannot be lost
		code := watchNonChild(init.Pid, init.Ticks)
		wait = func() Exit { return c.exit(code()) }
	}
	if !init.TTY { // a terminal ends with the shim that holds it
		var p pipes
		if err := p.open(s.dir, id, init.Stdin); err != nil {
			slog.Error("cannot adopt stdio of container", "container", id, "err", err)
		}
		c.stdin = p.ours[0]
		if p.ours[1] != nil {
			c.copyOutput(p.ours[1], logfile.Stdout)
		}
		if p.ours[2] != nil {
			c.copyOutput(p.ours[2], logfile.Stderr)
		}
	}
	if init.Shim != s.generation { // so that the next generation leaves it alone
		c.init.Shim = s.generation
		if err := s.dir.writeInit(id, c.init); err != nil {
			slog.Error("cannot record adoption", "container", id, "err", err)
		}
	}
	s.add(c)
	s.resumeForward(id)
	go s.supervise(c, wait)
	return nil
}
