// SPDX-License-Identifier: BSD-2-Clause

package resident

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestOnlyUnchangedPagesOfTheProgramAreReleased(t *testing.T) {
	var smaps strings.Builder
	for i, m := range []struct {
		mode, file      string
		anonymous, swap int
	}{
		{"r-xp", "/opt/my bin/satld", 0, 0},
		{"r--p", "/opt/my bin/satld", 0, 0},
		{"r--p", "/opt/my bin/satld", 4, 0}, // relocated
		{"r--p", "/opt/my bin/satld", 0, 4},
		{"rw-p", "/opt/my bin/satld", 0, 0},
		{"r--p", "/other/opt/my bin/satld", 0, 0},
		{"r--p", "", 0, 0},
	} {
		fmt.Fprintf(&smaps, "%x-%x %s 00000000 fe:00 12     %s\nRss: 4 kB\nAnonymous: %d kB\nSwap: %d kB\nVmFlags: rd mr\n",
			i<<12, (i+1)<<12, m.mode, m.file, m.anonymous, m.swap)
	}
	if got, want := unchanged(smaps.String(), "/opt/my bin/satld"), []mapping{{0, 0x1000}, {0x1000, 0x2000}}; !slices.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
}

func TestThisProgramIsReleased(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	if len(unchanged(string(smaps), program)) == 0 {
		t.Errorf("no mapping of %s found in\n%s", program, smaps)
	}
	if err := releaseProgram(); err != nil {
		t.Error(err)
	}
}
