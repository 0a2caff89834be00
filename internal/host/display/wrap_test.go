// SPDX-License-Identifier: BSD-2-Clause

package display

import "testing"

func TestFold(t *testing.T) {
	const text = "did you mean environment? See 'satl stack ls' now\n  image: a line of YAML that is too long\n\nend"
	want := "did you mean\nenvironment? See\n'satl stack ls' now\n  image: a line of YAML that is too long\n\nend"
	if got := fold(text, 22); got != want {
		t.Errorf("got:\n%s", got)
	}
	if got := fold(text, 0); got != text {
		t.Errorf("in a pipe:\n%s", got)
	}
}
