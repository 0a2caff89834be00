// SPDX-License-Identifier: BSD-2-Clause

package compat

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"satld/test/testutil"
)

var releaseTree = flag.String("release", "", "TestRecord records the release in this `directory`, which is named after it and has its programs in bin")

// thisTree is the root of the module.
const thisTree = "../.."

// scratch is removed after the tests.
var scratch string

func TestMain(m *testing.M) {
	var err error
	if scratch, err = os.MkdirTemp("", "satl-compat-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(scratch)
	m.Run()
}

// built returns the directory with the programs of this tree.
var built = sync.OnceValues(testutil.Programs)

// goTool runs the go command in a tree, and returns its output.
func goTool(tree string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Env, cmd.Stderr = tree, append(os.Environ(), "CGO_ENABLED=0"), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", args[0], err, &stderr)
	}
	return string(out), nil
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// releases returns the directories of the releases in testdata.
func releases(t *testing.T) (dirs []string) {
	t.Helper()
	entries, err := os.ReadDir("testdata")
	check(t, err)
	for _, e := range entries {
		if e.IsDir() {
			dirs = append(dirs, filepath.Join("testdata", e.Name()))
		}
	}
	if len(dirs) == 0 {
		t.Fatal("testdata has no release")
	}
	return dirs
}

// readList returns the lines of a file, without empty ones and comments.
func readList(t *testing.T, file string) []string {
	t.Helper()
	text, err := os.ReadFile(file)
	check(t, err)
	return slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}

func writeList(t *testing.T, dir, kind string, entries []string) {
	t.Helper()
	if len(entries) == 0 {
		t.Fatalf("the release has no %s", kind)
	}
	text := "# Written by TestRecord. Do not edit.\n" + strings.Join(slices.Compact(slices.Sorted(slices.Values(entries))), "\n") + "\n"
	check(t, os.WriteFile(filepath.Join(dir, kind+".txt"), []byte(text), 0o644))
}

// released are the releases, oldest first.
var released = []string{"9a80fcb", "3095a71", "c985597", "08cc460", "bf36332", "a70d7a8", "5036306"}

// since reports whether a directory of testdata is that of a release, or of a later one.
func since(dir, release string) bool {
	return !slices.Contains(released[:slices.Index(released, release)], filepath.Base(dir))
}

// recorded returns the last release's list of a kind.
func recorded(t *testing.T, kind string) []string {
	t.Helper()
	list := readList(t, filepath.Join("testdata", released[len(released)-1], kind+".txt"))
	if len(list) == 0 {
		t.Fatalf("the last release has no %s", kind)
	}
	return list
}

// compare reports the entries of the last release that this tree does not have, unless
// testdata/changed-<kind>.txt explains them. control is an entry that must be found missing.
func compare(t *testing.T, kind, control string, has func(entry string) bool) {
	t.Helper()
	if has(control) {
		t.Fatalf("the comparison cannot fail: it finds %q", control)
	}
	var excused []string
	file := filepath.Join("testdata", "changed-"+kind+".txt")
	if _, err := os.Stat(file); err == nil {
		excused = readList(t, file)
	}
	missing := slices.DeleteFunc(recorded(t, kind), has)
	for _, entry := range missing {
		if !slices.Contains(excused, entry) {
			t.Errorf("the last release has, and this tree lacks: %s", entry)
		}
	}
	for _, entry := range excused {
		if !slices.Contains(missing, entry) {
			t.Errorf("%s lists what is not missing: %s", file, entry)
		}
	}
}

// in returns a function that reports whether a list has an entry.
func in(list []string) func(string) bool {
	set := make(map[string]bool)
	for _, entry := range list {
		set[entry] = true
	}
	return func(entry string) bool { return set[entry] }
}
