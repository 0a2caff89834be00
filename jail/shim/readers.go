// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"bufio"
	"math"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"satld/internal/util/loop"
)

// attachWait is how long a new container's output is kept for a client that has announced itself
// (Init.Attached).
const attachWait = 30 * time.Second

// readers are the attached clients of a container. They receive all output: the log keeps the
// segments that they have not read, and if these are too many, the container waits, as in Docker.
type readers struct {
	mu      sync.Mutex
	at      map[*reader]int // the segment that each reads
	changed loop.Signal
}

type reader struct{ expected bool }

// set records the segment that a client reads. A client that was expected is replaced by the first
// one that comes.
func (r *readers) set(who *reader, segment int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.at[who] = segment
	for other := range r.at {
		if other.expected && !who.expected {
			delete(r.at, other)
		}
	}
	r.changed.Notify()
}

func (r *readers) remove(who *reader) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.at, who)
	r.changed.Notify()
}

// oldest returns the first segment that a client still needs, or math.MaxInt, and a channel that is
// closed when that may have changed.
func (r *readers) oldest() (segment int, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	segment = math.MaxInt
	for _, at := range r.at {
		segment = min(segment, at)
	}
	return segment, r.changed.Next()
}

// expect keeps the output of a new container for a client that will attach soon.
func (r *readers) expect(segment int) {
	who := &reader{expected: true}
	r.set(who, segment)
	time.AfterFunc(attachWait, func() { r.remove(who) })
}

// awaitReaders waits while attached clients are too far behind. It does not wait for the last
// output of a container that has ended.
func (c *container) awaitReaders() {
	for {
		oldest, changed := c.readers.oldest()
		if !c.log.Exceeds(oldest) {
			return
		}
		select {
		case <-changed:
		case <-c.ended.Done():
			return
		}
	}
}

// serveReader receives the segments that an attached client reads, one in each line. It returns a
// channel that is closed when the client closes the connection.
func (c *container) serveReader(cn net.Conn, segment int) <-chan struct{} {
	who := &reader{}
	c.readers.set(who, segment)
	return loop.Go(func() {
		defer c.readers.remove(who)
		lines := bufio.NewReaderSize(cn, 64)
		for {
			line, err := lines.ReadString('\n')
			if err != nil {
				return
			}
			if n, err := strconv.Atoi(strings.TrimSpace(line)); err == nil {
				c.readers.set(who, n)
			}
		}
	})
}
