// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"strings"
	"testing"
)

func TestProfiles(t *testing.T) {
	f := newFixture(t)
	const gzipped = "\x1f\x8b" // what `go tool pprof` reads
	for path, want := range map[string]string{
		"":                  "<html>",
		"heap":              gzipped,
		"goroutine?debug=1": "goroutine profile: total",
		"profile?seconds=1": gzipped,
		"trace?seconds=0.1": "go 1.",
	} {
		if body := f.must(t, 200, "GET", "/debug/pprof/"+path, ""); !strings.HasPrefix(body, want) {
			t.Errorf("%s: got %.40q, want %q", path, body, want)
		}
	}
}
