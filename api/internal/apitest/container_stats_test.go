// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	engine "satld/api"
	"satld/executor"
)

// statsFrames requests statistics of a container that has used one more nanosecond of CPU time at
// each reading, and returns the frames. ends is how often it can be read before it is removed.
func statsFrames(t *testing.T, query string, ends int, running bool) (frames []container.StatsResponse, took time.Duration) {
	t.Helper()
	containers := &fakeContainers{}
	f := newFixture(t, func(c *engine.Config) { c.Containers = containers })
	synctest.Test(t, func(t *testing.T) {
		reads := 0
		*containers = fakeContainers{
			get: func(string) (executor.Snapshot, error) {
				if reads++; reads > ends {
					return executor.Snapshot{}, noContainer("web")
				}
				return executor.Snapshot{ID: "c1", Name: "web"}, nil
			},
			stats: func(context.Context, string) (s container.StatsResponse, err error) {
				if !running {
					return s, errdefs.ErrConflict.WithMessage("container c1 is not running")
				}
				s.Read, s.CPUStats.CPUUsage.TotalUsage = time.Now(), uint64(reads)
				return s, nil
			},
		}
		begun := time.Now()
		w := f.record(t, "GET", "/containers/web/stats?"+query)
		if w.Code != 200 {
			t.Fatal(w.Body)
		}
		took = time.Since(begun)
		for dec := json.NewDecoder(strings.NewReader(w.Body.String())); dec.More(); {
			var s container.StatsResponse
			if err := dec.Decode(&s); err != nil {
				t.Fatal(err)
			}
			frames = append(frames, s)
		}
	})
	return frames, took
}

func TestStats(t *testing.T) {
	for _, c := range []struct {
		query   string
		running bool
		frames  int
		took    time.Duration
		pre     uint64 // earlier CPU time in the last frame
	}{
		{"", true, 4, 4 * time.Second, 3}, // until the container is removed
		{"stream=0", true, 1, time.Second, 1}, {"stream=false&one-shot=1", true, 1, 0, 0},
		{"", false, 4, 4 * time.Second, 0}, {"stream=0", false, 1, 0, 0},
	} {
		frames, took := statsFrames(t, c.query, 4, c.running)
		if len(frames) != c.frames || took != c.took {
			t.Errorf("%q: %d frames in %v, want %d in %v", c.query, len(frames), took, c.frames, c.took)
			continue
		}
		last := frames[len(frames)-1]
		if last.ID != "c1" || last.Name != "/web" || last.PreCPUStats.CPUUsage.TotalUsage != c.pre || last.Read.IsZero() == c.running || last.PreRead.IsZero() != (c.pre == 0) {
			t.Errorf("%q: the last frame is %+v", c.query, last)
		}
	}
	f := newFixture(t)
	for path, want := range map[string]int{"/containers/web/stats": 404, "/containers/web/stats?one-shot=1": 400} {
		if code, _, body := f.do(t, "GET", path, ""); code != want {
			t.Errorf("%s: status %d: %s, want %d", path, code, body, want)
		}
	}
}

func TestUpdateLimits(t *testing.T) {
	f := newFixture(t)
	withContainers(f)
	var got container.Resources
	f.containers.update = func(_ context.Context, _ string, r container.Resources) error { got = r; return nil }
	code, _, body := f.do(t, "POST", "/containers/web/update", `{"Memory":20000000,"PidsLimit":-1,"MemorySwappiness":-1,"OomKillDisable":false}`)
	if code != 200 || body != `{"Warnings":null}`+"\n" || got.Memory != 20e6 || *got.PidsLimit != 0 {
		t.Errorf("status %d: %s, passed on: %+v", code, body, got)
	}
	for body, want := range map[string]int{`{"Memory":1}`: 400, `{"Devices":[{"PathOnHost":"/dev/x"}]}`: 501, `{"Ulimits":[{"Name":"core"}]}`: 501, `{"CpusetCpus":"x"}`: 400} {
		if code, _, out := f.do(t, "POST", "/containers/web/update", body); code != want {
			t.Errorf("%s: status %d: %s, want %d", body, code, out, want)
		}
	}
	if code, _, out := f.do(t, "POST", "/containers/absent/update", `{"Memory":1}`); code != 404 {
		t.Errorf("an absent container: status %d: %s", code, out)
	}
}
