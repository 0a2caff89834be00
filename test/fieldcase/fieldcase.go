// SPDX-License-Identifier: BSD-2-Clause

// Package fieldcase reads the tables of testdata/cases: inputs and expected
// results of faults that people met with other systems.
package fieldcase

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v4"
)

// Run runs test as a subtest for each row that the cases of testdata/cases have
// in the named table. A row is decoded into a Row, whose fields need yaml tags; an
// unknown field fails the test. The subtest is named after the row's case and its
// position there, such as "verdict-2/1".
func Run[Row any](t *testing.T, table string, test func(t *testing.T, row Row)) {
	t.Helper()
	cases, err := Read(filepath.Join(root(t), "testdata/cases"))
	if err != nil {
		t.Fatal(err)
	}
	rows := 0
	for _, c := range cases {
		for i, node := range c.Tables[table] {
			rows++
			t.Run(fmt.Sprintf("%s/%d", c.ID, i+1), func(t *testing.T) {
				text, err := yaml.Marshal(&node)
				if err != nil {
					t.Fatal(err)
				}
				var row Row
				if err := decode(text, &row); err != nil {
					t.Fatalf("table %s of case %s, line %d: %v", table, c.ID, node.Line, err)
				}
				test(t, row)
			})
		}
	}
	if rows == 0 {
		t.Fatalf("no case in testdata/cases has a table %q", table)
	}
}

// Case is one fault, as testdata/cases/README.md describes it.
type Case struct {
	ID     string                 `yaml:"id"`
	Fault  string                 `yaml:"fault"`
	Expect string                 `yaml:"expect"`
	Tables map[string][]yaml.Node `yaml:"tables"` // rows by the table's name
}

// Read returns the cases of all YAML files in dir.
func Read(dir string) ([]Case, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.yaml"))
	if err != nil {
		return nil, err
	}
	var all []Case
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		var cases []Case
		if err := decode(text, &cases); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		all = append(all, cases...)
	}
	return all, nil
}

// decode decodes text, and refuses fields that into does not have.
func decode(text []byte, into any) error {
	d := yaml.NewDecoder(bytes.NewReader(text))
	d.KnownFields(true)
	return d.Decode(into)
}

// root returns the directory of the module that the test belongs to.
func root(t *testing.T) string {
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			t.Fatal("no go.mod above the test's directory")
		}
		dir = parent
	}
}
