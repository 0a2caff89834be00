// SPDX-License-Identifier: BSD-2-Clause

package compat

import (
	"fmt"
	"go/types"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// goNames returns what other modules can use: a line for each exported name, field and method, with
// its type. An interface lists its methods, because a new one breaks implementations.
func goNames(platforms []*platform) (names []string) {
	for _, p := range platforms {
		for path, pkg := range p.packages {
			if pkg.Name() == "main" || strings.Contains(path, "/internal") {
				continue
			}
			for _, name := range pkg.Scope().Names() {
				if obj := pkg.Scope().Lookup(name); obj.Exported() {
					names = append(names, describe(path+"."+name, obj)...)
				}
			}
		}
	}
	return names
}

func describe(name string, obj types.Object) []string {
	switch obj.(type) {
	case *types.Const:
		return []string{name + " const " + typeText(obj.Type())}
	case *types.Var:
		return []string{name + " var " + typeText(obj.Type())}
	case *types.Func:
		return []string{name + " " + typeText(obj.Type())}
	}
	lines, receiver := []string{name + " type"}, types.Type(types.NewPointer(obj.Type()))
	switch u := obj.Type().Underlying().(type) {
	case *types.Struct:
		lines = append(lines, fields(name, u)...)
	case *types.Interface:
		receiver = u
		lines = append(lines, name+" "+typeText(u))
	default:
		lines = append(lines, name+" is "+typeText(u))
	}
	for m := range types.NewMethodSet(receiver).Methods() {
		if m.Obj().Exported() {
			lines = append(lines, name+"."+m.Obj().Name()+" "+typeText(m.Type()))
		}
	}
	return lines
}

// fields returns the exported fields of a struct and of those of this module that it embeds. Types
// of the API also get the names that their fields have in JSON.
func fields(name string, s *types.Struct) (lines []string) {
	for i := range s.NumFields() {
		f := s.Field(i)
		if f.Exported() {
			line := name + "." + f.Name() + " " + typeText(f.Type())
			if key, _, _ := strings.Cut(reflect.StructTag(s.Tag(i)).Get("json"), ","); key != "" && strings.HasPrefix(name, "satld/api") {
				line += " json:" + key
			}
			lines = append(lines, line)
		}
		if inner, ok := f.Type().Underlying().(*types.Struct); ok && f.Embedded() && strings.HasPrefix(typeText(f.Type()), "satld/") {
			lines = append(lines, fields(name, inner)...)
		}
	}
	return lines
}

// typeText returns a type without aliases and the names of parameters.
func typeText(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Pointer:
		return "*" + typeText(t.Elem())
	case *types.Slice:
		return "[]" + typeText(t.Elem())
	case *types.Map:
		return "map[" + typeText(t.Key()) + "]" + typeText(t.Elem())
	case *types.Tuple:
		var all []string
		for v := range t.Variables() {
			all = append(all, typeText(v.Type()))
		}
		return strings.Join(all, ", ")
	case *types.Signature:
		dots := ""
		if t.Variadic() {
			dots = "..."
		}
		return strings.TrimSuffix(fmt.Sprintf("func(%s%s) (%s)", typeText(t.Params()), dots, typeText(t.Results())), " ()")
	case *types.Interface:
		var methods []string
		for m := range t.Methods() {
			methods = append(methods, m.Name())
		}
		slices.Sort(methods)
		return "interface{" + strings.Join(methods, " ") + "}"
	default:
		// The recorded lists have the name that Go 1.27 has made an alias.
		return withoutFolders(strings.ReplaceAll(types.TypeString(t, nil), "encoding/json/jsontext.Value", "encoding/json.RawMessage"))
	}
}

// qualified matches a name of this module.
var qualified = regexp.MustCompile(`(satld/[\w/]+)\.(\w+)`)

// withoutAliases replaces the aliases in the type of a recorded line by what they stand for today.
func withoutAliases(line string, platforms []*platform) string {
	name, typ, _ := strings.Cut(line, " ")
	return name + " " + qualified.ReplaceAllStringFunc(typ, func(name string) string {
		parts := qualified.FindStringSubmatch(name)
		for _, p := range platforms {
			if pkg := p.packages[parts[1]]; pkg != nil {
				if alias, ok := pkg.Scope().Lookup(parts[2]).(*types.TypeName); ok && alias.IsAlias() {
					return typeText(alias.Type())
				}
			}
		}
		return name
	})
}

// internalFolders matches the folders above an internal package. Other modules cannot import one, so it may move.
var internalFolders = regexp.MustCompile(`satld/internal/(\w+/)+`)

func withoutFolders(line string) string {
	return internalFolders.ReplaceAllString(line, "satld/internal/")
}

// movedTypes are those of deleted internal packages. Other modules could use their fields and methods, but not their names.
var movedTypes = strings.NewReplacer("satld/internal/software.ID", "satld/traffic.Software")

func TestGoNames(t *testing.T) {
	t.Parallel()
	s, err := thisSource()
	check(t, err)
	platforms := s.platforms(t)
	has := in(goNames(platforms))
	compare(t, "go", "satld/api.New func()", func(line string) bool {
		name, _, _ := strings.Cut(line, " ")
		if owner := qualified.FindString(name); owner != name && !has(owner+" type") {
			return true // the line of the type is reported
		}
		return has(withoutAliases(movedTypes.Replace(line), platforms))
	})
}
