// SPDX-License-Identifier: BSD-2-Clause

package statuspage

import (
	"strings"
	"testing"
)

func TestCommandsAreNotWrapped(t *testing.T) {
	p := Page{Screen: Screen{Width: 30}}
	p.Add("try: ", "Run it with `satl status web`, or `satl service update --force web`. Then wait.")
	if want := "try: Run it with\n     `satl status web`, or\n     `satl service update --force web`.\n     Then wait.\n"; p.String() != want {
		t.Errorf("got\n%swant\n%s", p, want)
	}
}

func TestPage(t *testing.T) {
	p := Page{Screen: Screen{Width: 20, Height: 4}}
	p.Add("a: ", "one two three four "+strings.Repeat("x", 20))
	p.AddAtMost(1, "", strings.Repeat("y", 30))
	if want := "a: one two three\n   four\n   xxxxxxxxxxxxxxxxx\n   xxx\nyyyyyyyyyyyyyyyyy...\n"; p.String() != want {
		t.Errorf("got\n%swant\n%s", p, want)
	}
	if cut := p.Cut(); len(cut.Lines) != 4 || cut.Lines[3] != "... and 2 more lines" {
		t.Errorf("cut:\n%s", cut)
	}
}
