// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/util/loop"
	"satld/jail/logfile"
)

// After the first process has ended, the shim reads its output until there is none for
// drainIdle, but at most for drainLimit. The container's other processes are killed
// with the first one, so the pipes normally close within milliseconds.
const (
	drainIdle  = 3 * time.Second
	drainLimit = 30 * time.Second
)

// container is a container that the shim holds.
type container struct {
	id   string
	init Init
	log  *logfile.Writer

	ended    context.Context //nolint:containedctx // done when the first process has ended
	setEnded context.CancelFunc
	drained  chan struct{} // closed when the log is complete and the exit published
	started  atomic.Bool   // by this shim
	copies   sync.WaitGroup
	pieces   atomic.Int64 // number of pieces of output moved to the log
	lossy    atomic.Bool  // output was discarded
	output   loop.Signal  // at new output
	readers  *readers

	mu        sync.Mutex
	stdin     *os.File   // the shim's end: of the pipe, or console
	console   *os.File   // the master of the terminal
	outputs   []*os.File // the shim's ends of the pipes
	forwarder *forwarder // nil if the output is not forwarded
	complete  bool       // no forwarder can begin any more
}

func newContainer(id string, init Init, log *logfile.Writer) *container {
	c := &container{
		id: id, init: init, log: log, readers: &readers{at: make(map[*reader]int)},
		drained: make(chan struct{}),
	}
	c.ended, c.setEnded = context.WithCancel(context.Background())
	log.Keep = func() int {
		oldest, _ := c.readers.oldest()
		return oldest
	}
	return c
}

// exit returns the Exit of a container that has just ended.
func (c *container) exit(code int) Exit {
	kills := c.oomKills()
	return Exit{Code: code, At: time.Now(), OOMKilled: kills.Count > 0, Kills: kills}
}

// copyOutput moves output from a pipe to the log until all writers have closed the pipe. While
// the log cannot be written, it discards the output, so that the container does not block.
func (c *container) copyOutput(f *os.File, s logfile.Stream) {
	c.mu.Lock()
	c.outputs = append(c.outputs, f)
	c.mu.Unlock()
	c.copies.Go(func() {
		defer f.Close()
		rc, err := f.SyscallConn()
		if err != nil {
			slog.Error("cannot read output", "container", c.id, "stream", s, "err", err)
			return
		}
		discarding := false
		for {
			c.awaitReaders()
			var n int
			var err error
			werr := rc.Read(func(fd uintptr) bool {
				n, err = c.log.Take(int(fd), s)
				if err != nil && !errors.Is(err, unix.EAGAIN) {
					if !discarding {
						slog.Error("cannot write log: discarding output", "container", c.id, "stream", s, "err", err)
						discarding = true
					}
					taken := n
					if n, err = logfile.Discard(int(fd)); n > 0 || taken > 0 {
						c.lossy.Store(true)
					}
				} else if n > 0 {
					discarding = false
				}
				return !errors.Is(err, unix.EAGAIN)
			})
			if werr != nil || err != nil || n == 0 {
				return
			}
			c.pieces.Add(1)
			c.output.Notify()
		}
	})
}

// copyConsole is like copyOutput, for a terminal.
func (c *container) copyConsole(f *os.File) {
	c.copies.Go(func() {
		buf := make([]byte, 4096)
		for {
			c.awaitReaders()
			n, err := f.Read(buf)
			if n > 0 {
				if werr := c.log.Write(logfile.Stdout, buf[:n]); werr != nil {
					slog.Error("cannot write log: discarding output", "container", c.id, "err", werr)
					c.lossy.Store(true)
				}
				c.pieces.Add(1)
				c.output.Notify()
			}
			if err != nil { // EIO: the other side is closed
				return
			}
		}
	})
}

// drain moves the rest of an ended container's output to the log, and closes all files.
func (c *container) drain() {
	done := loop.Go(c.copies.Wait)
	if !c.awaitOutput(done) {
		slog.Warn("output still open after the end of the container", "container", c.id)
		c.closeFiles()
		<-done
	}
	c.closeFiles()
	c.log.Close()
	if !c.log.Indexed() {
		c.lossy.Store(true)
	}
}

// awaitOutput waits until done is closed, or no more output arrives. It reports whether done
// is closed.
func (c *container) awaitOutput(done <-chan struct{}) bool {
	tick := time.NewTicker(drainIdle)
	defer tick.Stop()
	before := c.pieces.Load()
	for range drainLimit / drainIdle {
		select {
		case <-done:
			return true
		case <-tick.C:
		}
		now := c.pieces.Load()
		if now == before {
			break
		}
		before = now
	}
	return loop.Closed(done)
}

func (c *container) closeFiles() {
	c.mu.Lock()
	defer c.mu.Unlock()
	closeAll(append(c.outputs, c.stdin, c.console))
	c.outputs, c.stdin, c.console = nil, nil, nil
}

// closeStdin ends the container's input. A terminal stays open.
func (c *container) closeStdin() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stdin != nil && c.stdin != c.console {
		c.stdin.Close()
		c.stdin = nil
	}
}

func (c *container) input() *os.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stdin
}
