// SPDX-License-Identifier: BSD-2-Clause

package apps

import (
	"context"
	"log/slog"
	"maps"
	"testing"
	"time"

	"satld/internal/model/condition"
	"satld/internal/model/dockerlabel"
)

func TestEffectsOnTasks(t *testing.T) {
	begun := time.Unix(1000, 0)
	var got map[string]condition.App
	all := []Container{
		{ID: "batch", Slot: "batch/1", Running: true, Started: begun, Labels: map[string]string{dockerlabel.Stack: "shop", LabelFile: "/state"}},
		{ID: "web", Slot: "web/1", Running: true, Started: begun, Labels: map[string]string{dockerlabel.Stack: "shop"}, FollowsApp: true},
		{ID: "admin", Slot: "admin/1", Running: true, Started: begun, Labels: map[string]string{dockerlabel.Stack: "shop"}},
	}
	cache := newCache(Options{
		List: func(context.Context) []Container { return all }, OnPass: func(apps map[string]condition.App) { got = apps },
		Logger: slog.New(slog.DiscardHandler),
	})
	avoided, reported := condition.App{Unhealthy: "status file: bad"}, condition.App{FileProblem: "bad"}
	for _, step := range []struct {
		name, id, problem string
		age               time.Duration
		want              map[string]condition.App
	}{
		{"it has yet to write", "batch", "bad", 0, map[string]condition.App{"web": avoided}},
		{"healthy", "batch", "", 5 * time.Second, nil},
		{"no longer healthy", "batch", "bad", 10 * time.Second, map[string]condition.App{"web": avoided, "batch": reported}},
		{"a successor starts", "next", "bad", 15 * time.Second, map[string]condition.App{"web": avoided}},
		{"and never writes", "next", "bad", firstWrite, map[string]condition.App{"web": avoided, "next": reported}},
	} {
		all[0].ID, all[0].FileProblem = step.id, step.problem
		cache.refresh(t.Context(), begun.Add(step.age))
		if !maps.Equal(got, step.want) {
			t.Errorf("%s: got %v, want %v", step.name, got, step.want)
		}
	}
}
