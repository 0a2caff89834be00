// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"satld/jail/internal/umask"
)

// start starts the first process of a created container, and returns the time. The shim does
// this instead of the daemon, so a start is complete even if the daemon dies.
func (s *server) start(id string, req StartRequest) (time.Time, error) {
	st, recorded, err := s.dir.ReadStarted(id)
	if err != nil {
		return time.Time{}, err
	}
	c := s.container(id)
	// An earlier shim may have died after it recorded the start and before it started the
	// process.
	if recorded && !isWaiting(c, req) {
		return st.At, nil
	}
	if c == nil {
		return time.Time{}, notFound(id)
	}
	limit := req.Timeout
	if limit <= 0 {
		limit = commandLimit
	}
	// Record the start first: on a full disk, the container must not be started
	// without a record.
	at := time.Now()
	if err := s.dir.writeStarted(id, Started{At: at}); err != nil {
		return time.Time{}, err
	}
	switch {
	case req.Fifo != "":
		err = c.openExecFifo(req.Fifo, limit)
	case c.ended.Err() != nil: // the runtime does not check this
		err = ended(id)
	default:
		released := umask.Attach(c.init.Pid)
		if err = s.runQuietly(req.Argv, limit); err == nil {
			awaitRelease(released, limit)
		}
	}
	if err != nil {
		if !recorded {
			os.Remove(s.dir.file(id, startedName))
		}
		return time.Time{}, err
	}
	c.started.Store(true)
	return at, nil
}

func ended(id string) error { return errorf(KindEnded, "container %s has ended", id) }

// isWaiting reports whether a container still waits to be started.
func isWaiting(c *container, req StartRequest) bool {
	if req.Fifo != "" {
		_, err := os.Lstat(req.Fifo)
		return err == nil
	}
	return c != nil && !c.started.Load() && c.ended.Err() == nil && c.init.Waiting != "" && commandLine(c.init.Pid) == c.init.Waiting
}

// openExecFifo works like `runc start`. The container's first process waits for
// a reader of exec.fifo, writes a byte, and executes the container's command.
func (c *container) openExecFifo(path string, limit time.Duration) error {
	f, err := openFifo(path, unix.O_RDWR) // with O_RDWR, open does not wait for a writer
	if errors.Is(err, os.ErrNotExist) {
		if c.ended.Err() != nil {
			return ended(c.id)
		}
		return nil // an earlier shim started it and died before it recorded that
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if now := commandLine(c.init.Pid); now != "" && now != c.init.Waiting {
		return os.Remove(path) // an earlier shim started it and died before it removed the FIFO
	}
	_ = f.SetReadDeadline(time.Now().Add(limit))
	stop := context.AfterFunc(c.ended, func() { _ = f.SetReadDeadline(longAgo) })
	defer stop()
	if _, err := f.Read(make([]byte, 8)); err != nil {
		if hasData(f) {
			return os.Remove(path) // it was started and has already ended
		}
		if c.ended.Err() != nil {
			return ended(c.id)
		}
		return fmt.Errorf("start container %s: its first process does not respond: %w", c.id, err)
	}
	return os.Remove(path)
}

// hasData reads from f regardless of its deadline, and reports whether there was data.
func hasData(f *os.File) (some bool) {
	_ = withDescriptor(f, func(fd int) {
		n, err := unix.Read(fd, make([]byte, 8))
		some = err == nil && n > 0
	})
	return some
}
