// SPDX-License-Identifier: BSD-2-Clause

package remedy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Advice that spelled a flag by itself would give it to Compose services too.
func TestAdviceSpellsNoFlags(t *testing.T) {
	flag := regexp.MustCompile(`service (update|scale)\b|--((health|ready|limit|reserve|update|rollback|restart|replicas|ulimit)-[a-z]|no-healthcheck|preset|replicas|fail-open)`)
	for _, dir := range []string{"admit", "diagnosis", "diagnosis/internal/problem", "incident", "notify"} {
		files, err := filepath.Glob(filepath.Join("../../../api/internal", dir, "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("%s: no files: %v", dir, err)
		}
		for _, name := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			for n := range ast.Preorder(file) {
				if text, is := n.(*ast.BasicLit); is && flag.MatchString(text.Value) {
					t.Errorf("%s: use a Setting for %s", name, text.Value)
				}
			}
		}
	}
}
