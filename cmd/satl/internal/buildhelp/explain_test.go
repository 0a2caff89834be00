// SPDX-License-Identifier: BSD-2-Clause

package buildhelp

import (
	"errors"
	"strings"
	"testing"
)

// TestBuildMistakes of test/e2e/containers has the other failures, from BuildKit itself.
func TestExplain(t *testing.T) {
	for message, want := range map[string]string{
		`process "sh -c echo \"can't find = in x\"" did not complete successfully: exit code: 2`:                            "exit code: 2\nIts output above has the reason (--quiet hides it).",
		`process "sh -c echo \"can't find = in x\"" did not complete successfully: no space left`:                           "no space left",
		`process "/bin/sh -c true" did not complete successfully: secret a: secret a: not found`:                            "Add --secret id=a,src=FILE.",
		`process "/bin/sh -c true" did not complete successfully: exec: "/bin/sh": stat /bin/sh: no such file or directory`: `no program "/bin/sh"`,
		`dockerfile parse error on line 2: unknown instruction: COPPY (did you mean COPY?)`:                                 "unknown instruction: COPPY (did you mean COPY?)",
	} {
		got := Build{}.Explain(t.Context(), errors.New("failed to solve: "+message)).Error()
		if !strings.HasSuffix(got, want) || strings.Contains(got, "failed to solve") {
			t.Errorf("%s: got %q, want %q at the end", message, got, want)
		}
	}
}
