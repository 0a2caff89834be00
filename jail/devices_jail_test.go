// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost || fakefreebsd

package jail

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/jail/internal/oci"
)

func (n *node) withDevices(paths ...string) Spec {
	s := n.spec("sleep 1000")
	for _, path := range paths {
		s.Devices = append(s.Devices, Device{Host: path, Inside: path, Access: "rwm"})
	}
	return s
}

func (n *node) rules(set string) string { return n.tool("devfs", "rule", "-s", set, "show") }

// rulesetOf returns the number of the ruleset that names a jail, or "".
func (n *node) rulesetOf(id string) string {
	for set := range strings.FieldsSeq(n.tool("devfs", "rule", "showsets")) {
		if slices.Contains(strings.Fields(n.rules(set)), "satld/"+id) {
			return set
		}
	}
	return ""
}

func TestJailRulesetEndsWithItsJail(t *testing.T) {
	n := newNode(t)
	first, second := n.withDevices("/dev/full"), n.withDevices("/dev/full")
	n.start(first)
	n.start(second)
	set := n.rulesetOf(first.ID)
	if set == "" || set == n.rulesetOf(second.ID) {
		t.Fatalf("want a ruleset for each jail, got %q and %q", set, n.rulesetOf(second.ID))
	}
	bundle, err := os.ReadFile(n.dir.File(first.ID, oci.ConfigFile))
	if err != nil || !strings.Contains(string(bundle), `"ruleset=`+set+`"`) {
		t.Errorf("the bundle lacks ruleset %s: %v, %s", set, err, bundle)
	}
	unnumbered := func(set string) string { return regexp.MustCompile(`(?m)^\d+`).ReplaceAllString(n.rules(set), "") }
	if !strings.HasPrefix(unnumbered(set), unnumbered("4")) {
		t.Errorf("the rules do not begin with those of ruleset 4:\n%s", n.rules(set))
	}

	n.restart()
	for _, id := range []string{first.ID, second.ID} {
		set := n.rulesetOf(id)
		if set == "" {
			t.Fatalf("running jail %s has lost its ruleset", id)
		}
		n.remove(id)
		n.gone(id)
		if left := n.rules(set); left != "" {
			t.Errorf("rules are left:\n%s", left)
		}
	}
}

// prepareOnly leaves what a daemon leaves if it crashes just before it creates a jail with a device.
func (n *node) prepareOnly() (id, set string) {
	n.t.Helper()
	s := n.withDevices("/dev/full")
	if err := n.host.Prepare(n.t.Context(), s, new(specs.Spec)); err != nil {
		n.t.Fatal(err)
	}
	return s.ID, n.rulesetOf(s.ID)
}

func TestJailRulesetsAfterCrash(t *testing.T) {
	n := newNode(t)
	// After a reboot, the administrator may have the number that a jail had.
	rebooted, foreign := n.prepareOnly()
	n.tool("devfs", "rule", "-s", foreign, "delset")
	n.tool("devfs", "rule", "-s", foreign, "add", "100", "path", "mine", "hide")
	defer n.tool("devfs", "rule", "-s", foreign, "delset")

	recorded, first := n.prepareOnly()
	unrecorded, second := n.prepareOnly()
	if err := os.Remove(n.recordFile(unrecorded)); err != nil {
		t.Fatal(err)
	}
	n.restart()
	n.gone(rebooted)
	n.gone(recorded)
	eventually(t, "the rulesets are removed", func() bool { return n.rules(first)+n.rules(second) == "" })
	if got := strings.TrimSpace(n.rules(foreign)); got != "100 path mine hide" {
		t.Errorf("the administrator's ruleset is now %q", got)
	}
}

func TestJailTunnelHasOneOwner(t *testing.T) {
	n := newNode(t)
	owner, rival := n.withDevices("/dev/tun732"), n.withDevices("/dev/tun732")
	n.start(owner)
	if _, err := n.Create(t.Context(), rival); err == nil || !strings.Contains(err.Error(), "other jails must not use") {
		t.Errorf("a second jail with the tunnel: %v", err)
	}
	n.gone(rival.ID)
	n.remove(owner.ID)
	n.start(n.withDevices("/dev/tun732"))
}
