// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"satld/traffic/redirect"
)

// Shims connects to the Guest of each shim that runs; *jail.Manager implements it.
type Shims interface {
	// DialPorts returns nil for a current shim that does not run. If some shims do not answer, it
	// returns the others with the error.
	DialPorts(ctx context.Context) (current *net.UnixConn, earlier []*net.UnixConn, err error)
}

// UseShims makes the current shim forward all connections, so that they outlive the Forwarder. It must
// be called before the other methods.
func (f *Forwarder) UseShims(shims Shims) { f.shims = shims }

// Resume serves the pools of rules until the first Apply, unless the shims still have those of the last daemon.
func (f *Forwarder) Resume(ctx context.Context, rules redirect.Rules) error {
	f.attach(ctx)
	f.mu.Lock()
	inherited := f.hasSockets()
	f.mu.Unlock()
	if inherited {
		return nil
	}
	return f.Apply(ctx, rules)
}

// Release closes the published ports and their connections in all shims, so that these can end.
func Release(ctx context.Context, shims Shims) error {
	if err := callAll(ctx, shims, message{kind: kindClear}); err != nil {
		return fmt.Errorf("close published ports in the shim: %w", err)
	}
	return nil
}

func dialAll(ctx context.Context, shims Shims) (current *net.UnixConn, earlier []*net.UnixConn, err error) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	return shims.DialPorts(ctx)
}

// cutBatch is how many targets one kindCut has. The lock is held until the shim has decoded them.
const cutBatch = 256

// cutInShims has all shims act on kindCut. Usually there is only one, to which the Forwarder is connected.
func (f *Forwarder) cutInShims(ctx context.Context, targets []target) error {
	for batch := range slices.Chunk(targets, cutBatch) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !f.tellOnlyShim(message{kind: kindCut, Targets: batch}) {
			return callAll(ctx, f.shims, message{kind: kindCut, Targets: targets})
		}
	}
	return nil
}

// tellOnlyShim has the shim act on a message, and reports whether it did and there is no other shim.
func (f *Forwarder) tellOnlyShim(m message) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.shim == nil || f.shimFailing || f.earlierShims {
		return false
	}
	f.tell(m)
	return f.shim != nil
}

// callAll has all shims act on a message.
func callAll(ctx context.Context, shims Shims, m message) error {
	current, all, err := dialAll(ctx, shims)
	if current != nil {
		all = append(all, current)
	}
	for _, c := range all {
		_, callErr := call(c, m)
		err = errors.Join(err, callErr, c.Close())
	}
	return err
}

// attach collects the sockets of all shims, and has only the current one accept connections. It does
// nothing if that is so already.
func (f *Forwarder) attach(ctx context.Context) {
	f.mu.Lock()
	done := f.shims == nil || f.closed || f.shim != nil && !f.shimFailing
	f.mu.Unlock()
	if done {
		return
	}
	current, earlier, err := dialAll(ctx, f.shims)
	f.mu.Lock()
	defer f.mu.Unlock()
	if current != nil {
		err = errors.Join(err, f.handOver(current, earlier))
	}
	for _, c := range earlier {
		c.Close()
	}
	if err != nil && !f.shimFailing && ctx.Err() == nil {
		f.log.Warn("cannot leave published ports to the shim; retrying", "err", err)
	}
	f.shimFailing, f.earlierShims = err != nil, len(earlier) > 0
}

// handOver is attach for shims that have answered; the caller holds the lock.
func (f *Forwarder) handOver(current *net.UnixConn, earlier []*net.UnixConn) (errs error) {
	if f.closed {
		return current.Close()
	}
	if f.shim != nil {
		f.shim.Close()
	}
	f.shim = current
	if err := f.fetch(current); err != nil {
		f.detach(err)
		return err
	}
	var fetched []*net.UnixConn
	for _, c := range earlier {
		if err := f.fetch(c); err != nil {
			errs = errors.Join(errs, err)
		} else {
			fetched = append(fetched, c)
		}
	}
	if f.tell(append(f.serveAll(), keepMessages(f.kept)...)...); f.shim == nil {
		return errs
	}
	f.local.retire()
	for _, c := range fetched {
		_, err := call(c, message{kind: kindRetire})
		errs = errors.Join(errs, err)
	}
	f.listenSoon(f.numbers()) // a shim that hung may have had outdated sockets
	return errs
}

// fetch keeps those sockets of a shim that the Forwarder lacks; the caller holds the lock.
func (f *Forwarder) fetch(c *net.UnixConn) error {
	answers, err := call(c, message{kind: kindFetch})
	for _, m := range answers {
		if m.kind == kindServe && f.port(m.number()).sockets[m.Addr.Addr()] == nil {
			s := m.socket()
			f.port(m.number()).addSocket(m.Addr.Addr(), &s)
		} else if m.kind == kindKeep && f.kept == nil {
			f.kept = fileOf(m.fds[0])
		} else {
			m.close()
		}
	}
	return err
}

func (f *Forwarder) serveAll() (messages []message) {
	for _, p := range f.ports {
		for a, s := range p.sockets {
			messages = append(messages, serveMessage(p.place(a), *s))
		}
	}
	return messages
}

// tell has the shim, or else the local server, act on kindServe and kindStop. Other kinds need a shim. Without messages, it checks
// that the shim responds. The caller holds the lock.
func (f *Forwarder) tell(messages ...message) {
	if f.shim != nil {
		answers, err := call(f.shim, messages...)
		if err != nil {
			f.detach(err)
		} else if limit := answers[len(answers)-1].FullAt; limit > 0 {
			f.warnFull(limit)
		}
		return
	}
	for _, m := range messages {
		if m.kind == kindStop {
			f.local.stop(m.place())
		} else if err := f.local.serve(m.place(), m.socket()); err != nil {
			p := f.port(m.number())
			f.fail(p, m.place(), err)
			delete(p.sockets, m.Addr.Addr())
			m.close()
		}
	}
}

// detach accepts connections in place of a shim that has failed; the caller holds the lock.
func (f *Forwarder) detach(why error) {
	if f.hasSockets() && !f.shimFailing {
		f.log.Warn("shim does not forward published ports; satld does until it is back", "err", why)
	}
	f.shim.Close()
	f.shim = nil
	f.tell(f.serveAll()...)
}
