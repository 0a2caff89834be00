// SPDX-License-Identifier: BSD-2-Clause

package jsonlog

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	dockerevents "github.com/docker/docker/api/types/events"

	"satld/executor"
	"satld/internal/model/events"
	"satld/jail"
)

// node has at most one container, whose run has ended.
type node struct {
	dir    string
	events events.Log

	mu    sync.Mutex
	list  []executor.Snapshot
	lines []jail.LogLine
	err   error // of the next Logs
}

func newNode(t *testing.T, options map[string]string) *node {
	n := &node{dir: t.TempDir()}
	n.list = []executor.Snapshot{{
		ID: "c", Name: "web", LogPath: filepath.Join(n.dir, "c", "c-json.log"),
		Config: &container.Config{}, HostConfig: &container.HostConfig{LogConfig: container.LogConfig{Config: options}},
	}}
	return n
}

func (n *node) List() []executor.Snapshot {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.list
}

func (n *node) Get(id string) (executor.Snapshot, error) {
	if list := n.List(); len(list) > 0 && list[0].ID == id {
		return list[0], nil
	}
	return executor.Snapshot{}, errdefs.ErrNotFound
}

func (n *node) Logs(_ context.Context, _ string, _ jail.LogQuery, each func(jail.LogLine) error) (err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	err, n.err = n.err, nil
	for _, l := range n.lines {
		if err == nil {
			err = each(l)
		}
	}
	return err
}

// ran replaces the container's log with lines that are a second apart, and reports a start.
func (n *node) ran(lines ...string) {
	n.mu.Lock()
	n.lines = nil
	for i, l := range lines {
		n.lines = append(n.lines, jail.LogLine{Time: time.Unix(int64(i+1), 0), Stream: "stdout", Line: []byte(l)})
	}
	n.mu.Unlock()
	n.events.Publish(events.Container(dockerevents.ActionStart, "c", nil))
	synctest.Wait()
}

// start runs a Copier until stop is called.
func (n *node) start(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		if err := (&Copier{Dir: n.dir, Containers: n, Events: &n.events, Logger: slog.New(slog.DiscardHandler)}).Run(ctx); err != nil {
			t.Error(err)
		}
	}()
	synctest.Wait()
	return func() { cancel(); synctest.Wait() }
}

func (n *node) read(t *testing.T, suffix string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(n.dir, "c", "c-json.log"+suffix))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestEachLineIsCopiedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, map[string]string{"tag": "{{.Name}}"})
		stop := n.start(t)
		n.ran("one\n", "unfin")
		n.ran("one\n", "unfinished\n")
		stop()
		if err := os.WriteFile(n.list[0].LogPath, []byte(n.read(t, "")+`{"log":"cut`), 0o600); err != nil {
			t.Fatal(err)
		}
		n.ran("one\n", "unfinished\n", "\"no\" daemon\n")
		defer n.start(t)()
		want := `{"log":"one\n","stream":"stdout","attrs":{"tag":"web"},"time":"1970-01-01T00:00:01Z"}
{"log":"unfin","stream":"stdout","attrs":{"tag":"web"},"time":"1970-01-01T00:00:02Z"}
{"log":"ished\n","stream":"stdout","attrs":{"tag":"web"},"time":"1970-01-01T00:00:02.000000001Z"}
{"log":"\"no\" daemon\n","stream":"stdout","attrs":{"tag":"web"},"time":"1970-01-01T00:00:03Z"}
`
		if got := n.read(t, ""); got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
	})
}

func TestRotation(t *testing.T) {
	for files, want := range map[string][]string{"1": {"e"}, "3": {"e", "d", "c"}} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(t, map[string]string{"max-size": "10", "max-file": files})
			defer n.start(t)()
			for i := range 5 {
				n.ran(strings.Split("abcde"[:i+1], "")...)
				time.Sleep(rotationInterval)
			}
			names, err := filepath.Glob(filepath.Join(n.dir, "c", "*"))
			var got []string
			for _, name := range names {
				_, suffix, _ := strings.Cut(name, "-json.log")
				got = append(got, strings.Split(n.read(t, suffix), `"`)[3])
			}
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("max-file %s: %q, %v", files, got, err)
			}
		})
	}
}

func TestBurstStaysInOneFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, map[string]string{"max-size": "10", "max-file": "1"})
		lines := slices.Repeat([]string{"line"}, 300)
		holds := func(when string, want int) {
			t.Helper()
			if got := strings.Count(n.read(t, ""), "\n"); got != want {
				t.Errorf("%s: %d lines, want %d", when, got, want)
			}
		}
		n.ran(lines[:100]...)
		defer n.start(t)()
		holds("after a time without the daemon", 100)
		time.Sleep(rotationInterval)
		n.ran(lines...)
		holds("after a burst", 200)
		n.ran(append(lines, strings.Repeat("x", maxExcess), "last")...)
		holds("beyond the bound", 1)
	})
}

func TestFailedCopyIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, nil)
		n.ran("one\n")
		n.err = errors.New("the shim does not answer")
		defer n.start(t)()
		time.Sleep(retryDelay)
		synctest.Wait()
		if got := n.read(t, ""); !strings.Contains(got, "one") {
			t.Errorf("got %q", got)
		}
	})
}

func TestFilesEndWithTheirContainers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, nil)
		if err := os.Mkdir(filepath.Join(n.dir, "removed-earlier"), 0o700); err != nil {
			t.Fatal(err)
		}
		defer n.start(t)()
		n.ran("one\n")
		n.events.Publish(events.Container(dockerevents.ActionDestroy, "c", nil))
		synctest.Wait()
		if left, err := os.ReadDir(n.dir); err != nil || len(left) > 0 {
			t.Errorf("left %v, %v", left, err)
		}
	})
}
