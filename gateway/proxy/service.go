// SPDX-License-Identifier: BSD-2-Clause

package proxy

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"satld/gateway/proxy/internal/upstream"
	"satld/internal/model/route"
	"satld/internal/util/loop"
)

const (
	// WaitLimit is how long requests wait for a task, from the moment at which the last one was gone.
	WaitLimit = 30 * time.Second
	// MaxWaiting is how many requests of one service may wait.
	MaxWaiting = 1000
	// redialAfter is the pause while the tasks that should serve refuse connections.
	redialAfter = 100 * time.Millisecond
	// cutAfter is how long a task must stay lost until its requests fail. They survive a shorter interruption of the network.
	cutAfter = 2 * time.Second
	// retryAfter is the value of the header Retry-After, in seconds.
	retryAfter = "5"
)

var errNoTask = errors.New("no task serves")

// service passes requests to the tasks of one service.
type service struct {
	reverse httputil.ReverseProxy
	dial    upstream.Dialer
	members map[memberKey]*member // only update uses it

	view    atomic.Pointer[view]
	turn    atomic.Uint32
	gap     atomic.Pointer[time.Time] // since when no task has taken requests; nil while one does
	waiting atomic.Int32
	retries retries
}

type memberKey struct {
	containerID string
	addr        netip.AddrPort
}

// member is a task of the service.
type member struct {
	*upstream.Task
	state route.State
	cut   *time.Timer // runs while it is lost
}

// view is what requests need of one version of a service.
type view struct {
	serving  []*upstream.Task
	awaited  bool          // a task is worth waiting for
	outdated chan struct{} // closed when the next version is there
}

func newService(p *Proxy) *service {
	s := &service{dial: p.cfg.Dial}
	s.view.Store(&view{outdated: make(chan struct{})})
	s.reverse = httputil.ReverseProxy{
		Rewrite: p.rewrite, Transport: s, BufferPool: buffers, ErrorHandler: writeFailure, ErrorLog: silentLog,
		ModifyResponse: func(resp *http.Response) error {
			closeIfUnread(resp.Header, resp.Request)
			return nil
		},
	}
	return s
}

// update takes the next version of the service.
func (s *service) update(next *Service) {
	v := &view{awaited: !next.Stopped && !next.Down, outdated: make(chan struct{})}
	members, gained := make(map[memberKey]*member, len(next.Endpoints)), false
	for _, e := range next.Endpoints {
		key := memberKey{e.ContainerID, e.Addr}
		m := s.members[key]
		if m == nil {
			m = &member{Task: upstream.New(e.Addr, s.dial), state: route.Draining}
		}
		if e.State == route.Serving {
			gained = gained || m.state != route.Serving
			v.serving = append(v.serving, m.Task)
			m.Admit()
		}
		m.setState(e.State)
		members[key] = m
	}
	switch {
	case gained, !v.awaited:
		s.gap.Store(nil)
	case len(v.serving) == 0 && len(s.view.Load().serving) > 0:
		s.gap.Store(new(time.Now())) // an earlier gap may have ended without a request to notice it
	case len(v.serving) == 0:
		s.gap.CompareAndSwap(nil, new(time.Now()))
	}
	close(s.view.Swap(v).outdated)

	// Only now can a recalled request find another task.
	for key, m := range s.members {
		if members[key] == nil {
			m.withdraw(len(v.serving) > 0)
		}
	}
	for _, m := range members {
		if m.state != route.Serving {
			m.withdraw(len(v.serving) > 0 && m.state != route.Draining)
		}
	}
	s.members = members
}

func (m *member) setState(state route.State) {
	switch {
	case state == route.Lost && m.state != route.Lost:
		m.cut = time.AfterFunc(cutAfter, m.Cut)
	case state != route.Lost && m.state == route.Lost:
		m.cut.Stop()
	}
	m.state = state
}

func (m *member) withdraw(recall bool) {
	m.Withdraw()
	if recall {
		m.Recall()
	}
}

// attempt is the outcome of sending a request to a task.
type attempt struct {
	task    *upstream.Task // nil if it has reached none
	resp    *http.Response
	interim bool // the client has got a 1xx response
	err     error
}

// deliver sends a request to the first task that accepts a connection, and waits if none does. It chooses the task in
// last only if no other accepts, and after a pause: a process that crashes may close its listener last.
func (s *service) deliver(req *http.Request, recallable bool, last *upstream.Task) attempt {
	var deadline time.Time
	for {
		v := s.view.Load()
		a := s.offer(req, v, recallable, last)
		hasWaited := !deadline.IsZero()
		if a.task == nil && hasWaited && slices.Contains(v.serving, last) {
			a = s.send(req, last, recallable)
		}
		if a.task != nil {
			return a
		}
		if !hasWaited {
			deadline = time.Now().Add(WaitLimit)
		}
		if !s.wait(req.Context(), v, deadline) {
			return attempt{err: errNoTask}
		}
	}
}

// offer tries each serving task but one in turn, until one accepts a connection.
func (s *service) offer(req *http.Request, v *view, recallable bool, except *upstream.Task) attempt {
	n := len(v.serving)
	if n == 0 {
		return attempt{}
	}
	first := s.firstChoice(n, except != nil)
	for i := range n {
		task := v.serving[(first+i)%n]
		if task == except {
			continue
		}
		if a := s.send(req, task, recallable); a.task != nil {
			return a
		}
		if s.view.Load() != v { // a connection can take seconds to fail
			break
		}
	}
	return attempt{}
}

// firstChoice returns the index of the task to try first. Repeated requests take no turn, or else a failing task would get more than its share.
func (s *service) firstChoice(tasks int, repeated bool) int {
	if repeated {
		return rand.IntN(tasks) //nolint:gosec // it only spreads load
	}
	return int(s.turn.Add(1) % uint32(tasks))
}

func (s *service) send(req *http.Request, task *upstream.Task, recallable bool) attempt {
	resp, interim, err := task.Send(req, recallable) //nolint:bodyclose // the attempt passes it on
	if errors.Is(err, upstream.ErrUnreached) {
		return attempt{}
	}
	if s.gap.Load() != nil {
		s.gap.Store(nil)
	}
	return attempt{task, resp, interim, err}
}

// wait waits until a request may find a task, and reports whether it should look again.
func (s *service) wait(ctx context.Context, v *view, deadline time.Time) bool {
	if ctx.Err() != nil {
		return false
	}
	if s.view.Load() != v {
		return time.Now().Before(deadline)
	}
	if !v.awaited {
		return false
	}
	s.gap.CompareAndSwap(nil, new(time.Now()))
	if since := s.gap.Load(); since != nil {
		deadline = loop.Earlier(deadline, since.Add(WaitLimit))
	}
	left := time.Until(deadline)
	defer s.waiting.Add(-1)
	if s.waiting.Add(1) > MaxWaiting || left <= 0 {
		return false
	}
	if len(v.serving) > 0 {
		left = min(left, redialAfter)
	}
	loop.Wait(ctx, v.outdated, left)
	return ctx.Err() == nil
}

// writeFailure answers a request that has got no response.
func writeFailure(w http.ResponseWriter, r *http.Request, err error) {
	switch bodyErr := bodyFailure(r); {
	case errors.Is(bodyErr, os.ErrDeadlineExceeded):
		writePage(w, r, http.StatusRequestTimeout, "The request was sent too slowly.\n")
	case bodyErr != nil:
		writePage(w, r, http.StatusBadRequest, "The body of the request is incomplete.\n")
	case errors.Is(err, errNoTask):
		w.Header().Set("Retry-After", retryAfter)
		writePage(w, r, http.StatusServiceUnavailable, "This site is not available right now. Please try again in a moment.\n")
	default:
		writePage(w, r, http.StatusBadGateway, "This site has failed to answer the request.\n")
	}
}

// bufferPool is an httputil.BufferPool.
type bufferPool struct{ pool sync.Pool }

type buffer [32 << 10]byte

var buffers = &bufferPool{sync.Pool{New: func() any { return new(buffer) }}}

// Get implements httputil.BufferPool.
func (p *bufferPool) Get() []byte { return p.pool.Get().(*buffer)[:] }

// Put implements httputil.BufferPool.
func (p *bufferPool) Put(b []byte) { p.pool.Put((*buffer)(b)) }
