// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"slices"
	"testing"
)

func TestExecWatch(t *testing.T) {
	for _, names := range [][]string{ // only the last one is the command
		{"ocijail", "ocijail", "curl"},
		{"satld", "ocijail", "", "curl"},
		{"satld", "curl"},
		{"satld", "ocijail", "satld"},
	} {
		w := &execWatch{daemon: "satld", runtime: "ocijail"}
		if at := slices.IndexFunc(names, w.isCommand); at != len(names)-1 {
			t.Errorf("%q: the command begins at %d", names, at)
		}
	}
}
