// SPDX-License-Identifier: BSD-2-Clause

package imageuse

import (
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestWhatMayGo(t *testing.T) {
	needs := map[string]Need{"unneeded": Unneeded, "pullable": Pullable, "listed": Listed, "required": Required}
	for history, want := range map[string]struct{ pulled, built bool }{
		"":                                 {},
		"claim wait":                       {},
		"claim unneeded":                   {},
		"claim wait unneeded":              {pulled: true},
		"claim wait required":              {},
		"claim required listed":            {},
		"claim required pullable":          {pulled: true},
		"claim required listed unneeded":   {true, true},
		"claim required unneeded wait":     {pulled: true},
		"claim required unneeded day":      {true, true},
		"required restart unneeded day":    {true, true},
		"required stale unneeded":          {},
		"required join unneeded day":       {pulled: true},
		"required no-preset unneeded day":  {pulled: true},
		"required claim wait unneeded day": {pulled: true},
		"required claim overtaken wait":    {},
	} {
		path, now := filepath.Join(t.TempDir(), "use.json"), time.Now()
		l, r := Open(path, slog.Default()), Review{Cluster: "a", Retires: true}
		for step := range strings.FieldsSeq(history) {
			now = now.Add(time.Second)
			switch step {
			case "claim":
				l.Claim("image", now)
			case "wait":
				now = now.Add(Grace)
			case "day":
				now = now.Add(returnTime)
			case "stale":
				r.Stale = true
			case "join":
				r.Cluster = "b"
			case "no-preset":
				r.Retires = false
			case "restart":
				if err := l.Save(); err != nil {
					t.Fatal(err)
				}
				l = Open(path, slog.Default())
			case "overtaken": // an answer to a question from before the claim
				r.Images = map[string]Need{"image": Unneeded}
				l.Record(r)
			default:
				r.Asked, r.Images = now, map[string]Need{"image": needs[step]}
				l.Record(r)
			}
		}
		e := l.Get("image")
		if pulled, built := e.Collectable(true, r, now), e.Collectable(false, r, now); pulled != want.pulled || built != want.built {
			t.Errorf("after %q: a pulled image may go: %v, a built one: %v", history, pulled, built)
		}
	}
}

func TestNodeLearnsOnlyOfItsImages(t *testing.T) {
	own := []string{"abc1", "docker.io/library/web:1", "shop", "shop:2@sha256:abc123"}
	all := Require(append([]string{"abd", "web:2", "shop@sha256:fff"}, own...))
	if got := slices.Sorted(maps.Keys(all.Only([]string{"web:1", "shop:latest", "sha256:abc123"}).Refs)); !slices.Equal(got, own) {
		t.Errorf("got %q", got)
	}
}
