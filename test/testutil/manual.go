// SPDX-License-Identifier: BSD-2-Clause

package testutil

import (
	"os"
	"regexp"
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
	root, err := os.OpenRoot("../../packaging/man")
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	page, err := root.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	want := string(page)
	for what, items := range map[string]string{"commands": commands, "flags": options.String()} {
		mark := "TestManualPage writes the " + what + ".\n"
		if !strings.Contains(want, mark) {
			t.Fatalf("%s lacks the comment %q", name, mark)
		}
		want = regexp.MustCompile(`(?ms)`+mark+`.*?^\.El$`).ReplaceAllLiteralString(want, mark+items+".El")
	}
	if os.Getenv("SATL_TEST_UPDATE") != "" {
		if err := root.WriteFile(name, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	} else if want != string(page) {
		t.Errorf("%s is outdated: run this test with SATL_TEST_UPDATE=1", name)
	}
}
