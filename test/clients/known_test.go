// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"satld/test/nettest"
)

//go:embed known.txt
var knownFile string

// exception is the reason why a test need not pass on satld.
type exception string

const (
	differs   exception = "differs" // it may pass on dockerd
	failsBoth exception = "fails"   // it does not pass on dockerd either
	skipsBoth exception = "skips"   // the same, and it must not fail
)

// parseKnown returns the exceptions of a suite by test, from the text of known.txt.
func parseKnown(text, suite string) (map[string]exception, error) {
	list := map[string]exception{}
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		if len(fields) != 3 || !slices.Contains([]exception{differs, failsBoth, skipsBoth}, exception(fields[1])) {
			return nil, fmt.Errorf("known.txt: %q is not SUITE differs|fails|skips TEST", line)
		}
		if fields[0] == suite {
			list[fields[2]] = exception(fields[1])
		}
	}
	return list, nil
}

// compare describes satld's results that known does not allow. dockerd is nil if it has not run.
func compare(satld, dockerd outcomes, known map[string]exception) (problems []string) {
	all := outcomes{}
	for test := range dockerd {
		all[test] = notRun
	}
	maps.Copy(all, satld)
	for _, test := range slices.Sorted(maps.Keys(all)) {
		switch got := all[test]; {
		case got.result == passed || known[test] == differs:
		case dockerd[test].result == passed:
			problems = append(problems, fmt.Sprintf("%s passed on dockerd, but %s on satld: %s", test, got.result, got.reason))
		case known[test] == "" || known[test] == skipsBoth && got.result == failed:
			problems = append(problems, fmt.Sprintf("%s %s on satld, which known.txt does not allow: %s", test, got.result, got.reason))
		}
	}
	return problems
}

func TestCompare(t *testing.T) {
	of := func(r result) outcomes {
		if r == "" {
			return nil
		}
		return outcomes{"test": {result: r}}
	}
	for _, c := range []struct {
		satld, dockerd result
		known          exception
		problems       int
	}{
		{passed, "", "", 0}, {passed, failed, failsBoth, 0},
		{failed, "", "", 1}, {skipped, "", "", 1}, {failed, failed, "", 1}, {"", passed, "", 1},
		{failed, "", differs, 0}, {failed, passed, differs, 0},
		{failed, "", failsBoth, 0}, {failed, failed, failsBoth, 0}, {failed, passed, failsBoth, 1},
		{skipped, "", skipsBoth, 0}, {failed, "", skipsBoth, 1}, {skipped, passed, skipsBoth, 1},
	} {
		if got := compare(of(c.satld), of(c.dockerd), map[string]exception{"test": c.known}); len(got) != c.problems {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestParseKnown(t *testing.T) {
	known, err := parseKnown(knownFile+"own fails a\nother skips b\n", "own")
	nettest.Must(t, err)
	if !maps.Equal(known, map[string]exception{"a": failsBoth}) {
		t.Errorf("got %v", known)
	}
	if _, err := parseKnown("own maybe a\n", "own"); err == nil {
		t.Error("an unknown kind is accepted")
	}
}
