// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// notPlanners are the files of this package that read stored tasks outside a plan.
var notPlanners = []string{"agenda.go", "drain_status.go", "history.go", "orchestrator.go", "revisions.go", "task.go"}

// Planners may assign SwarmKit's task states. To read one, they use roles and package task.
func TestPlannersCompareNoStates(t *testing.T) {
	for _, dir := range []string{".", "internal/guard", "internal/intent", "internal/job", "internal/rollout"} {
		paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
		if err != nil || len(paths) == 0 {
			t.Fatalf("no files in %s: %v", dir, err)
		}
		for _, path := range paths {
			if !strings.HasSuffix(path, "_test.go") && !slices.Contains(notPlanners, path) {
				checkComparesNoState(t, path)
			}
		}
	}
}

func checkComparesNoState(t *testing.T, path string) {
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		var operands []ast.Expr
		switch node := node.(type) {
		case *ast.BinaryExpr:
			operands = []ast.Expr{node.X, node.Y}
		case *ast.CaseClause:
			operands = node.List
		}
		for _, operand := range operands {
			if state, ok := operand.(*ast.SelectorExpr); ok && strings.HasPrefix(state.Sel.Name, "TaskState") {
				t.Errorf("%s: compares with %s: read a role, or ask package task", fset.Position(state.Pos()), types.ExprString(state))
			}
		}
	}
}
