// SPDX-License-Identifier: BSD-2-Clause

package apps

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/api/satl"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/dockerlabel"
)

// ask requests a verdict from a handler.
func ask(t *testing.T, h http.Handler, method, path string) (code int, v satl.App, body string) {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(method, path, nil))
	body = w.Body.String()
	if w.Code == http.StatusOK || w.Code == http.StatusServiceUnavailable {
		if method == http.MethodGet {
			if err := json.Unmarshal(w.Body.Bytes(), &v); err != nil {
				t.Fatalf("%v in %q", err, body)
			}
		}
		if got := w.Header().Get("Content-Type"); got != "application/json" {
			t.Errorf("content type %s", got)
		}
	}
	return w.Code, v, body
}

// TestCache checks that nothing is healthy before the first pass, that requests
// cause no passes, and that verdicts expire.
func TestCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var passes atomic.Int64
		var block atomic.Pointer[chan struct{}]
		status := healthcheck.Starting
		var log strings.Builder
		c := newCache(Options{
			List: func(context.Context) []Container {
				passes.Add(1)
				if b := block.Load(); b != nil {
					<-*b
				}
				return []Container{
					{Labels: compose("shop"), Running: true, Probed: true, Health: status},
					{Labels: map[string]string{dockerlabel.ComposeProject: "quiet"}, Running: true},
				}
			},
			Declared: func() map[string]Declared { return map[string]Declared{"away": OptedIn, "calm": OptedOut} },
			Logger:   slog.New(slog.NewTextHandler(&log, nil)),
		})
		h := c.Handler()
		get := func(name string) string {
			code, v, _ := ask(t, h, "GET", "/satl/v1/apps/"+name+"/health")
			if v.Name != name || v.Healthy != (code == 200) {
				t.Errorf("%s: %d %+v", name, code, v)
			}
			return fmt.Sprintf("%d %s", code, v.Rule)
		}
		expect := func(name, want string) {
			t.Helper()
			if got := get(name); got != want {
				t.Errorf("%s: %s, want %s", name, got, want)
			}
		}
		for _, name := range []string{"shop", "quiet", "absent"} {
			expect(name, "503 "+ruleNotYet)
		}
		if all := c.All(); len(all) != 0 || all == nil {
			t.Errorf("before the first pass: %+v", all)
		}

		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- c.Run(ctx) }()
		synctest.Wait()
		expect("shop", "503 "+ruleStarting)
		expect("quiet", "200 "+ruleUngated)
		expect("away", "503 "+ruleNone)
		expect("calm", "200 "+ruleUngated)
		expect("absent", "503 "+ruleNone)

		status = healthcheck.Healthy
		time.Sleep(period - 1)
		for range 100 {
			expect("shop", "503 "+ruleStarting)
		}
		time.Sleep(2 * time.Nanosecond)
		synctest.Wait()
		expect("shop", "200 "+ruleHealthy)
		if n := passes.Load(); n != 2 {
			t.Errorf("%d passes in 5 s", n)
		}
		if v := c.Get("shop"); time.Since(v.Checked) > time.Second || !v.Gated {
			t.Errorf("verdict: got %+v", v)
		}
		var listed []string
		for _, v := range c.All() {
			listed = append(listed, fmt.Sprintf("%s %v %v", v.Name, v.Healthy, v.Gated))
		}
		if want := []string{"away false true", "calm true false", "quiet true false", "shop true true"}; !reflect.DeepEqual(listed, want) {
			t.Errorf("all: %v", listed)
		}
		time.Sleep(time.Minute)
		if got := strings.Count(log.String(), "app=shop"); got != 2 || strings.Contains(log.String(), "app=quiet") {
			t.Errorf("log:\n%s", log.String())
		}

		// Verdicts expire while a pass hangs.
		b := make(chan struct{})
		block.Store(&b)
		time.Sleep(period + maxAge + time.Second)
		if got := get("shop"); !strings.HasPrefix(got, "503 not checked for 2") {
			t.Errorf("stale: %s", got)
		}
		if all := c.All(); len(all) != 4 || all[3].Healthy {
			t.Errorf("stale: %+v", all)
		}
		block.Store(nil)
		close(b)
		synctest.Wait()
		time.Sleep(period)
		synctest.Wait()
		expect("shop", "200 "+ruleHealthy)
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// newCache returns a cache, with fakes for the required parts that the test has left out.
func newCache(o Options) *Cache {
	if o.Declared == nil {
		o.Declared = func() map[string]Declared { return nil }
	}
	if o.OutOfService == nil {
		o.OutOfService = func() string { return "" }
	}
	if o.OnPass == nil {
		o.OnPass = func(map[string]condition.App) {}
	}
	return New(o)
}

// TestHandler checks the routes, and that the response matches satl.App.
func TestHandler(t *testing.T) {
	c := newCache(Options{Logger: slog.New(slog.DiscardHandler), List: func(context.Context) []Container {
		return []Container{{Labels: compose("my shop/1"), Running: true, Probed: true, Health: healthcheck.Healthy}}
	}})
	c.refresh(t.Context(), time.Now())
	h := c.Handler()
	code, v, body := ask(t, h, "GET", "/satl/v1/apps/my%20shop%2F1/health")
	if code != 200 || !v.Healthy || !v.Checked.Equal(c.Get("my shop/1").Checked) {
		t.Errorf("status %d: %s", code, body)
	}
	var onWire satl.App
	if err := json.Unmarshal([]byte(body), &onWire); err != nil {
		t.Fatal(err)
	}
	if again, err := json.Marshal(onWire); err != nil || string(again)+"\n" != body {
		t.Errorf("%s is not the wire's %s (%v)", body, again, err)
	}
	for path, want := range map[string]int{"/satl/v1/apps/x/health": 503, "/satl/v1/apps": 404, "/containers/json": 404, "/": 404} {
		if code, _, _ := ask(t, h, "GET", path); code != want {
			t.Errorf("GET %s: %d", path, code)
		}
	}
	if code, _, _ := ask(t, h, "HEAD", "/satl/v1/apps/x/health"); code != 503 {
		t.Errorf("HEAD: %d", code)
	}
	if code, _, _ := ask(t, h, "POST", "/satl/v1/apps/x/health"); code != 405 {
		t.Errorf("POST: %d", code)
	}
}

// TestServe checks that Serve stops with its context.
func TestServe(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- Serve(ctx, l, newCache(Options{}).Handler()) }()
	res, err := http.Get("http://" + l.Addr().String() + "/satl/v1/apps/shop/health")
	if err != nil {
		t.Fatal(err)
	}
	body, _ := io.ReadAll(res.Body)
	res.Body.Close()
	if res.StatusCode != 503 || !strings.Contains(string(body), ruleNotYet) || res.Header.Get("Cache-Control") != "no-store" {
		t.Errorf("status %d: %s", res.StatusCode, body)
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if _, err := net.Dial("tcp", l.Addr().String()); err == nil {
		t.Error("the listener is still open")
	}
	l, err = net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	if err := Serve(t.Context(), l, http.NotFoundHandler()); err == nil {
		t.Error("Serve succeeded on a closed listener")
	}
}

// TestFromNode checks the conversion of snapshots, including their status files.
func TestFromNode(t *testing.T) {
	root := t.TempDir()
	write := func(text string) {
		if err := os.WriteFile(filepath.Join(root, "health"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	config := &container.Config{Labels: compose("shop", LabelFile, "/health")}
	snapshots := []executor.Snapshot{
		{Config: config, State: executor.Running, Root: root},
		{Config: &container.Config{Labels: compose("shop")}, State: executor.Running, TaskID: "t", ServiceID: "web", Slot: 2, Stopping: true,
			Settings: &healthcheck.Settings{}, Health: &healthcheck.Health{Status: healthcheck.Unhealthy}},
		{Config: &container.Config{}, State: executor.Exited, Finished: now, Created: now.Add(-time.Hour), Settings: &healthcheck.Settings{}, Stopping: true},
		{State: executor.Paused},
		{State: executor.Running, Serving: true, Settings: &healthcheck.Settings{}, Health: &healthcheck.Health{Status: healthcheck.Starting}}, // adopted
		{State: executor.Running, Settings: &healthcheck.Settings{}, Health: &healthcheck.Health{Status: healthcheck.Starting}},
	}
	list := FromNode(func() []executor.Snapshot { return snapshots })
	const secret = "hunter2"
	for _, c := range []struct{ text, problem string }{
		{fmt.Sprintf("healthy\n%d\n", time.Now().Unix()), ""},
		{secret + "\n1\n", "line 1 is neither healthy nor unhealthy"},
		{"healthy\n1\n", "line 2 is older than 60 s"},
	} {
		write(c.text)
		got := list(t.Context())
		want := []Container{
			{Labels: config.Labels, Running: true, FileProblem: c.problem},
			{Labels: compose("shop"), Running: true, Slot: "web/2", Stopping: true, Probed: true, Health: healthcheck.Unhealthy},
			{Ended: now, Created: now.Add(-time.Hour), Probed: true},
			{Running: true},
			{Running: true, Probed: true, Health: healthcheck.Healthy},
			{Running: true, Probed: true, Health: healthcheck.Starting},
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%q:\n got %+v\nwant %+v", c.text, got, want)
		}
		cache := newCache(Options{List: list, Logger: slog.New(slog.DiscardHandler)})
		cache.refresh(t.Context(), time.Now())
		code, v, body := ask(t, cache.Handler(), "GET", "/satl/v1/apps/shop/health")
		if v.Healthy != (c.problem == "") || code == 200 != v.Healthy || !strings.Contains(v.Rule, c.problem) || strings.Contains(body, secret) {
			t.Errorf("status %d: %s", code, body)
		}
	}
}

// A node that is out of service says so at once, without waiting for the next pass.
func TestOutOfService(t *testing.T) {
	why := ""
	c := newCache(Options{
		List:         func(context.Context) []Container { return nil },
		Declared:     func() map[string]Declared { return map[string]Declared{"shop": OptedOut} },
		OutOfService: func() string { return why },
	})
	c.refresh(t.Context(), time.Now())
	for state, want := range map[string]int{"": http.StatusOK, "the node is drained": http.StatusServiceUnavailable} {
		why = state
		for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodOptions} {
			if code, _, body := ask(t, c.Handler(), method, "/satl/v1/apps/shop/health"); code != want || !strings.Contains(body, why) {
				t.Errorf("%s, %q: got %d %s", method, why, code, body)
			}
		}
		if all := c.All(); all[0].Healthy != (why == "") {
			t.Errorf("%q: the list has %+v", why, all)
		}
	}
}
