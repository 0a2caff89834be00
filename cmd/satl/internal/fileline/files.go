// SPDX-License-Identifier: BSD-2-Clause

// Package fileline puts the file and the line before a message about a Compose project, as in "compose.yaml:12: ".
//
// The loaders keep no positions, so it parses the files again. A message gets no line unless exactly one fits.
package fileline

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/sirupsen/logrus"
	"go.yaml.in/yaml/v4"

	"satld/internal/util/textfile"
)

// Files are the files of a project.
type Files struct {
	Dir string // of relative paths
	Env template.Mapping
	// EnvFile says where the user can set a variable, if not only in the shell.
	EnvFile string

	unset []string // the variables that have got a warning
	given []*file  // in the order in which they are merged
	read  []*file  // these, and those that they include or extend
}

type file struct {
	name, dir string
	text      []byte
	parsed    bool
	documents []*yaml.Node
	err       error // of the decoder or the parser
}

// Add adds a file as the user wrote it. It overrides the earlier ones.
func (f *Files) Add(name string, text []byte) {
	added := &file{name: name, text: text}
	f.given, f.read = append(f.given, added), append(f.read, added)
}

// roots returns the documents of a file.
func (f *file) roots() (roots []node) {
	if !f.parsed && f.err == nil {
		f.documents, f.err = parse(f.text)
		f.parsed = true
	}
	for _, d := range f.documents {
		roots = append(roots, newNode(f, d, d))
	}
	return roots
}

func parse(text []byte) (documents []*yaml.Node, _ error) {
	for in := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node
		if err := in.Decode(&document); errors.Is(err, io.EOF) {
			return documents, nil
		} else if err != nil {
			return nil, err
		}
		documents = append(documents, document.Content...)
	}
}

func (f *file) lines() []string {
	return strings.Split(strings.ReplaceAll(string(f.text), "\r\n", "\n"), "\n")
}

func isComment(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "#") }

// at returns a line of the file as editors and terminals know it.
func (f *file) at(line int) string { return fmt.Sprintf("%s:%d", f.shortName(), line) }

func (f *file) shortName() string {
	name := f.name
	if here, err := os.Getwd(); err == nil {
		if short, err := filepath.Rel(here, name); err == nil && len(short) < len(name) {
			name = short
		}
	}
	if name == "-" {
		name = "stdin"
	}
	return name
}

// substitute replaces the variables of a text, without warning about unset ones again.
func (f *Files) substitute(text string) (string, error) {
	defer logrus.SetLevel(logrus.GetLevel())
	logrus.SetLevel(logrus.ErrorLevel)
	return template.Substitute(text, f.Env)
}

// value returns the text of a scalar with its variables replaced, if that is possible.
func (f *Files) value(n node) string {
	if !strings.Contains(n.value.Value, "$") {
		return n.value.Value
	}
	value, err := f.substitute(n.value.Value)
	if err != nil {
		return n.value.Value
	}
	return value
}

// path returns the file that a scalar names.
func (f *Files) path(n node) string {
	name := f.value(n)
	switch {
	case filepath.IsAbs(name):
		return filepath.Clean(name)
	case n.file.dir != "":
		return filepath.Join(n.file.dir, name)
	}
	return filepath.Join(f.Dir, name)
}

// open returns the documents of the file that a scalar names. The loader reports a file that cannot be read.
func (f *Files) open(n node) []node {
	name := f.path(n)
	if i := slices.IndexFunc(f.read, func(known *file) bool { return known.name == name }); i >= 0 {
		return f.read[i].roots()
	}
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	data, err := os.ReadFile(name)
	if err != nil {
		return nil
	}
	opened := &file{name: name, dir: filepath.Dir(name)}
	opened.text, opened.err = textfile.Decode(data)
	f.read = append(f.read, opened)
	return opened.roots()
}

// merged returns the documents of some files, each after those that it includes.
func (f *Files) merged(files ...*file) (roots []node) {
	seen := map[node]bool{}
	var add func(root node)
	add = func(root node) {
		if seen[root] {
			return
		}
		seen[root] = true
		for _, item := range children(root.get("include")) {
			paths := append(item.get("path"), item)
			for _, path := range append(paths, children(item.get("path"))...) {
				if path.isScalar() {
					for _, included := range f.open(path) {
						add(included)
					}
				}
			}
		}
		roots = append(roots, root)
	}
	for _, one := range files {
		for _, root := range one.roots() {
			add(root)
		}
	}
	return roots
}

// withBases returns the definitions of a service, each after those that it extends.
func (f *Files) withBases(definitions []node) (all []node) {
	seen := map[node]bool{}
	var add func(service node)
	add = func(service node) {
		if seen[service] {
			return
		}
		seen[service] = true
		for _, extends := range service.get("extends") {
			roots, name := f.merged(service.file), extends
			for _, n := range extends.get("service") {
				name = n
			}
			for _, other := range extends.get("file") {
				roots = f.open(other)
			}
			for _, base := range get(get(roots, "services"), f.value(name)) {
				add(base)
			}
		}
		all = append(all, service)
	}
	for _, service := range definitions {
		add(service)
	}
	return all
}

// all returns the documents of all files, including those that are only extended.
func (f *Files) all() (roots []node) {
	f.withBases(children(get(f.merged(f.given...), "services"))) // opens them
	for _, one := range f.read {
		roots = append(roots, one.roots()...)
	}
	return roots
}
