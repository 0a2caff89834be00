// SPDX-License-Identifier: BSD-2-Clause

//go:build fakefreebsd

package jail

import (
	"strings"
	"testing"

	"satld/test/fakefreebsd/world"
)

func TestJailNeedsItsWholeRuleset(t *testing.T) {
	n := newNode(t)
	refused := func(want string) {
		t.Helper()
		s := n.withDevices("/dev/full")
		if _, err := n.Create(t.Context(), s); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		n.gone(s.ID)
		if set := n.rulesetOf(s.ID); set != "" {
			t.Errorf("ruleset %s is left", set)
		}
	}
	for _, call := range []string{"path satld/", "path full"} {
		n.fake().Fail(call, 1)
		refused(call)
	}
	n.fake().Change(func(w *world.World) { clear(w.Rulesets) })
	refused("devfs_load_rulesets")
}

func TestJailRulesetDoesNotWaitForDyingJail(t *testing.T) {
	n := newNode(t)
	n.fake().Dying(-1)
	s := n.withDevices("/dev/full")
	n.start(s)
	n.remove(s.ID)
	eventually(t, "the ruleset is removed", func() bool { return n.rulesetOf(s.ID) == "" })
	n.fake().Bury()
	n.gone(s.ID)
}
