// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"

	"satld/test/nettest"
)

// outcome is the result of one test of a suite.
type outcome struct {
	result result
	reason string // of a failure or a skip, one line
}

type result string

const (
	passed  result = "passed"
	failed  result = "failed"
	skipped result = "skipped"
)

// notRun is the outcome of a test that a suite has not reported.
var notRun = outcome{failed, "it has no result"}

// outcomes holds results by the name of the test.
type outcomes map[string]outcome

// summary holds the results of this run, by suite and engine.
var (
	summaryMu sync.Mutex
	summary   = map[string]map[string]outcomes{}
)

// add stores results for the summary.
func add(suite, engine string, results outcomes) {
	summaryMu.Lock()
	defer summaryMu.Unlock()
	if summary[suite] == nil {
		summary[suite] = map[string]outcomes{}
	}
	if summary[suite][engine] == nil {
		summary[suite][engine] = outcomes{}
	}
	maps.Copy(summary[suite][engine], results)
}

// record stores the result of a Go test that ends.
func record(suite, engine, test string, t *testing.T) {
	r := passed
	switch {
	case t.Failed():
		r = failed
	case t.Skipped():
		r = skipped
	}
	add(suite, engine, outcomes{test: {result: r}})
}

// printSummary prints a table with a line for each suite and engine.
func printSummary() {
	if len(summary) == 0 {
		return
	}
	fmt.Println()
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer w.Flush()
	fmt.Fprintln(w, "SUITE\tENGINE\tPASSED\tFAILED\tSKIPPED")
	for _, suite := range slices.Sorted(maps.Keys(summary)) {
		for _, engine := range slices.Sorted(maps.Keys(summary[suite])) {
			n := map[result]int{}
			for _, o := range summary[suite][engine] {
				n[o.result]++
			}
			fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%d\n", suite, engine, n[passed], n[failed], n[skipped])
		}
	}
}

// runSuite runs a client's tests on all engines, and fails the test if satld is worse than known.txt records.
func runSuite(t *testing.T, name string, run func(t *testing.T, e *engine) outcomes) {
	t.Helper()
	known, err := parseKnown(knownFile, name)
	nettest.Must(t, err)
	t.Run("engines", func(t *testing.T) {
		for _, engine := range engineNames() {
			t.Run(engine, func(t *testing.T) {
				t.Parallel()
				results := run(t, startEngine(t, engine))
				if len(results) == 0 {
					t.Error("no test has run")
				}
				add(name, engine, results)
				var list strings.Builder
				for _, test := range slices.Sorted(maps.Keys(results)) {
					fmt.Fprintln(&list, test, results[test].result, results[test].reason)
				}
				keep(t, engine+"-"+name+".txt", []byte(list.String()))
			})
		}
	})
	satld := summary[name]["satld"]
	if satld == nil { // it was not selected, or its subtest has failed
		return
	}
	for _, test := range slices.Sorted(maps.Keys(known)) {
		if satld[test].result == passed {
			t.Logf("%s passes, though known.txt lists it", test)
		}
	}
	for _, problem := range compare(satld, summary[name]["dockerd"], known) {
		t.Error(problem)
	}
}
