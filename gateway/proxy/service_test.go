// SPDX-License-Identifier: BSD-2-Clause

package proxy

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/model/route"
)

func (r *rig) expectUnavailable(result <-chan answer, after time.Duration) {
	r.Helper()
	start, a := time.Now(), <-result
	r.expect(a, 503, "")
	if took := time.Since(start); took != after || a.header.Get("Retry-After") == "" {
		r.Fatalf("got %v after %v, want Retry-After after %v", a.header, took, after)
	}
}

func TestRequestsWaitForATask(t *testing.T) {
	onPipes(t, func(r *rig) {
		old := r.task(says("old"))
		r.pool(old.as(route.Draining))
		get, post := r.begin("GET", ""), r.begin("POST", "order")
		time.Sleep(WaitLimit - time.Second)
		r.pool(r.task(echoes).Endpoint)
		r.expect(<-get, 200, "GET ")
		r.expect(<-post, 200, "POST order")
	})
}

func TestWaitEnds(t *testing.T) {
	onPipes(t, func(r *rig) {
		for _, endpoints := range [][]route.Endpoint{nil, {r.refusing()}} {
			r.pool(endpoints...)
			first := r.begin("GET", "")
			time.Sleep(10 * time.Second)
			r.expectUnavailable(r.begin("GET", ""), WaitLimit-10*time.Second)
			r.expectUnavailable(first, 0)
			r.expectUnavailable(r.begin("GET", ""), 0)
		}
	})
}

func TestEarlierGapDoesNotShortenTheWait(t *testing.T) {
	onPipes(t, func(r *rig) {
		r.pool(r.refusing())
		ctx, cancel := context.WithTimeout(r.Context(), time.Second)
		defer cancel()
		if a := r.send(r.request("GET", "/", nil).WithContext(ctx)); a.err == nil {
			r.Fatalf("got %+v, want no answer yet", a)
		}
		time.Sleep(time.Hour)
		r.pool()
		r.expectUnavailable(r.begin("GET", ""), WaitLimit)
	})
}

func TestNoWaitInVain(t *testing.T) {
	routes := []route.Route{{Host: shop, Plain: true}}
	for name, next := range map[string]*Service{
		"stopped": {Site: route.Site{Routes: routes, Stopped: true}},
		"down":    {Site: route.Site{Routes: routes}, Pool: route.Pool{Down: true}},
		"removed": nil,
	} {
		t.Run(name, func(t *testing.T) {
			onPipes(t, func(r *rig) {
				r.pool()
				waiting := r.begin("GET", "")
				r.proxy.Apply(Table{Services: map[string]*Service{"web": next}})
				r.expectUnavailable(waiting, 0)
				if next == nil {
					r.expect(r.get("/"), 404, "")
					return
				}
				r.expectUnavailable(r.begin("GET", ""), 0)
			})
		})
	}
}

func TestQueueIsBounded(t *testing.T) {
	onPipes(t, func(r *rig) {
		r.pool()
		statuses := make(chan int, MaxWaiting)
		for range MaxWaiting {
			go func() {
				w := httptest.NewRecorder()
				r.proxy.ServeHTTP(w, r.request("GET", "/", nil))
				statuses <- w.Code
			}()
		}
		synctest.Wait()
		r.expectUnavailable(r.begin("GET", ""), 0)
		r.pool(r.task(says("ok")).Endpoint)
		for range MaxWaiting {
			if status := <-statuses; status != 200 {
				r.Fatalf("a request in the queue got %d", status)
			}
		}
	})
}

func TestSwitchHoldsOnKeptConnections(t *testing.T) {
	onPipes(t, func(r *rig) {
		finish := make(chan struct{})
		old := r.task(func(w http.ResponseWriter, req *http.Request) {
			if req.Method == http.MethodPost {
				<-finish
			}
			says("old")(w, req)
		})
		r.pool(old.Endpoint)
		slow, kept := r.begin("POST", ""), r.connect(r.front, "")
		ask := func(want string, connections int32) {
			r.Helper()
			_, err := io.WriteString(kept, head("GET /"))
			r.must(err)
			r.expect(kept.answer(), 200, want)
			if synctest.Wait(); old.open.Load() != connections {
				r.Fatalf("the old task has %d connections, want %d", old.open.Load(), connections)
			}
		}
		ask("old", 2)
		ask("old", 2)
		r.pool(old.as(route.Draining), r.task(says("new")).Endpoint)
		ask("new", 1)
		close(finish)
		r.expect(<-slow, 200, "old")
		ask("new", 0)
	})
}

func TestConnectionThatATaskHasClosedIsNotUsed(t *testing.T) {
	r := onSockets(t, Config{})
	only := r.task(echoes)
	r.pool(only.Endpoint)
	r.expect(r.do("POST", "/", "1"), 200, "POST 1")
	for only.open.Load() > 0 {
		only.server.SetKeepAlivesEnabled(false) // it closes those that are idle
		time.Sleep(time.Millisecond)
	}
	r.expect(r.do("POST", "/", "2"), 200, "POST 2")
}
