// SPDX-License-Identifier: BSD-2-Clause

package reason

import "testing"

// TestBuildMistakes of test/e2e/containers has the other failures, from BuildKit itself.
func TestOfBuild(t *testing.T) {
	for message, want := range map[string]struct {
		kind BuildFailure
		name string
	}{
		`process "sh -c echo \"can't find = in x\"" did not complete successfully: exit code: 2`:                            {RunExits, "2"},
		`process "sh -c echo \"can't find = in x\"" did not complete successfully: no space left`:                           {},
		`process "/bin/sh -c true" did not complete successfully: secret a: secret a: not found`:                            {RunNoSecret, "a"},
		`process "/bin/sh -c true" did not complete successfully: exec: "/bin/sh": stat /bin/sh: no such file or directory`: {RunNoProgram, "/bin/sh"},
		`dockerfile parse error on line 2: unknown instruction: COPPY (did you mean COPY?)`:                                 {},
	} {
		if kind, name, _ := OfBuild("failed to solve: " + message); kind != want.kind || name != want.name {
			t.Errorf("%s: got %d %q, want %v", message, kind, name, want)
		}
	}
}
