// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package hostfacts

import (
	"fmt"
	"os/exec"
	"testing"
)

func TestHostFactsAgreeWithSysctl(t *testing.T) {
	out, err := exec.Command("sysctl", "-n", "hw.physmem", "kern.racct.enable").Output()
	if err != nil {
		t.Fatal(err)
	}
	var memory, racct int64
	if _, err := fmt.Sscan(string(out), &memory, &racct); err != nil {
		t.Fatal(err)
	}
	if h := Read(); h.Memory != memory || h.Limits != (racct == 1) {
		t.Errorf("got %+v, sysctl prints %q", h, out)
	}
}
