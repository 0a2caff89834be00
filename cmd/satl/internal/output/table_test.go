// SPDX-License-Identifier: BSD-2-Clause

package output

import "testing"

func TestTableNarrows(t *testing.T) {
	table := NewTable("ID", "NAME", "IMAGE", "WHY")
	table.Add("0123456789ab", "web", "registry.example.com/web:1", "two of its three tasks fail their probe")
	table.Add("ba9876543210", "db\x1b", "postgres:17", "-")
	for width, want := range map[int]string{
		0: `
ID             NAME     IMAGE                        WHY
0123456789ab   web      registry.example.com/web:1   two of its three tasks fail their probe
ba9876543210   db\x1b   postgres:17                  -
`, 79: `
NAME    IMAGE                       WHY
web     registry.example.com/web:1  two of its three tasks fail their probe
db\x1b  postgres:17                 -
`, 50: `
NAME    IMAGE        WHY
web     web:1        two of its three tasks fail
                     their probe
db\x1b  postgres:17  -
`, 30: `
NAME    IMAGE
web     web:1
  why: two of its three tasks
       fail their probe
db\x1b  postgres:17
`} {
		if got := table.Text(width, Drop("ID"), Drop("NONE"), CutImage("IMAGE"), WrapLast(), Below("WHY")); got != want[1:] {
			t.Errorf("%d columns:\n%s", width, got)
		}
	}
}

func TestWideCharactersAreAligned(t *testing.T) {
	table := Table{{"IMAGE ID", "COMMAND", "PORTS", "NAMES"}, {"abc", "\u4e16\u754c   x", "", "web"}, {"def", "", "80/tcp", ""}}
	for width, want := range map[int]string{
		0:  "IMAGE ID   COMMAND    PORTS     NAMES\nabc        \u4e16\u754c   x             web\ndef                   80/tcp    \n",
		30: "COMMAND   PORTS   NAMES\n\u4e16\u754c   x          web\n          80/tcp\n",
	} {
		if got := table.DockerText(width, Drop("IMAGE ID")); got != want {
			t.Errorf("%d columns:\n%s", width, got)
		}
	}
}

func TestRaggedTableStaysWhole(t *testing.T) {
	table := Table{{"UID", "PID", "CMD"}, {"root", "sleep"}}
	if got := table.Text(5, Drop("UID")); got != table.Text(0) {
		t.Errorf("got\n%s", got)
	}
}
