// SPDX-License-Identifier: BSD-2-Clause

//go:build fakefreebsd

package jail

import (
	"maps"
	"strings"
	"testing"

	"satld/test/fakefreebsd"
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
}

// hostDevices returns the fake's stand-ins for devices of the host that a jail sees.
func (n *node) hostDevices(id string) string {
	n.t.Helper()
	const script = "cd /dev && for d in bpf mem pf vtbd0; do if [ -e $d ]; then echo $d; fi; done"
	return strings.TrimSpace(n.execOutput(id, ExecSpec{Args: []string{"sh", "-c", script}}))
}

func TestJailWithChangedStandardRuleset(t *testing.T) {
	type rulesets = map[int]map[int]string
	for name, c := range map[string]struct {
		change  func(sets rulesets)
		sees    string
		finding string
		shares  bool // the jail has no ruleset of its own
	}{
		"unchanged":   {change: func(rulesets) {}, finding: "ok", shares: true},
		"stricter":    {change: func(sets rulesets) { sets[4][600] = "path zfs hide" }, finding: "ok", shares: true},
		"not loaded":  {change: func(sets rulesets) { clear(sets) }, finding: "warning: devfs ruleset 4 is empty"},
		"redefined":   {change: func(sets rulesets) { sets[4] = map[int]string{100: "path da* mode 660"} }, finding: "warning: devfs ruleset 4 does not hide"},
		"1 redefined": {change: func(sets rulesets) { sets[1][100] = "path da* mode 660" }, finding: "warning: devfs ruleset 4 does not hide"},
		"shows all":   {change: func(sets rulesets) { sets[4][600] = "path * unhide" }, finding: "warning: devfs ruleset 4 does not hide"},
		"hides all":   {change: func(sets rulesets) { sets[4] = map[int]string{100: "hide"} }, finding: "warning: devfs ruleset 4 hides /dev/fd"},
		"extended":    {change: func(sets rulesets) { sets[4][600] = "path bpf* unhide" }, sees: "bpf", finding: "note: devfs ruleset 4 shows more"},
		"shows the host's": {
			change: func(sets rulesets) {
				maps.Copy(sets[4], map[int]string{600: "path vtbd* unhide", 700: "path *pf unhide", 800: "type mem unhide"})
			},
			sees: "bpf", finding: "note: devfs ruleset 4 shows more",
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.fake().Change(func(w *world.World) { c.change(w.Rulesets) })
			plain, granted := n.withDevices(), n.withDevices("/dev/full")
			for _, s := range []Spec{plain, granted} {
				n.start(s)
				if got := n.hostDevices(s.ID); got != c.sees {
					t.Errorf("a jail with devices %v sees %q, want %q", s.Devices, got, c.sees)
				}
			}
			if set := n.rulesetOf(plain.ID); (set == "") != c.shares {
				t.Errorf("the jail's own ruleset is %q", set)
			}
			if f := CheckDevices(t.Context())[0]; !strings.HasPrefix(f.Severity.String()+": "+f.Text, c.finding) {
				t.Errorf("got %+v, want %q", f, c.finding)
			}
			n.remove(plain.ID)
			eventually(t, "the ruleset is removed", func() bool { return n.rulesetOf(plain.ID) == "" })
		})
	}
}

// In a jail, satld cannot read the rules, and looks at their result.
func TestJailInJailNeedsStandardRuleset(t *testing.T) {
	n := fakeNode(t, func(f *fakefreebsd.Fake) { f.Sysctl("security.jail.jailed", "1") })
	n.fake().Fail("devfs rule", 100)
	n.start(n.withDevices())
	n.fake().Change(func(w *world.World) { clear(w.Rulesets) })
	for _, readOnly := range []bool{false, true} {
		s := n.withDevices()
		s.ReadOnly = readOnly
		if _, err := n.Create(t.Context(), s); err == nil || !strings.Contains(err.Error(), "devfs ruleset 4 does not hide") {
			t.Errorf("read-only %v: %v", readOnly, err)
		}
		n.gone(s.ID)
	}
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
