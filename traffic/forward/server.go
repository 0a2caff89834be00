// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"satld/traffic/redirect"
)

// server forwards the connections that arrive at the sockets of a Forwarder. It runs in the shim,
// and in the daemon while no shim responds.
type server struct {
	limit int
	log   *slog.Logger
	full  func() // reports that connections are refused; called with mu, at most every warnFullEvery

	wg      sync.WaitGroup // listeners and connections
	running atomic.Int32   // how many wg waits for

	mu         sync.Mutex // guards what follows
	listeners  map[place]*listener
	conns      map[*conn]bool
	warnedFull time.Time
}

// listener accepts connections or datagrams for a pool.
type listener struct {
	io.Closer // called with the server's lock
	socket    syscall.Conn
	*rotation
}

func newServer(limit int, log *slog.Logger, full func()) *server {
	return &server{limit: limit, log: log, full: full, listeners: map[place]*listener{}, conns: map[*conn]bool{}}
}

func (s *server) spawn(run func()) {
	s.running.Add(1)
	s.wg.Go(func() {
		defer s.running.Add(-1)
		run()
	})
}

// serve forwards what arrives at a place to the endpoints of the socket's pool. It makes its own copy of the socket.
func (s *server) serve(at place, from socket) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listeners[at] == nil {
		l, err := s.listen(at, from.fd)
		if err != nil {
			return fmt.Errorf("accept connections on %s: %w", at, err)
		}
		s.listeners[at] = l
	}
	s.listeners[at].set(from.pool)
	return nil
}

func (s *server) listen(at place, fd int) (*listener, error) {
	own, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0) //nolint:gosec // a descriptor
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(own), at.String()) //nolint:gosec // a descriptor
	defer file.Close()
	turns := new(rotation)
	if at.proto == "udp" {
		c, err := net.FilePacketConn(file)
		if err != nil {
			return nil, err
		}
		r, err := newRelay(s, c, at.Addr(), turns)
		if err != nil {
			return nil, err
		}
		s.spawn(r.run)
		return &listener{r, r.socket, turns}, nil
	}
	l, err := net.FileListener(file)
	if err != nil {
		return nil, err
	}
	s.spawn(func() { s.accept(l, turns) })
	return &listener{l, l.(syscall.Conn), turns}, nil
}

// stop closes the listener of a place. Its connections stay, unless they have no endpoint yet.
func (s *server) stop(at place) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.listeners[at]; l != nil {
		l.Close()
		l.set(redirect.Pool{})
		delete(s.listeners, at)
	}
}

// retire leaves new connections to another server that has the same sockets. It serves those that it has accepted.
func (s *server) retire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.listeners {
		l.Close()
	}
	clear(s.listeners)
}

// clear closes all listeners, resets all connections, and waits for their end.
func (s *server) clear() {
	s.mu.Lock()
	for _, l := range s.listeners {
		l.Close()
		l.set(redirect.Pool{})
	}
	clear(s.listeners)
	for c := range s.conns {
		c.turns.set(redirect.Pool{}) // its listener may be closed already
		c.reset()
	}
	s.mu.Unlock()
	s.wg.Wait()
}

// cut resets the connections to some endpoints.
func (s *server) cut(targets []target) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if slices.ContainsFunc(targets, func(t target) bool { return t.Endpoint == c.Endpoint && t.Key.Overlaps(c.Key) }) {
			c.reset()
		}
	}
}

// sockets returns copies of the sockets. The caller closes them, also after an error.
func (s *server) sockets() (all map[place]socket, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all = make(map[place]socket, len(s.listeners))
	for at, l := range s.listeners {
		fd, err := descriptor(l.socket)
		if err != nil {
			return all, fmt.Errorf("copy the socket on %s: %w", at, err)
		}
		all[at] = socket{fd, l.pool}
	}
	return all, nil
}
