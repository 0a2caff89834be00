// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A test is a test, fuzz target or example, with what its calls say about it.
type test struct {
	pkg   string // its directory in the module
	name  string
	slow  bool // it calls testutil.Slow
	core  bool // it calls testutil.Core
	alone bool // it calls harness.Alone
}

// allTests returns the tests of the module, package by package.
func allTests() ([]test, error) {
	dirs, err := goOutput("list", "-find", "-f", "{{.Dir}}", "./...")
	if err != nil {
		return nil, err
	}
	return testsOfDirs(strings.Split(dirs, "\n")...)
}

func testsOfWorkingDir() ([]test, error) {
	dir, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	return testsOfDirs(dir)
}

func testsOfDirs(dirs ...string) ([]test, error) {
	goMod, err := goOutput("env", "GOMOD")
	if err != nil {
		return nil, err
	}
	var all []test
	for _, dir := range dirs {
		tests, err := readTests(build.Default, filepath.Dir(goMod), dir)
		if err != nil {
			return nil, fmt.Errorf("read the tests in %s: %w", dir, err)
		}
		all = append(all, tests...)
	}
	return all, nil
}

func goOutput(args ...string) (string, error) {
	cmd := exec.Command("go", args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%v: %w", cmd, err)
	}
	return strings.TrimSpace(string(out)), nil
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// readTests returns the tests that the package in dir has for a platform. root is the module's directory.
func readTests(platform build.Context, root, dir string) ([]test, error) {
	pkg, err := filepath.Rel(root, dir)
	if err != nil {
		return nil, err
	}
	graph, err := readCalls(platform, dir)
	if err != nil {
		return nil, err
	}
	var tests []test
	for _, name := range slices.Sorted(maps.Keys(graph)) {
		if !testName.MatchString(name) || name == "TestMain" {
			continue
		}
		calls := map[string]bool{}
		graph.visit(name, calls)
		tests = append(tests, test{pkg: pkg, name: name, slow: calls["testutil.Slow"], core: calls["testutil.Core"], alone: calls["harness.Alone"]})
	}
	return tests, nil
}

// A callGraph maps each function in a package's test files to those that it calls. Methods are not followed.
type callGraph map[string][]string

func readCalls(platform build.Context, dir string) (callGraph, error) {
	pkg, err := platform.ImportDir(dir, 0)
	if err != nil {
		return nil, err
	}
	graph := callGraph{}
	for _, name := range slices.Concat(pkg.TestGoFiles, pkg.XTestGoFiles) {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Recv == nil {
				graph[f.Name.Name] = append(graph[f.Name.Name], callees(f)...)
			}
		}
	}
	return graph, nil
}

func callees(f *ast.FuncDecl) (names []string) {
	for n := range ast.Preorder(f) {
		if call, ok := n.(*ast.CallExpr); ok {
			names = append(names, types.ExprString(call.Fun))
		}
	}
	return names
}

// visit adds a function to seen, and all that it calls directly or through others.
func (g callGraph) visit(name string, seen map[string]bool) {
	if seen[name] {
		return
	}
	seen[name] = true
	for _, callee := range g[name] {
		g.visit(callee, seen)
	}
}
