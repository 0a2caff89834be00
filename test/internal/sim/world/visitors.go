// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"time"

	"satld/gateway/proxy"
	"satld/internal/model/route"
	"satld/internal/util/loop"
	"satld/test/internal/operator"
	"satld/test/internal/promise"
	"satld/test/internal/sim"
)

const (
	// visitLimit is how long a visitor waits. It allows for a task that hangs, and then for proxy.WaitLimit.
	visitLimit = time.Minute
	// postEvery is the number of ticks between two POSTs with a body.
	postEvery = 6

	// The limits of retries in docs/reference/routes.md.
	retryBudget  = 10 // failed ones
	retryPrice   = 10 // requests that succeed earn one
	killerMemory = 10 * time.Minute
)

// visitor sends real requests through the gateway of a machine to the route of a service.
type visitor struct {
	client
	debt   int       // retryPrice for each failed retry, less the requests that have succeeded since
	killed time.Time // when a GET last broke two connections; zero once one has succeeded
}

// visit is one such request.
type visit struct {
	*visitor
	method   string
	sentAt   time.Time
	attempts []*attempt
}

// attempt is a visit that the gateway has sent to a process.
type attempt struct {
	v      *visit
	p      *process
	status int            // 0 without an answer
	excuse promise.Excuse // for choosing the process, if it fails
}

// sendVisits sends the requests of one tick through each gateway that knows the service's route.
func (s *service) sendVisits() {
	if s.rerouted.IsZero() || s.removing || s.removed {
		return
	}
	for _, m := range s.w.machines {
		if m.off || m.outside {
			continue
		}
		if s.visitors[m] == nil {
			s.visitors[m] = &visitor{client: client{s: s, m: m, way: byRoute}}
		}
		c, host := s.visitors[m], operator.Host(s.spec)
		if !c.checkRoute(host) || host == "" {
			continue
		}
		c.sent++
		c.send(http.MethodGet, host, nil)
		switch c.sent % postEvery {
		case 0:
			c.send(http.MethodPost, host, strings.NewReader("order"))
		case postEvery / 2:
			c.send(http.MethodPost, host, nil) // no spent body keeps a gateway from repeating it
		}
	}
}

func (c *visitor) send(method, host string, body io.Reader) {
	w, gateway := c.s.w, c.m.gateway
	v := &visit{visitor: c, method: method, sentAt: time.Now()}
	ctx, cancel := context.WithTimeout(context.Background(), visitLimit)
	req := httptest.NewRequestWithContext(ctx, method, "http://"+host+"/", body)
	req.Header.Set(visitHeader, strconv.Itoa(len(w.visits)))
	w.visits = append(w.visits, v)
	go func() {
		defer cancel()
		answer := httptest.NewRecorder()
		gateway.ServeHTTP(answer, req)
		w.locked(func() { v.judge(gateway, answer.Code) })
	}()
}

// arrive records that the gateway has sent the request to a process.
func (v *visit) arrive(p *process) *attempt {
	if v.method == http.MethodPost && len(v.attempts) > 0 {
		v.s.w.broken(sim.PostOnce, "%v sends a POST to %v, and then to %v", v.visitor, v.attempts[0].p, p)
	}
	a := &attempt{v: v, p: p}
	a.findExcuse()
	v.attempts = append(v.attempts, a)
	return a
}

func (a *attempt) end(status int) {
	a.status = status
	a.findExcuse()
}

// findExcuse records why the gateway may have chosen a process that fails now.
func (a *attempt) findExcuse() {
	c, p := a.v.visitor, a.p
	switch {
	case a.excuse != promise.None:
	case p.service == c.s && p.answers() && c.m.carries(p.m):
	case !c.m.awake():
		a.excuse = promise.NoDaemon
	default:
		a.excuse = c.excuseTarget(target{p: p})
	}
}

func (a *attempt) failed() bool { return a.status != http.StatusOK }

func (a *attempt) String() string { return fmt.Sprintf("%v: %d", a.p, a.status) }

// judge takes the status that the gateway has answered with. A POST may fail, because it is not repeated.
func (v *visit) judge(gateway *proxy.Proxy, status int) {
	w := v.s.w
	v.account(status)
	lostRoute := v.m.gateway != gateway || v.m.outside || v.s.removing || v.s.rerouted.After(v.sentAt)
	if v.method != http.MethodGet || lostRoute {
		return
	}
	w.routed.Sent++
	if status == http.StatusOK && v.attempts[len(v.attempts)-1].p.service.name == v.s.name {
		v.logged = promise.None
		return
	}
	excuse, healthy := v.excuse()
	w.routed.Failed[excuse]++
	what := fmt.Sprintf("%v answers a GET with %d after %v and the attempts %v", v.visitor, status, time.Since(v.sentAt).Round(time.Millisecond), v.attempts)
	if excuse == promise.None {
		w.broken(sim.Routed, "%s, although %v is healthy", what, healthy)
	} else if excuse != v.logged {
		w.logf("    %s: %v", what, excuse)
	}
	v.logged = excuse
}

// account follows what the gateway may still spend on retries.
func (v *visit) account(status int) {
	switch {
	case status == http.StatusOK:
		v.debt = max(0, v.debt-1)
		if v.method == http.MethodGet {
			v.killed = time.Time{}
		}
	case len(v.attempts) == 2:
		v.debt += retryPrice
		if v.attempts[0].status == 0 && v.attempts[1].status == 0 {
			v.killed = time.Now()
		}
	}
}

// excuse returns why a GET may have failed. It also returns a task that could have answered, if there is one.
func (v *visit) excuse() (promise.Excuse, *process) {
	healthy := slices.DeleteFunc(slices.Clone(v.s.processes), func(p *process) bool { return !v.couldUse(p) })
	if len(healthy) == 0 {
		return promise.NoHealthyTask, nil
	}
	if e := v.excuseAttempts(); e != promise.None {
		return e, healthy[0]
	}
	// The gateway had another try, so it must be unaware of every healthy task.
	var excuse promise.Excuse
	for _, p := range healthy {
		if excuse = v.excuseUnaware(p); excuse == promise.None {
			return excuse, p
		}
	}
	return excuse, healthy[0]
}

// excuseAttempts returns why the gateway may have left the request with a task that fails it.
func (v *visit) excuseAttempts() promise.Excuse {
	if len(v.attempts) == 0 {
		return promise.None
	}
	last := v.attempts[len(v.attempts)-1]
	last.findExcuse()
	timedOut := !within(visitLimit, v.sentAt)
	switch {
	case timedOut && v.m.asleep.After(v.sentAt):
		return promise.NoDaemon // only a daemon recalls a request
	case timedOut && last.p.harmedInStrain:
		return promise.Overload // it would only overload the other tasks
	case len(v.attempts) > 1 && last.excuse == promise.None && last.p.harmed.After(v.sentAt):
		return promise.Failing // it broke while it had the request
	case len(v.attempts) > 1, !last.failed():
		return last.excuse // it is repeated only once, and not after the answer of another service at that address
	case v.debt > (retryBudget-1)*retryPrice, last.status == 0 && within(killerMemory, v.killed):
		return last.excuse
	}
	return promise.None
}

// excuseUnaware returns why the gateway need not have sent the request to a healthy process.
func (v *visit) excuseUnaware(p *process) promise.Excuse {
	var t target
	if len(v.attempts) > 0 {
		t.p = v.attempts[0].p
	}
	if e := v.excuseOmission(p, t); e != promise.None && v.m.awake() {
		return v.limit(e, t)
	}
	switch {
	case v.offers(p) && !pending(promise.AtOnce, v.m.separated[p.m], p.recovers()):
		return promise.None
	case !v.m.awake():
		return promise.NoDaemon
	case pending(promise.Repair, v.m.asleep):
		return promise.Reconnecting
	}
	return promise.None
}

// offers reports whether the gateway's table has a process as serving.
func (c *visitor) offers(p *process) bool {
	known := c.m.routeTable().Services[c.s.id]
	return known != nil && slices.ContainsFunc(known.Endpoints, func(e route.Endpoint) bool {
		return e.State == route.Serving && c.m.processAt(e.Addr.Addr()) == p
	})
}

// checkRoute reports whether the gateway has a host, which may be "", as the service's route. If not, it needs an excuse.
func (c *visitor) checkRoute(host string) bool {
	var known string
	if s := c.m.routeTable().Services[c.s.id]; s != nil {
		known = s.Routes[0].Host
	}
	if known == host {
		return true
	}
	m, since := c.m, loop.Later(c.s.changed, c.m.booted)
	awaitsDaemon := pending(promise.Repair, m.asleep) && m.asleep.After(since.Add(-promise.Repair.Allowed()))
	if !pending(promise.AtOnce, since) && !awaitsDaemon && !m.lacksManagerSince(since) {
		c.s.w.broken(sim.Rerouted, "the gateway of %v has the route %q for %s, instead of %q", m.name, known, c.s.name, host)
	}
	return false
}
