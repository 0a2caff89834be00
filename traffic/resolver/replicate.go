// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"sync"
	"time"

	"satld/internal/util/loop"
)

const (
	// heartbeat is the longest time between two messages to the standby, and so the longest delay
	// of other nodes' changes.
	heartbeat = 500 * time.Millisecond
	// updatePause is the shortest one, which limits the cost of a burst of changes.
	updatePause = 50 * time.Millisecond
	// refresh is how often the state is compared anyway: not all that names depend on has a version.
	refresh = 5 * time.Second
)

// standbyConn is a daemon's connection to a standby.
type standbyConn struct {
	*net.UnixConn
	holds    map[key]*listener // nil for sockets that it had before
	names    copied
	moves    uint64    // of the table, when the listeners were last compared
	compared time.Time // when that was
}

// fetch passes the sockets of a standby to offer, and returns its state. It closes the connection
// after an error.
func fetch(c *net.UnixConn, offer func(key, sockets) error) (_ *standbyConn, saved []byte, err error) {
	conn := &standbyConn{UnixConn: c, holds: make(map[key]*listener)}
	for err = send(c, message{kind: kindFetch}); err == nil; {
		var m message
		if err = c.SetReadDeadline(time.Now().Add(peerTimeout)); err == nil {
			m, err = receive(c)
		}
		switch {
		case err != nil:
		case m.kind == kindState:
			return conn, m.body, nil
		case m.kind == kindSockets:
			conn.holds[key(m.body)] = nil
			err = offer(key(m.body), m.sockets)
		}
	}
	c.Close()
	return nil, nil, fmt.Errorf("fetch DNS sockets: %w", err)
}

// finish closes the connection once the standby has acted on all messages.
func (c *standbyConn) finish() error {
	defer c.Close()
	if err := errors.Join(c.CloseWrite(), c.SetReadDeadline(time.Now().Add(peerTimeout))); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, c)
	return err
}

// dialAll connects to all standbys, the current one last.
func dialAll(ctx context.Context, shims Shims) ([]*net.UnixConn, error) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	current, err := shims.DialGuest(ctx)
	conns, earlierErr := shims.DialEarlierGuests(ctx)
	if err == nil {
		conns = append(conns, current)
	}
	return conns, errors.Join(err, earlierErr)
}

// inherit copies the sockets and names of all standbys, which continue to answer.
func (r *Resolver) inherit(ctx context.Context) error {
	conns, err := dialAll(ctx, r.cfg.Shims)
	for _, c := range conns {
		_, saved, fetchErr := fetch(c, r.offer)
		c.Close()
		s, decodeErr := decode[state](saved)
		if len(saved) > 0 && decodeErr == nil {
			r.names.inherit(s.Names)
		}
		err = errors.Join(err, fetchErr, decodeErr)
	}
	return err
}

// release makes standbys close their sockets, after it has passed them to offer.
func release(conns []*net.UnixConn, offer func(key, sockets) error) (errs error) {
	for _, c := range conns {
		conn, _, err := fetch(c, offer)
		if err == nil {
			for k := range conn.holds {
				err = errors.Join(err, send(c, message{kind: kindDrop, body: []byte(k)}))
			}
			err = errors.Join(err, send(c, message{kind: kindState}), conn.finish())
		}
		errs = errors.Join(errs, err)
	}
	return errs
}

// Release ends DNS on a node without a daemon, so that its jails and shims can end.
func Release(ctx context.Context, shims Shims) error {
	conns, err := dialAll(ctx, shims)
	err = errors.Join(err, release(conns, func(_ key, s sockets) error { s.close(); return nil }))
	if err != nil {
		return fmt.Errorf("end DNS in the shim: %w", err)
	}
	return nil
}

// releaseEarlier releases the standbys of earlier shims. It retries until ctx is done.
func (r *Resolver) releaseEarlier(ctx context.Context) {
	for {
		conns, err := r.cfg.Shims.DialEarlierGuests(ctx)
		if err = errors.Join(err, release(conns, r.offer)); err == nil {
			return
		}
		r.log.Debug("cannot end DNS in an earlier shim", "err", err)
		if !loop.Sleep(ctx, heartbeat) {
			return
		}
	}
}

// replicate keeps the current standby up to date until ctx is done, and then waits until that
// answers. It calls tried once, after the first attempt.
func (r *Resolver) replicate(ctx context.Context, tried func()) {
	tried = sync.OnceFunc(tried)
	var conn *standbyConn
	changed, failing := true, false
	for ctx.Err() == nil {
		var err error
		if conn == nil {
			conn, err = r.connect(ctx)
		}
		if err == nil {
			if err = r.update(conn, changed); err != nil {
				conn.Close()
				conn = nil
			}
		}
		tried()
		if err != nil && !failing && ctx.Err() == nil {
			r.log.Warn("cannot copy DNS to the shim; retrying", "err", err)
		}
		failing = err != nil
		changed = r.awaitChange(ctx, conn)
	}
	if conn == nil {
		return
	}
	if err := errors.Join(r.update(conn, true), conn.finish()); err != nil {
		r.log.Warn("cannot leave DNS to the shim", "err", err)
	}
}

// awaitChange returns when the next message is due, and reports whether listeners have changed.
func (r *Resolver) awaitChange(ctx context.Context, conn *standbyConn) (changed bool) {
	loop.Sleep(ctx, updatePause)
	backends := r.cfg.Table.LocalChanged()
	if conn != nil && conn.names.version != r.names.version() {
		select {
		case <-r.changed:
			return true
		default:
			return false
		}
	}
	select {
	case <-r.changed:
		return true
	case <-backends:
	case <-time.After(heartbeat - updatePause):
	case <-ctx.Done():
	}
	return false
}

func (r *Resolver) connect(ctx context.Context) (*standbyConn, error) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	c, err := r.cfg.Shims.DialGuest(ctx)
	if err != nil {
		return nil, err
	}
	conn, _, err := fetch(c, r.offer)
	return conn, err
}

// update sends a standby what has changed, or else a heartbeat. A verdict changes no listener.
func (r *Resolver) update(c *standbyConn, listenersChanged bool) (err error) {
	var listeners map[key]listenerState
	switch moves := r.cfg.Table.Moves(); {
	case listenersChanged || moves != c.moves || time.Since(c.compared) >= refresh:
		if listeners, err = r.updateSockets(c); err != nil {
			return err
		}
		c.moves, c.compared = moves, time.Now()
	case c.names.version == r.names.version():
		return send(c.UnixConn, message{kind: kindAlive})
	}
	m, err := c.names.next(r.names, listeners)
	if err != nil {
		return err
	}
	return send(c.UnixConn, m)
}

// updateSockets makes a standby hold the sockets of exactly the open listeners, and returns those that serve.
func (r *Resolver) updateSockets(c *standbyConn) (map[key]listenerState, error) {
	r.mu.Lock()
	open := maps.Clone(r.listeners)
	maps.DeleteFunc(open, func(_ key, l *listener) bool { return l.sockets == nil })
	r.mu.Unlock()
	listeners := make(map[key]listenerState, len(open))
	for k, l := range open {
		if l.client != nil {
			listeners[k] = listenerState{Client: l.client(), Addr: l.addr}
		}
		if c.holds[k] != l {
			if err := r.sendSockets(c, k, l); err != nil {
				return nil, err
			}
		}
	}
	for k := range c.holds {
		if open[k] != nil {
			continue
		}
		if err := send(c.UnixConn, message{kind: kindDrop, body: []byte(k)}); err != nil {
			return nil, err
		}
		delete(c.holds, k)
	}
	return listeners, nil
}

// sendSockets sends copies, because the listener may be closed while a standby that hangs blocks this.
func (r *Resolver) sendSockets(c *standbyConn, k key, l *listener) error {
	r.mu.Lock()
	if r.listeners[k] != l {
		r.mu.Unlock()
		return nil
	}
	copies, err := l.sockets.dup()
	r.mu.Unlock()
	if err != nil {
		return err
	}
	defer copies.close()
	c.holds[k] = l
	return send(c.UnixConn, message{kind: kindSockets, body: []byte(k), sockets: copies})
}
