// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost || fakefreebsd

package jail

import (
	"syscall"
	"testing"
	"time"

	"satld/test/fakefreebsd/toolkernel"
)

// The CPU time of a jail is that of its processes, although short ones inflate the kernel's estimate of
// its load.
func TestJailCPUTime(t *testing.T) {
	needAccounting(t)
	n := newNode(t)
	s := n.spec(`trap 'i=0; while [ $i -lt 50000 ]; do i=$((i+1)); done; echo worked' USR1; sleep 1000 & echo up; while :; do wait; done`)
	n.start(s)
	n.says(s.ID, "up")
	read := func() (used, ofProcesses time.Duration) {
		for { // until the jail was idle during the reading
			before := n.tool("ps", "-S", "-J", s.ID, "-o", "time=")
			u, err := n.Usage(t.Context(), s.ID)
			if err != nil {
				t.Fatal(err)
			}
			if n.tool("ps", "-S", "-J", s.ID, "-o", "time=") != before {
				continue
			}
			if ofProcesses, err = toolkernel.SumTimes(before); err != nil {
				t.Fatal(err)
			}
			return time.Duration(u.CPUStats.CPUUsage.TotalUsage), ofProcesses
		}
	}
	for range 3 {
		if code, _, _, err := n.probe(s.ID, patience, "true"); code != 0 || err != nil {
			t.Fatal(code, err)
		}
	}
	const rounding = 20 * time.Millisecond // by ps(1), for two processes
	first, idle := read()
	if used, now := read(); (used - first - (now - idle)).Abs() > rounding {
		t.Errorf("the idle jail has used %v, its processes %v", used-first, now-idle)
	}
	if err := n.Kill(t.Context(), s.ID, int(syscall.SIGUSR1)); err != nil {
		t.Fatal(err)
	}
	n.says(s.ID, "worked")
	// After a long time, the probes are added.
	if used, now := read(); now == idle || used-first < now-idle-rounding || used-first > now-idle+2*time.Second {
		t.Errorf("the busy jail has used %v, its processes %v", used-first, now-idle)
	}
}

func TestJailInHostNetworkHasNoCounters(t *testing.T) {
	needAccounting(t)
	n := newNode(t)
	s := n.spec(noReaper)
	s.HostNetwork = true
	n.start(s)
	if u, err := n.Usage(t.Context(), s.ID); err != nil || len(u.Networks) > 0 {
		t.Errorf("got %+v, %v", u.Networks, err)
	}
}
