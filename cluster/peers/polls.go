// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"math/rand/v2"
	"time"
)

// A silent node whose machine is back is polled every returnRetry, for returnWindow.
const returnRetry, returnWindow = time.Second, 30 * time.Second

// poll is the state of the requests to one node.
type poll struct {
	wanted bool
	busy   bool // it is in the queue, or has yet to answer
	timer  *time.Timer
	phase  time.Time // its polls are a multiple of the interval after this
	back   time.Time // when its machine last returned
	last   Report    // its last answer
}

// answer is the result of asking a peer.
type answer struct {
	node   *observed
	report Report
	err    error
}

// polls asks each node when it is due. One goroutine calls its methods, and reads its channels.
type polls struct {
	settings Settings
	ask      func(ctx context.Context, p Peer) (Report, error)
	due      chan *observed // to be passed to enqueue
	answers  chan answer    // to be passed to done

	queue []*observed
	open  int // requests
}

// schedule sets the time of a node's next poll, or ends its polls.
func (p *polls) schedule(ctx context.Context, n *observed, wanted bool) {
	n.poll.wanted = wanted && p.settings.Enabled && n.peer.Addr != ""
	if !n.poll.wanted {
		n.poll.stop()
		return
	}
	if n.seen.asked.IsZero() || n.poll.busy {
		p.enqueue(n)
		return
	}
	wait := time.Until(n.seen.asked.Add(p.settings.Interval))
	if n.seen.returned && silent(p.settings, n.seen) && time.Since(n.poll.back) < returnWindow {
		// The first poll can fail on a connection attempt from the time when the machine was away.
		wait = min(wait, time.Until(n.seen.asked.Add(returnRetry)))
	} else if n.seen.returned || n.seen.unheard {
		// Traffic avoids it until it answers, which a long interval must not put off.
		wait = min(wait, time.Until(n.seen.asked.Add(DefaultSettings().Interval)))
	} else if n.seen.misses == 0 && p.settings.Interval > 0 {
		// All nodes learn of a service at the same time. Without a phase their polls would come in waves.
		if n.poll.phase.IsZero() {
			n.poll.phase = n.seen.asked.Add(-rand.N(p.settings.Interval)) //nolint:gosec // only spreads load
		}
		wait -= n.seen.asked.Sub(n.poll.phase) % p.settings.Interval
	}
	if n.poll.timer != nil {
		n.poll.timer.Reset(wait)
		return
	}
	n.poll.timer = time.AfterFunc(wait, func() {
		select {
		case p.due <- n:
		case <-ctx.Done():
		}
	})
}

func (p *poll) stop() {
	if p.timer != nil {
		p.timer.Stop()
	}
	p.timer, p.last = nil, Report{}
}

func (p *polls) enqueue(n *observed) {
	if n.poll.wanted && !n.poll.busy {
		n.poll.busy, p.queue = true, append(p.queue, n)
	}
}

// send sends as many of the requests that are due as may be open.
func (p *polls) send(ctx context.Context) {
	for len(p.queue) > 0 && p.open < p.settings.Concurrency {
		n := p.queue[0]
		p.queue = p.queue[1:]
		if n.poll.busy = n.poll.wanted; !n.poll.busy {
			continue
		}
		p.open++
		n.seen.asked = time.Now()
		peer := *n.peer
		peer.Forwarded = n.poll.last
		go func() {
			bounded, cancel := context.WithTimeout(ctx, p.settings.Timeout)
			defer cancel()
			r, err := p.ask(bounded, peer)
			select {
			case p.answers <- answer{n, r, err}:
			case <-ctx.Done():
			}
		}()
	}
}

// done ends a request.
func (p *polls) done(a answer) {
	p.open--
	a.node.poll.busy = false
}
