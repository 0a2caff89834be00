// SPDX-License-Identifier: BSD-2-Clause

package proxy

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"satld/internal/model/route"
)

func TestUnreachedRequestGoesToAnotherTask(t *testing.T) {
	onPipes(t, func(r *rig) {
		r.pool(r.refusing(), r.refusing(), r.task(echoes).Endpoint)
		body := strings.Repeat("0123456789", 10_000)
		for range 2 {
			for _, method := range []string{"GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"} {
				r.expect(r.do(method, "/", body), 200, method+" "+body)
			}
			r.useHTTP2()
		}
		for range 3 {
			call := r.request("POST", "/", strings.NewReader(body))
			call.Header.Set("Content-Type", "application/grpc")
			r.expect(r.send(call), 200, "POST "+body)
		}
	})
}

func TestWhatIsRepeated(t *testing.T) {
	afterHeader := func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("Content-Length", "5")
		if req.Method != http.MethodHead {
			w.(http.Flusher).Flush()
		}
		panic(http.ErrAbortHandler)
	}
	faults := map[string]http.HandlerFunc{"broken": breaks, "broken after the header": afterHeader, "500": fails(500), "503": fails(503)}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			inBothVersions(t, func(r *rig) {
				for _, c := range []struct {
					method, body string
					repeated     bool
				}{{"GET", "", true}, {"HEAD", "", true}, {"GET", "x", false}, {"POST", "x", false}, {"POST", "", false}, {"PUT", "x", false}, {"DELETE", "", false}} {
					bad, good := r.task(fault), r.task(echoes)
					r.pool(bad.Endpoint, good.Endpoint)
					r.client.CloseIdleConnections() // the client would repeat a GET on a kept one itself
					var succeeded int32
					for range 2 {
						if a := r.do(c.method, "/", c.body); a.status == 200 && a.err == nil {
							succeeded++
						}
						r.client.CloseIdleConnections()
					}
					want := map[bool]int32{true: 2, false: 1}[c.repeated]
					if succeeded != want || good.requests.Load() != want || bad.requests.Load() != 1 {
						r.Errorf("%+v: %d succeeded; the good task got %d, the bad one %d", c, succeeded, good.requests.Load(), bad.requests.Load())
					}
				}
			})
		})
	}
}

func TestRequestIsRepeatedOnlyOnce(t *testing.T) {
	for status, c := range map[int]struct {
		handle http.HandlerFunc
		sent   int32
	}{502: {breaks, 2}, 500: {fails(500), 2}, 404: {fails(404), 1}, 429: {fails(429), 1}} {
		r := onSockets(t, Config{})
		x, y, z := r.task(c.handle), r.task(c.handle), r.task(c.handle)
		r.pool(x.Endpoint, y.Endpoint, z.Endpoint)
		r.expect(r.get("/"), status, "")
		a, b, d := x.requests.Load(), y.requests.Load(), z.requests.Load()
		if a+b+d != c.sent || max(a, b, d) != 1 {
			t.Errorf("status %d: the tasks got %d, %d and %d requests", status, a, b, d)
		}
	}
}

func TestBegunResponseIsNotRepeated(t *testing.T) {
	for name, begin := range map[string]http.HandlerFunc{
		"body": func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, "half")
			w.(http.Flusher).Flush()
		},
		"early hints": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusEarlyHints) },
	} {
		r := onSockets(t, Config{})
		handle := func(w http.ResponseWriter, req *http.Request) {
			begin(w, req)
			panic(http.ErrAbortHandler)
		}
		x, y := r.task(handle), r.task(handle)
		r.pool(x.Endpoint, y.Endpoint)
		if a, sent := r.get("/"), x.requests.Load()+y.requests.Load(); sent != 1 || a.err == nil && a.status != 502 {
			t.Errorf("%s: sent %d times, and answered with %+v", name, sent, a)
		}
	}
}

func TestRecall(t *testing.T) {
	onPipes(t, func(r *rig) {
		frozen, good := r.task(hangs), r.task(echoes)
		r.pool(frozen.Endpoint)
		get, post := r.begin("GET", ""), r.begin("POST", "x")
		for _, keeps := range [][]route.Endpoint{{frozen.as(route.Draining), good.Endpoint}, {frozen.as(route.Failing)}} {
			r.pool(keeps...)
			if time.Sleep(time.Minute); len(get) > 0 {
				r.Fatalf("with %v, the request ended with %+v", keeps, <-get)
			}
		}
		r.pool(frozen.as(route.Failing), good.Endpoint)
		r.expect(<-get, 200, "GET ")

		r.pool(frozen.as(route.Lost), good.Endpoint)
		time.Sleep(cutAfter - time.Millisecond)
		r.pool(frozen.as(route.Failing), good.Endpoint)
		if time.Sleep(time.Minute); len(post) > 0 {
			r.Fatalf("a short interruption ended the POST with %+v", <-post)
		}
		r.pool(frozen.as(route.Lost), good.Endpoint)
		r.expect(<-post, 502, "")
		if n := good.requests.Load(); n != 1 {
			r.Errorf("the other task got %d requests, want only the GET", n)
		}
	})
}

func TestOneBrokenTaskCostsNoRequest(t *testing.T) {
	for _, fault := range []http.HandlerFunc{breaks, fails(500)} {
		onPipes(t, func(r *rig) {
			r.pool(r.task(fault).Endpoint, r.task(says("ok")).Endpoint)
			for range 5 * maxDebt {
				r.expect(r.get("/"), 200, "ok")
			}
		})
	}
}

func TestBudgetSparesTasksThatShedLoad(t *testing.T) {
	for _, answered := range []int32{0, 200} {
		onPipes(t, func(r *rig) {
			sheds := func(w http.ResponseWriter, req *http.Request) {
				if req.URL.Path == "/shed" {
					w.WriteHeader(http.StatusServiceUnavailable)
				}
			}
			x, y := r.task(sheds), r.task(sheds)
			r.pool(x.Endpoint, y.Endpoint)
			const shed = 200
			for i := range int32(shed) {
				r.expect(r.get("/shed"), 503, "")
				if i < answered {
					r.expect(r.get("/"), 200, "")
				}
			}
			extra, most := x.requests.Load()+y.requests.Load()-shed-answered, 10+answered/10
			if extra > most || extra < most-1 {
				r.Errorf("with %d answered requests, %d were repeated, want %d", answered, extra, most)
			}
		})
	}
}

func TestFailingPageLeavesTheBudgetForCrashes(t *testing.T) {
	onPipes(t, func(r *rig) {
		x, y := r.task(fails(500)), r.task(fails(500))
		r.pool(x.Endpoint, y.Endpoint)
		for range maxDebt {
			r.get("/bug")
		}
		r.pool(r.task(breaks).Endpoint, r.task(says("ok")).Endpoint)
		for range 2 {
			r.expect(r.get("/"), 200, "ok")
		}
	})
}

func TestRequestThatKillsTasks(t *testing.T) {
	onPipes(t, func(r *rig) {
		var kills, left atomic.Int32
		handle := func(http.ResponseWriter, *http.Request) {
			if left.Add(-1) >= 0 {
				kills.Add(1)
				panic(http.ErrAbortHandler)
			}
		}
		r.pool(r.task(handle).Endpoint, r.task(handle).Endpoint)
		step := func(what, path string, mayKill, wantKills int32, status int) {
			r.Helper()
			kills.Store(0)
			left.Store(mayKill)
			if a := r.get(path); a.status != status || kills.Load() != wantKills {
				r.Fatalf("%s: status %d after %d kills, want %d after %d", what, a.status, kills.Load(), status, wantKills)
			}
		}
		step("at first", "/?q=1", 9, 2, 502)
		step("once it is known", "/?q=1", 9, 1, 502)
		step("another request", "/?q=2", 1, 1, 200)
		time.Sleep(killerMemory)
		step("much later", "/?q=1", 9, 2, 502)
		step("it succeeds", "/?q=1", 0, 0, 200)
		step("and is repeated again", "/?q=1", 1, 1, 200)
	})
}

func TestCrashOfTheOnlyTask(t *testing.T) {
	onPipes(t, func(r *rig) {
		dying := r.task(breaks)
		r.pool(dying.Endpoint)
		get := r.begin("GET", "")
		dying.server.Close() // its listener outlasts the connection for a moment
		time.Sleep(time.Second)
		r.pool(r.task(says("successor")).Endpoint)
		r.expect(<-get, 200, "successor")
	})
}

func TestOnlyTaskClosesOneConnection(t *testing.T) {
	onPipes(t, func(r *rig) {
		var broke atomic.Bool
		r.pool(r.task(func(http.ResponseWriter, *http.Request) {
			if !broke.Swap(true) {
				panic(http.ErrAbortHandler)
			}
		}).Endpoint)
		r.expect(r.get("/"), 200, "")
	})
}
