// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"satld/traffic/dns"
)

// silence is how long a daemon may send nothing before the standby answers in its place. The
// waiting queries are then answered before most clients repeat them.
const silence = 4 * heartbeat

// Standby holds the sockets and the last names of a daemon, and answers while that does not. It
// implements shim.Guest. The zero value is ready for use.
type Standby struct {
	mu      sync.Mutex
	sockets map[key]sockets
	replica replica
	daemon  *net.UnixConn // the connection of the daemon that answers, or nil
	heard   time.Time     // when that last said so
	stops   []func(context.Context)
}

// Busy reports whether containers depend on the standby.
func (s *Standby) Busy() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k := range s.sockets {
		if k.ofContainer() {
			return true
		}
	}
	return false
}

// Serve serves the connection of a daemon until that closes it.
func (s *Standby) Serve(c *net.UnixConn) {
	watchdog := time.AfterFunc(silence, func() { s.takeOver(c, silence) })
	defer watchdog.Stop()
	defer s.takeOver(c, 0)
	for {
		m, err := receive(c)
		if err == nil {
			err = s.handle(c, m)
		}
		if err != nil {
			if !errors.Is(err, io.EOF) {
				slog.Warn("DNS connection of the daemon failed", "err", err)
			}
			return
		}
		if m.kind == kindState || m.kind == kindChanges || m.kind == kindAlive {
			watchdog.Reset(silence)
		}
	}
}

func (s *Standby) handle(c *net.UnixConn, m message) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch k := key(m.body); m.kind {
	case kindFetch:
		for k, held := range s.sockets {
			if err := send(c, message{kind: kindSockets, body: []byte(k), sockets: held}); err != nil {
				return err
			}
		}
		body, err := s.replica.whole()
		if err != nil { // the daemon still needs the sockets
			slog.Error("cannot read the last daemon's names", "err", err)
		}
		return send(c, message{kind: kindState, body: body})
	case kindSockets:
		if s.sockets == nil {
			s.sockets = make(map[key]sockets)
		}
		s.sockets[k].close()
		s.sockets[k] = m.sockets
	case kindDrop:
		s.sockets[k].close()
		delete(s.sockets, k)
	case kindState:
		s.replica = replica{from: c, state: m.body}
		s.standBy(c)
	case kindChanges, kindAlive:
		// After a hang, messages of a connection that the daemon has given up can arrive late.
		// It sends the whole state when it connects again.
		if s.replica.from != c {
			return errors.New("another connection has replaced the names")
		}
		if m.kind == kindChanges {
			s.replica.changes = append(s.replica.changes, m.body)
		}
		s.standBy(c)
	default: // of a later release
		m.sockets.close()
	}
	return nil
}

// standBy leaves further queries to a daemon; the caller holds the lock.
func (s *Standby) standBy(daemon *net.UnixConn) {
	s.daemon, s.heard = daemon, time.Now()
	for _, stop := range s.stops {
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), peerTimeout)
			defer cancel()
			stop(ctx)
		}()
	}
	s.stops = nil
}

// takeOver answers in place of a daemon that has been silent for at least so long.
func (s *Standby) takeOver(daemon *net.UnixConn, silent time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.daemon != daemon || time.Since(s.heard) < silent {
		return
	}
	s.daemon = nil
	saved, err := s.replica.decode()
	if err != nil {
		slog.Error("cannot read the daemon's names", "err", err)
		return
	}
	server := dns.New(saved.Names.Table(), dns.Config{})
	for k, l := range saved.Listeners {
		if s.sockets[k] == nil {
			continue
		}
		stop, err := s.sockets[k].serve(server, l.Addr, func() dns.Client { return l.Client })
		if err != nil {
			slog.Error("cannot serve DNS", "of", k, "err", err)
			continue
		}
		s.stops = append(s.stops, stop)
	}
}
