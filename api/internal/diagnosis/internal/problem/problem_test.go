// SPDX-License-Identifier: BSD-2-Clause

package problem

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"satld/internal/model/dockerlabel"
	"satld/internal/model/remedy"
)

// The compiler does not see a misspelled placeholder.
func TestPlaceholders(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	placeholder, found := regexp.MustCompile(`\{([^{}]+)\}`), 0
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			text, is := n.(*ast.BasicLit)
			if !is {
				continue
			}
			for _, m := range placeholder.FindAllStringSubmatch(text.Value, -1) {
				x := speaker{Statement: Statement{Inner: &Problem{}, settings: settings{remedy.User}}, problem: &Problem{}}
				if found++; x.value(m[1]) == m[0] {
					t.Errorf("%s: %s stands for nothing", name, m[0])
				}
			}
		}
	}
	if found == 0 {
		t.Error("the table has no placeholder")
	}
}

func TestOneRowGivesYAMLOrFlags(t *testing.T) {
	killed := MemoryLimit.With(Facts{Bytes: 100 << 20})
	for service, want := range map[remedy.Service]string{
		remedy.For("web", nil): "`satl service update --limit-memory 200M web`.",
		remedy.For("shop_web", map[string]string{dockerlabel.Stack: "shop"}): "memory: 200M",
	} {
		p := New(service, killed).Words()
		if lines := p.Steps.Lines(); !strings.HasSuffix(lines[len(lines)-1], want) || p.Reason != "memory-limit" || p.Key != "deploy.resources.limits.memory" {
			t.Errorf("got %+v, want %q", p, want)
		}
	}
}

func TestFactsStayText(t *testing.T) {
	p := New(remedy.For("web", nil), LabelNode.With(Facts{Text: "a=b; {node}", NodeArg: "n1"}), Unplaced.With(Facts{Text: "{cause}\n\x1b[2J"})).Words()
	if !strings.Contains(p.Advice, "--label-add 'a=b; {node}' n1`") || !strings.HasPrefix(p.Cause, "{cause} ") || strings.Contains(p.Cause, "\x1b") {
		t.Errorf("got %+v", p)
	}
}
