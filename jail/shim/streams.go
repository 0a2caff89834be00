// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"context"
	"io"
	"net"
	"time"

	"satld/internal/util/loop"
)

// notify sends the container's ID to all listeners of events.
func (s *server) notify(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ch := range s.listeners {
		select {
		case ch <- id:
		default: // the client reads too slowly; it still finds the records
		}
	}
}

// events serves opEvents.
func (s *server) events(cn net.Conn) {
	ch := make(chan string, 4096)
	s.mu.Lock()
	s.listeners[ch] = struct{}{}
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(s.listeners, ch)
		s.mu.Unlock()
	}()
	_ = reply(cn, response{}, nil)
	closed := awaitClose(cn)
	for {
		select {
		case id := <-ch:
			if _, err := io.WriteString(cn, id+"\n"); err != nil {
				return
			}
		case <-closed:
			return
		case <-s.done:
			return
		}
	}
}

// follow serves opFollow. reads is the segment of the log that an attached client reads first, or
// 0 if the client can miss output.
func (s *server) follow(cn net.Conn, id string, reads int) {
	c := s.container(id)
	if c == nil || loop.Closed(c.drained) {
		_ = reply(cn, response{}, nil)
		return
	}
	updates := c.output.Next()
	_ = reply(cn, response{Held: true}, nil)
	var closed <-chan struct{}
	if reads > 0 {
		closed = c.serveReader(cn, reads)
	} else {
		closed = awaitClose(cn)
	}
	for {
		select {
		case <-updates:
			updates = c.output.Next() // before the client is told, so that it misses no later output
			_ = cn.SetWriteDeadline(time.Now().Add(time.Minute))
			if _, err := cn.Write([]byte{'\n'}); err != nil {
				return
			}
		case <-c.drained:
			return
		case <-closed:
			return
		}
	}
}

// stdin serves opStdin: it copies r, which reads from cn, to the container.
func (s *server) stdin(cn net.Conn, r io.Reader, id string) {
	c := s.container(id)
	if c == nil {
		_ = reply(cn, response{}, notFound(id))
		return
	}
	w := c.input()
	if w == nil {
		_ = reply(cn, response{}, errorf(KindNotFound, "stdin of container %s is not open", id))
		return
	}
	_ = reply(cn, response{}, nil)
	stop := context.AfterFunc(c.ended, func() { cn.Close() }) // this ends the copy
	_, _ = io.Copy(w, r)
	stop()
	if c.init.StdinWhole {
		// After the whole input the client closes only its sending side. Otherwise it has failed or was killed.
		if _, err := cn.Write([]byte{'\n'}); err != nil {
			return
		}
	}
	if c.init.StdinOnce {
		c.closeStdin()
	}
}

func notFound(id string) error {
	return errorf(KindNotFound, "the shim does not hold container %s", id)
}
