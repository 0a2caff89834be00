// SPDX-License-Identifier: BSD-2-Clause

package proxy

import (
	"errors"
	"hash/maphash"
	"maps"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"satld/gateway/proxy/internal/upstream"
)

// A budget counts only the retries that fail, because only they add load in vain. It starts with 10 of them, and
// each 10 requests that succeed earn one. So one broken task of two costs nothing, although half of all requests
// are repeated. If all tasks shed load, they get at most 10 % more requests than they answer.
const (
	failedRetryCost = 10
	maxDebt         = 10 * failedRetryCost
)

const (
	// killerMemory is how long a request that has broken two connections is not repeated after it breaks one.
	killerMemory = 10 * time.Minute
	maxKillers   = 100
)

// RoundTrip implements http.RoundTripper. It sends a request twice only if that is a GET or HEAD without a body.
func (s *service) RoundTrip(req *http.Request) (*http.Response, error) {
	repeatable := req.Body == nil && (req.Method == http.MethodGet || req.Method == http.MethodHead)
	a := s.deliver(req, repeatable, nil)
	if repeatable && a.task != nil && a.failed() && !a.interim && req.Context().Err() == nil {
		a = s.repeat(req, a)
	}
	if !a.failed() {
		s.retries.ofStatuses.earn()
		s.retries.ofBreaks.earn()
		s.retries.acquit(req)
	}
	return a.resp, a.err
}

func (a attempt) failed() bool {
	return a.err != nil || a.resp.StatusCode >= http.StatusInternalServerError
}

// repeat sends a failed request once more if it may, and returns the better attempt.
func (s *service) repeat(req *http.Request, first attempt) attempt {
	if errors.Is(first.err, upstream.ErrRecalled) { // the daemon has judged that the other tasks can take it
		return s.deliver(req, false, first.task)
	}
	if first.err == nil {
		return s.repeatAnswered(req, first)
	}
	if !s.retries.ofBreaks.affordable() || s.retries.kills(req) {
		return first
	}
	second := s.deliver(req, false, first.task)
	if second.task == nil || req.Context().Err() != nil {
		return second
	}
	if second.failed() {
		s.retries.ofBreaks.spend()
	}
	if second.err != nil {
		s.retries.noteKiller(req)
	}
	return second
}

// repeatAnswered asks another task after an error status. The first response stands unless there is a better one.
func (s *service) repeatAnswered(req *http.Request, first attempt) attempt {
	if !s.retries.ofStatuses.affordable() {
		return first
	}
	second := s.offer(req, s.view.Load(), false, first.task)
	if second.task == nil {
		return first
	}
	if !second.failed() {
		first.resp.Body.Close()
		return second
	}
	if second.err == nil {
		second.resp.Body.Close()
	}
	s.retries.ofStatuses.spend()
	return first
}

// retries is what a service remembers of its failed retries.
type retries struct {
	// With one budget, pages that always fail would leave nothing for the crash of a task.
	ofStatuses, ofBreaks budget

	lastKiller atomic.Pointer[time.Time] // when it was noted

	mu      sync.Mutex
	killers map[uint64]time.Time // until when, by killerKey
}

type budget struct{ debt atomic.Int32 }

func (b *budget) affordable() bool { return b.debt.Load() <= maxDebt-failedRetryCost }

func (b *budget) spend() { b.debt.Add(failedRetryCost) }

func (b *budget) earn() {
	if b.debt.Load() > 0 {
		b.debt.Add(-1)
	}
}

var killerSeed = maphash.MakeSeed()

func killerKey(req *http.Request) uint64 {
	return maphash.Comparable(killerSeed, [...]string{req.Method, req.Host, req.URL.Path, req.URL.RawQuery})
}

// kills reports whether the same request has lately broken its connections to two tasks. It may be what crashes them.
func (r *retries) kills(req *http.Request) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Now().Before(r.killers[killerKey(req)])
}

// acquit forgets the suspicion of a request that has succeeded. It has only met two tasks that failed together.
func (r *retries) acquit(req *http.Request) {
	if last := r.lastKiller.Load(); last == nil || time.Since(*last) >= killerMemory {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.killers, killerKey(req))
}

func (r *retries) noteKiller(req *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	r.lastKiller.Store(&now)
	maps.DeleteFunc(r.killers, func(_ uint64, until time.Time) bool { return !now.Before(until) })
	if r.killers == nil {
		r.killers = make(map[uint64]time.Time)
	}
	if len(r.killers) < maxKillers {
		r.killers[killerKey(req)] = now.Add(killerMemory)
	}
}
