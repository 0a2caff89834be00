// SPDX-License-Identifier: BSD-2-Clause

package openapi

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

// source has what reflection cannot tell about a package.
type source struct {
	path     string
	comments map[string]string     // of "Type", "Type.Field" and "Constant"
	enums    map[string][]constant // by type
	numbers  map[string]string     // the values of integer constants, by name
}

type constant struct{ name, value string }

var (
	nilWord   = regexp.MustCompile(`\bnil\b`)
	limitName = regexp.MustCompile(`\bMax\w+`)
)

func ofDocker(path string) bool { return strings.HasPrefix(path, "github.com/docker/") }

// comment returns a comment as one line, with the values of the limits that it names.
func (s source) comment(name string) string {
	if ofDocker(s.path) { // its comments mostly repeat the name
		return ""
	}
	line := strings.Join(strings.Fields(s.comments[name]), " ")
	return limitName.ReplaceAllStringFunc(line, func(limit string) string { return cmp.Or(s.numbers[limit], limit) })
}

// readSource parses the package with an import path.
func readSource(path string) (source, error) {
	list := exec.Command("go", "list", "-find", "-f", "{{range .GoFiles}}{{$.Dir}}/{{println .}}{{end}}", path)
	list.Stderr = os.Stderr
	names, err := list.Output()
	if err != nil {
		return source{}, fmt.Errorf("list the files of %s: %w", path, err)
	}
	s := source{path: path, comments: map[string]string{}, enums: map[string][]constant{}, numbers: map[string]string{}}
	for name := range strings.Lines(string(names)) {
		file, err := parser.ParseFile(token.NewFileSet(), strings.TrimSpace(name), nil, parser.ParseComments)
		if err != nil {
			return source{}, err
		}
		for _, decl := range file.Decls {
			if decl, ok := decl.(*ast.GenDecl); ok {
				s.add(decl)
			}
		}
	}
	return s, nil
}

func (s source) add(decl *ast.GenDecl) {
	for _, spec := range decl.Specs {
		switch decl.Tok {
		case token.TYPE:
			s.addType(spec.(*ast.TypeSpec), decl.Doc)
		case token.CONST:
			s.addConstant(spec.(*ast.ValueSpec))
		}
	}
}

func (s source) addType(spec *ast.TypeSpec, above *ast.CommentGroup) {
	text := cmp.Or(spec.Doc, above).Text()
	if s.path != "satld/api/satl" { // elsewhere, later sentences are about the daemon's code
		text = new(doc.Package).Synopsis(text)
	}
	s.comments[spec.Name.Name] = text
	if object, ok := spec.Type.(*ast.StructType); ok {
		for _, f := range object.Fields.List {
			for _, name := range f.Names {
				s.comments[spec.Name.Name+"."+name.Name] = f.Doc.Text() + f.Comment.Text()
			}
		}
	}
}

func (s source) addConstant(spec *ast.ValueSpec) {
	for i, value := range spec.Values {
		literal, ok := value.(*ast.BasicLit)
		if !ok {
			continue
		}
		name := spec.Names[i].Name
		s.comments[name] = spec.Doc.Text() + spec.Comment.Text()
		if literal.Kind == token.INT {
			s.numbers[name] = literal.Value
		}
		if of, named := spec.Type.(*ast.Ident); named && literal.Kind == token.STRING {
			s.enums[of.Name] = append(s.enums[of.Name], constant{name, strings.Trim(literal.Value, `"`)})
		}
	}
}
