// SPDX-License-Identifier: BSD-2-Clause

package satld

import (
	"go/ast"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"satld/test/testutil"
)

// pages returns the text of each page of the manual and of the top directory, by its path.
func pages(t *testing.T) map[string]string {
	t.Helper()
	texts := map[string]string{}
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md", "docs/*/*/*.md"} {
		names, err := filepath.Glob(pattern)
		if err != nil || len(names) == 0 {
			t.Fatalf("no pages match %s: %v", pattern, err)
		}
		for _, name := range names {
			text, err := os.ReadFile(filepath.Clean(name))
			if err != nil {
				t.Fatal(err)
			}
			texts[name] = string(text)
		}
	}
	return texts
}

// TestLinks reports links to files and headings that do not exist, and pages that the index does not list.
func TestLinks(t *testing.T) {
	link, heading, dropped := regexp.MustCompile(`\]\(([^):#]*)(#[^)]*)?\)`), regexp.MustCompile(`(?m)^#+ (.*)`), regexp.MustCompile(`[^\w -]`)
	all, anchors := pages(t), map[string]bool{}
	for page, text := range all {
		for _, m := range heading.FindAllStringSubmatch(text, -1) {
			anchors[page+"#"+strings.ReplaceAll(dropped.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
		}
	}
	for page, text := range all {
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			target := page
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(page), m[1])
			}
			if _, err := os.Stat(target); err != nil || m[2] != "" && !anchors[target+m[2]] {
				t.Errorf("%s links to %s, which does not exist", page, target+m[2])
			}
		}
		const index = "docs/README.md"
		if name, ok := strings.CutPrefix(page, "docs/"); ok && page != index && !strings.Contains(all[index], "]("+name+")") {
			t.Errorf("%s does not list %s", index, page)
		}
	}
}

// The table comes from the source, because a daemon shows many metrics only after their first event.
func TestDocsListTheMetrics(t *testing.T) {
	var rows [][]string
	product(t, func(path, _ string, file *ast.File, _ *token.FileSet) {
		for n := range ast.Preorder(file) {
			call, ok := n.(*ast.CallExpr)
			if !ok || len(call.Args) == 0 {
				continue
			}
			var kind string
			if opts, ok := call.Args[0].(*ast.CompositeLit); ok {
				kind = types.ExprString(opts.Type)
			}
			if !strings.HasPrefix(kind, "prometheus.") && (filepath.Base(path) != "metrics.go" || types.ExprString(call.Fun) != "describe") {
				continue
			}
			var texts []string // name, help and labels
			for _, arg := range call.Args {
				ast.Inspect(arg, func(n ast.Node) bool {
					if text, ok := n.(*ast.BasicLit); ok && text.Kind == token.STRING {
						texts = append(texts, strings.Trim(text.Value, `"`))
					}
					return true
				})
			}
			if len(texts) < 2 {
				t.Fatalf("%s: the name and help of metric %q are not literals", path, texts)
			}
			if kind == "prometheus.HistogramOpts" {
				texts[1] += " A histogram."
			}
			rows = append(rows, []string{"`" + texts[0] + "`", strings.Join(texts[2:], ", "), texts[1]})
		}
	})
	slices.SortFunc(rows, slices.Compare)
	testutil.CheckTable(t, "docs/reference/metrics.md", "metrics", append([][]string{{"metric", "labels", "meaning"}}, rows...))
}
