// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"go/build"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestCallsMarkTests(t *testing.T) {
	const source = `package p
func TestMain(m *testing.M)   {}
func Example()                {}
func FuzzSlow(f *testing.F)   { testutil.Slow(f, "") }
func TestCore(t *testing.T)   { testutil.Core(t); harness.Alone(t) }
func TestHelped(t *testing.T) { t.Run("", func(t *testing.T) { outer(t) }) }
func TestPlain(t *testing.T)  { /* testutil.Slow(t, "") */ }
func outer(t *testing.T)      { outer(t); inner(t) }
func inner(t *testing.T)      { testutil.Slow(t, "") }
`
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "p_test.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	want := []test{
		{pkg: ".", name: "Example"},
		{pkg: ".", name: "FuzzSlow", slow: true},
		{pkg: ".", name: "TestCore", core: true, alone: true},
		{pkg: ".", name: "TestHelped", slow: true},
		{pkg: ".", name: "TestPlain"},
	}
	if got, err := readTests(build.Default, dir, dir); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}

func TestTierOfATest(t *testing.T) {
	for c, long := range map[test]bool{
		{pkg: "new"}:                       false,
		{pkg: "new", slow: true}:           true,
		{pkg: "test/e2e/new"}:              true,
		{pkg: "test/e2e/new", alone: true}: true,
		{pkg: "test/e2e/new", core: true}:  false,
		{pkg: "test/e2e/internal/harness"}: false,
		{pkg: "test/internal/sim"}:         true,
	} {
		if got := slices.Contains(slices.Concat(longTier...), stepOf(c)); got != long {
			t.Errorf("%+v is in the long tier: %v, want %v", c, got, long)
		}
	}
}

func TestEachTestRunsOnce(t *testing.T) {
	t.Chdir("../..")
	tests, err := allTests()
	if err != nil || len(tests) == 0 {
		t.Fatalf("found %d tests: %v", len(tests), err)
	}
	byPackage := map[string][]test{}
	for _, c := range tests {
		byPackage["./"+c.pkg] = append(byPackage["./"+c.pkg], c)
	}
	runs := map[test]int{}
	for _, s := range slices.Concat(slices.Concat(shortTier, longTier)...) {
		for _, pkg := range packagesOf(s, tests) {
			skipped := regexp.MustCompile(skipPattern(s.name, byPackage[pkg]))
			for _, c := range byPackage[pkg] {
				if !skipped.MatchString(c.name) {
					runs[c]++
				}
			}
		}
	}
	for _, c := range tests {
		if runs[c] != 1 {
			t.Errorf("%s of %s runs %d times", c.name, c.pkg, runs[c])
		}
	}
}

func TestCopyEvents(t *testing.T) {
	const events = `{"Action":"artifacts","Package":"p"}` + "\n" + `{"Action":"pass","Package":"p"}` + "\n"
	const want = `{"Action":"pass","Package":"p+alone"}` + "\n"
	var out strings.Builder
	r := runner{out: &out}
	if err := r.copyEvents(strings.NewReader(events), "+alone"); err != nil || out.String() != want {
		t.Errorf("got %q, %v, want %q", &out, err, want)
	}
}
