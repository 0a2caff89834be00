// SPDX-License-Identifier: BSD-2-Clause

package sim

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/internal/promise"
	"satld/test/internal/schedule"
	"satld/test/testutil"
)

var (
	scripts = flag.String("scripts", "testdata/*.steps", "the files of the scripts to play")
	first   = flag.Uint64("seed", 1, "the first seed of a sweep")
	seeds   = flag.Uint64("seeds", 0, "how many seeds to sweep, instead of the fixed ones")
	shrink  = flag.Bool("shrink", true, "shorten the schedules of failing seeds")
	trace   = flag.Bool("show", false, "print the traces of passing schedules too")
	logs    = flag.Bool("logs", false, "add the logs of the daemons to traces")
	limit   = flag.Duration("limit", 15*time.Minute, "the real time that one schedule may take")
	program = flag.String("player", "", "a player that is built already, for example from another commit")
)

// The last three have tasks that fail, crash or are lost while others are healthy, for the ceilings.
var fixedSeeds = []uint64{1, 2, 4, 5, 6, 8, 9, 10, 660027, 660130, 660148}

func TestCluster(t *testing.T) {
	testutil.Slow(t, "builds the daemon with another clock")
	p := Player{Program: *program, Dir: testutil.MemDir(t), Limit: *limit, Logs: *logs}
	if p.Program == "" {
		p.Program = filepath.Join(t.TempDir(), "player")
		if err := Build(p.Program); err != nil {
			t.Fatal(err)
		}
	}
	for _, file := range glob(t, *scripts) {
		t.Run("script="+scriptName(file), func(t *testing.T) { play(t, p, read(t, file), false, func(promise.Tally) {}) })
	}
	for _, file := range glob(t, "testdata/routes/*.steps") {
		t.Run("route="+scriptName(file), func(t *testing.T) { testLossless(t, p, read(t, file)) })
	}
	t.Run("failure", func(t *testing.T) { testFailure(t, p) })
	t.Run("lost-name", func(t *testing.T) { testLostName(t, p) })
	for _, issue := range promise.KnownIssues() {
		t.Run("known="+scriptName(issue.Steps()), func(t *testing.T) { testKnownIssue(t, p, issue) })
	}
	testPreset(t, p)
	var sum seedTally
	t.Cleanup(func() { sum.report(t) })
	for _, seed := range selectedSeeds() {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { play(t, p, generate(seed), *shrink, sum.add) })
	}
}

// The judges must stop accepting an issue once it is fixed.
func testKnownIssue(t *testing.T, p Player, issue promise.Excuse) {
	play(t, p, read(t, filepath.Join("testdata/known", issue.Steps())), false, func(requests promise.Tally) {
		if requests.Failed[issue] == 0 {
			t.Errorf("no request is lost to %q: remove that issue", issue)
		}
	})
}

// With start-first, the operator asks for two tasks on one volume.
func testFailure(t *testing.T, p Player) {
	const head = "cluster managers=1 workers=0 seed=0\n"
	s, err := schedule.Parse(head + "create db volume=1 note=1\nlabel n1\nwait 10s\nupdate db version=2\n")
	if err != nil {
		t.Fatal(err)
	}
	r, err := p.Play(t.Context(), s)
	if err != nil || r.Broken != OneWriter {
		t.Fatalf("result %v, error %v, want %s", r, err, OneWriter)
	}
	s, _, err = p.Shrink(t.Context(), s, r)
	if err != nil || !strings.HasPrefix(s.String(), head+"create db volume=1\n") || strings.Contains(s.String(), "label") {
		t.Errorf("shortened to\n%verror: %v", s, err)
	}
}

// The operator gives an ID only to a new service, so this one has none.
func testLostName(t *testing.T, p Player) {
	s, err := schedule.Parse("cluster managers=1 workers=0 seed=0\n" +
		"create cache stop-first=1\nwait 10s\nupdate cache version=2 unnamed=written-at-start stop-first=1\n")
	if err != nil {
		t.Fatal(err)
	}
	if r, err := p.Play(t.Context(), s); err != nil || r.Broken != KeepsName {
		t.Errorf("result %v, error %v, want %s", r, err, KeepsName)
	}
}

func selectedSeeds() (all []uint64) {
	if *seeds == 0 {
		return fixedSeeds
	}
	for i := range *seeds {
		all = append(all, *first+i)
	}
	return all
}

func glob(t *testing.T, pattern string) []string {
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts in %s: %v", pattern, err)
	}
	return files
}

func scriptName(file string) string { return strings.TrimSuffix(filepath.Base(file), ".steps") }

func read(t *testing.T, file string) schedule.Schedule {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	s, err := schedule.Parse(string(text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func play(t *testing.T, p Player, s schedule.Schedule, shrink bool, count func(promise.Tally)) {
	t.Parallel()
	r, err := p.Play(t.Context(), s)
	count(r.Requests)
	if err == nil && shrink && r.Broken != "" && r.Broken != Runs {
		s, r, err = p.Shrink(t.Context(), s, r)
	}
	if err != nil {
		t.Fatal(err)
	}
	report(t, s, r)
}

// report fails the test if a rule is broken.
func report(t *testing.T, s schedule.Schedule, r Result) {
	switch {
	case r.Broken != "":
		t.Errorf("%v\n\nAs a file in testdata, these steps are a test:\n\n%v\n%s", r, s, r.Trace)
	case *trace:
		t.Logf("\n%v\n%s\n%v", s, r.Trace, r.Requests)
	}
	if r.Routed.Sent > 0 {
		t.Logf("GETs through routes:\n%v", r.Routed)
	}
}
