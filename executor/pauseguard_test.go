// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
)

// guardingRuntime adds the calls of ResumeIfAbandoned to the journal.
type guardingRuntime struct{ *fakeRuntime }

func (g guardingRuntime) ResumeIfAbandoned(context.Context, string) (func(), error) {
	g.j.add("guard")
	return func() { g.j.add("unguard") }, nil
}

func TestOnlyOwnPausesAreGuarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		running(t, b, nil, nil)
		synctest.Wait()
		api, id := b.node.containerAPI, taskContainerID("task1")
		api.runtime = guardingRuntime{b.rt}
		c, _ := api.registry.byID(id)
		resume, err := api.freeze(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		resume()
		if err := api.Pause(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		want := []string{"guard", "pause", "resume", "unguard", "pause"}
		if got := slices.DeleteFunc(b.j.all(), func(call string) bool { return !slices.Contains(want, call) }); !slices.Equal(got, want) {
			t.Errorf("calls %q, want %q", got, want)
		}
	})
}
