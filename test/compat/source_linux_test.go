// SPDX-License-Identifier: BSD-2-Clause

package compat

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// source is the product's code in a tree, without tests and their helpers.
type source struct {
	dir   string
	fset  *token.FileSet
	files map[string][]*ast.File // by import path, for all platforms
}

// notProduct matches the directories that a source omits.
var notProduct = regexp.MustCompile(`^(bench|scripts|e2e)$|test$|testdata$|fakefreebsd$|(^|/)\.\w`)

var thisSource = sync.OnceValues(func() (*source, error) { return readSource(thisTree) })

func readSource(dir string) (*source, error) {
	s := &source{dir, token.NewFileSet(), make(map[string][]*ast.File)}
	return s, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && notProduct.MatchString(name):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(s.fset, filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		pkg := path.Join("satld", path.Dir(name))
		s.files[pkg] = append(s.files[pkg], file)
		return err
	})
}

// literals returns the string literals that match a pattern, in the packages whose paths have a prefix.
func (s *source) literals(prefix, pattern string) (found []string) {
	wanted := regexp.MustCompile(pattern)
	for pkg, files := range s.files {
		if !strings.HasPrefix(pkg, prefix) {
			continue
		}
		for _, file := range files {
			for n := range ast.Preorder(file) {
				if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
					if text, err := strconv.Unquote(lit.Value); err == nil && wanted.MatchString(text) {
						found = append(found, text)
					}
				}
			}
		}
	}
	return found
}

// labels returns the labels and options that the code names, and their prefixes.
func (s *source) labels() []string {
	return s.literals("satld", `^(satl|com\.docker)\.[a-z][\w.-]*$`)
}

// metrics returns the metrics that the code names. A daemon shows some only after a rare event.
func (s *source) metrics() []string { return s.literals("satld", `^(satl|engine|swarm)_[a-z_]{2,}$`) }

func TestLabels(t *testing.T) {
	t.Parallel()
	s, err := thisSource()
	check(t, err)
	compare(t, "labels", "satl.health.none", in(s.labels()))
}

// dependencies returns an importer of the packages that s imports from other modules.
func (s *source) dependencies(t *testing.T) types.Importer {
	t.Helper()
	paths := make(map[string]bool)
	for _, file := range slices.Concat(slices.Collect(maps.Values(s.files))...) {
		for _, spec := range file.Imports {
			if p := strings.Trim(spec.Path.Value, `"`); !strings.HasPrefix(p, "satld/") {
				paths[p] = true
			}
		}
	}
	out, err := goTool(s.dir, slices.AppendSeq([]string{"list", "-e", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, maps.Keys(paths))...)
	check(t, err)
	exports := make(map[string]string)
	for line := range strings.Lines(out) {
		p, file, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		exports[p] = file
	}
	return importer.ForCompiler(s.fset, "gc", func(p string) (io.ReadCloser, error) { return os.Open(exports[p]) })
}

// declarations returns what a package of s declares on Linux.
func (s *source) declarations(t *testing.T, name string) *types.Package {
	t.Helper()
	c := &checker{s, s.dependencies(t), make(map[string]*types.Package)}
	pkg, err := c.Import(name)
	check(t, err)
	return pkg
}

// checker checks the types of a source's packages, each once.
type checker struct {
	*source
	external types.Importer
	packages map[string]*types.Package
}

// Import implements types.Importer.
func (c *checker) Import(name string) (*types.Package, error) {
	if c.files[name] == nil {
		return c.external.Import(name)
	}
	if pkg := c.packages[name]; pkg != nil {
		return pkg, nil
	}
	target := build.Default
	target.GOARCH, target.CgoEnabled = "amd64", false
	var files []*ast.File
	for _, file := range c.files[name] {
		ok, err := target.MatchFile(filepath.Split(c.fset.File(file.Pos()).Name()))
		if err != nil {
			return nil, err
		}
		if ok {
			files = append(files, file)
		}
	}
	config := types.Config{Importer: c, IgnoreFuncBodies: true}
	pkg, err := config.Check(name, c.fset, files, nil)
	if err != nil {
		return nil, fmt.Errorf("check the types of %s: %w", name, err)
	}
	c.packages[name] = pkg
	return pkg, nil
}
