// SPDX-License-Identifier: BSD-2-Clause

package oci

import (
	"strings"
	"testing"
)

func TestRuntimeMessage(t *testing.T) {
	for log, want := range map[string]string{
		`{"level":"error","msg":"runc create failed: unable to start container process: exec: \"x\": executable file not found in $PATH","time":"2026"}`:                              `unable to start container process: exec: "x": executable file not found in $PATH`,
		"{\"level\":\"warning\",\"msg\":\"careful\",\"time\":\"2026\"}\n{\"level\":\"error\",\"msg\":\"exec failed: no\",\"time\":\"2026\"}\n{\"level\":\"warning\",\"msg\":\"x\"}\n": "no",
		"opening state lock: No such file or directory\n": "opening state lock: No such file or directory",
		"": "",
	} {
		if got := RuntimeMessage([]byte(log)); got != want {
			t.Errorf("%q: %q", log, got)
		}
	}
}

func TestEnvironment(t *testing.T) {
	got := strings.Join(Environment([]string{"PATH=/x", "B=2"}, "web", "/root", true), " ")
	if got != "HOSTNAME=web TERM=xterm PATH=/x B=2 HOME=/root" {
		t.Errorf("got %q", got)
	}
	if got := strings.Join(MergeEnv([]string{"A=1", "B=2", "D=5"}, []string{"B=3", "C=4", "D"}), " "); got != "A=1 B=3 C=4" {
		t.Errorf("got %q", got)
	}
}
