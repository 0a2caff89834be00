// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jail

import (
	"slices"
	"strings"
	"testing"
)

func TestHostJailSeesOnlyItsDevices(t *testing.T) {
	n := newNode(t)
	// bpf0 is a link to bpf.
	granted, plain := n.withDevices("/dev/bpf0", "/dev/tun731"), n.withDevices()
	granted.ReadOnly = true
	n.start(granted)
	n.start(plain)
	n.inside(granted.ID, "sh", "-c", ": </dev/bpf0 && : </dev/tun731")

	list := func(id string) []string { return strings.Fields(n.inside(id, "sh", "-c", "cd /dev && echo *")) }
	standard := list(plain.ID)
	more := slices.DeleteFunc(list(granted.ID), func(name string) bool {
		return slices.Contains(standard, name) || name == "pts" // which comes and goes with the host's terminals
	})
	if want := []string{"bpf", "bpf0", "tun731"}; !slices.Equal(more, want) {
		t.Errorf("besides %v, the jail has %v, want %v", standard, more, want)
	}
	if inside := n.inside(granted.ID, "ifconfig", "-l"); !strings.Contains(inside, "tun731") {
		t.Errorf("the tunnel is not among the jail's interfaces: %s", inside)
	}
	n.remove(granted.ID)
	n.gone(granted.ID)
	eventually(t, "the tunnel is destroyed", func() bool { return !strings.Contains(n.tool("ls", "/dev"), "tun731") })
}
