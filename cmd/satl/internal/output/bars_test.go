// SPDX-License-Identifier: BSD-2-Clause

package output

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/cli/cli/streams"
)

func TestBarsContinueBelowOtherText(t *testing.T) {
	var screen strings.Builder
	b := &Bars{Out: streams.NewOut(&screen)}
	b.Out.SetIsTerminal(true)
	bar := func(id string) { fmt.Fprintf(b, `{"id":%q,"status":"starting","progressDetail":{}}`, id) }
	bar("1/2")
	bar("2/2")
	b.Interrupt(&screen, "the cause\n")
	bar("1/2")
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	if above, below, _ := strings.Cut(screen.String(), "the cause\n"); !strings.Contains(above, "2/2") || !strings.HasPrefix(below, "\n\x1b[1A") || !strings.Contains(below, "1/2") {
		t.Errorf("%q", screen.String())
	}
}
