// SPDX-License-Identifier: BSD-2-Clause

package testutil

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// ManualItem returns an item of a list in mdoc(7).
func ManualItem(head, text string) string {
	return ".It " + head + "\n\\&" + strings.ReplaceAll(strings.Join(strings.Fields(text), " "), `\`, `\e`) + "\n"
}

// CheckManual fails if the lists of commands and flags in a manual page are outdated. With
// SATL_TEST_UPDATE set, it rewrites them instead.
func CheckManual(t *testing.T, name, commands string, flags *pflag.FlagSet) {
	t.Helper()
	var options strings.Builder
	flags.VisitAll(func(f *pflag.Flag) {
		head := "Fl -" + f.Name
		if f.Shorthand != "" {
			head = "Fl " + f.Shorthand + " , " + head
		}
		argument, usage := pflag.UnquoteUsage(f)
		if argument != "" {
			head += " Ar " + argument
		}
		if !f.Hidden {
			options.WriteString(ManualItem(head, usage))
		}
	})
	for what, items := range map[string]string{"commands": commands, "flags": options.String()} {
		checkGenerated(t, "../../packaging/man/"+name, "TestManualPage writes the "+what+".\n", ".El\n", items)
	}
}
