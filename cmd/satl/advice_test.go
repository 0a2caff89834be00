// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
)

// textOf returns the text that an expression yields, with "1" for each part that is not constant, and for each
// verb of a format or placeholder of a row. ok is false unless it is a string, a sum of strings, or a call that builds a command.
func textOf(e ast.Expr) (text string, ok bool) {
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil && e.Kind == token.STRING {
			text = strings.ReplaceAll(text, "{probe flag}", "--health-")
			return regexp.MustCompile(`%(\[\d\])?[sdv]|\{[a-z ]+\}`).ReplaceAllString(text, "1"), true
		}
	case *ast.BinaryExpr:
		left, ok1 := textOf(e.X)
		right, ok2 := textOf(e.Y)
		if e.Op == token.ADD && (ok1 || ok2) {
			return left + right, true
		}
	case *ast.CallExpr:
		if f, _ := e.Fun.(*ast.SelectorExpr); f != nil && f.Sel.Name == "Command" {
			for _, arg := range e.Args {
				word, _ := textOf(arg)
				text += " " + word
			}
			return "`satl" + text + "`", true
		}
	}
	return "1", false
}

// Each command and flag that the source of the diagnosis names exists, and no command lacks an argument or has a placeholder.
func TestCommandsInAdvice(t *testing.T) {
	rules, err := filepath.Glob("../../api/internal/diagnosis/*.go")
	if err != nil {
		t.Fatal(err)
	}
	table, err := filepath.Glob("../../api/internal/diagnosis/internal/problem/*.go")
	if err != nil {
		t.Fatal(err)
	}
	commands, flags := regexp.MustCompile("`satl ([^`]*)`"), regexp.MustCompile(`(?:^|[ (])--([a-z][a-z-]*[a-z])(?:$|[^a-z-])`)
	root, checked := tree(t), 0
	for _, name := range append(rules, table...) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			e, _ := n.(ast.Expr)
			text, ok := textOf(e)
			if !ok {
				return true
			}
			for _, m := range commands.FindAllStringSubmatch(text, -1) {
				checked++
				if problem := problemOfCommand(root, strings.Fields(m[1])); problem != "" {
					t.Errorf("%s: %s: %s", name, m[0], problem)
				}
			}
			for _, m := range flags.FindAllStringSubmatch(commands.ReplaceAllString(text, ""), -1) {
				known := m[1] == "unix-socket" // of curl
				for _, path := range []string{"service create", "service update", "node update", "network create", "swarm join"} {
					known = known || cmdtree.Find(root, path).Flags().Lookup(m[1]) != nil
				}
				if !known {
					t.Errorf("%s: there is no flag --%s", name, m[1])
				}
			}
			return false
		})
	}
	if checked < 20 {
		t.Errorf("only %d commands were found", checked)
	}
}

func problemOfCommand(root *cobra.Command, words []string) string {
	cmd, args, err := root.Find(words)
	if err == nil {
		err = cmd.ParseFlags(args)
	}
	if err == nil {
		err = cmd.ValidateArgs(cmd.Flags().Args())
	}
	switch line := strings.Join(words, " "); {
	case err != nil:
		return err.Error()
	case !cmd.Runnable() || cmd == root:
		return "it is no command"
	case line != strings.ToLower(line):
		return "it has a placeholder"
	}
	return ""
}
