// SPDX-License-Identifier: BSD-2-Clause

package sequence

import (
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/clients/internal/report"
	"satld/test/testutil"
)

// parse reads a sequence in which "; " begins a step, and " | " a fact.
func parse(t *testing.T, text string) Sequence {
	t.Helper()
	s, err := Parse(strings.NewReplacer("; ", "\n", " | ", "\n\t").Replace(text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestDocsListTheDifferences(t *testing.T) {
	rows := [][]string{{"when", "Docker Compose", "`satl compose`", "follows from"}}
	for _, i := range intended {
		rows = append(rows, []string{i.when, i.docker, i.satl, string(i.reason)})
	}
	testutil.CheckTable(t, "../../../../docs/reference/compose-differences.md", "differences", rows)
}

func TestSeedsRepeatAndParse(t *testing.T) {
	for seed := range uint64(500) {
		if got, want := parse(t, Generate(seed).String()).String(), Generate(seed).String(); got != want {
			t.Fatalf("seed %d:\n%s\nwant:\n%s", seed, got, want)
		}
	}
}

func TestParseNamesMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"service a":             "no command",
		"service a volume=tape": "unknown setting",
		"service a\nreboot a":   "unknown verb",
		"service a\ncrash b":    "no service b",
		"service a\nservice b healthy=a\ncompose up": "no probe",
		"service a\ncompose up\n\tcolor a: red":      "unknown fact",
		"\texit: 0":                                  "line 1",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

// Each intended difference is tested beside a similar one that is a fault.
func TestJudge(t *testing.T) {
	const (
		up      = "service m migration; service a completed=m; service b restart=no; compose up | started m: 1 | runs a: 1; "
		alone   = "service a volume=named; service b volume=named started=a; compose run --no-deps b"
		failing = up + "edit m code=1; compose up"
	)
	for _, c := range []struct{ name, steps, docker, satl, want string }{
		{"exit status", up + "compose stop", "exit: 0", "exit: 1", "exit"},
		{"lost files", up + "compose restart", "files a: ab", "files a: b", ""},
		{"files of a stopped container", up + "compose stop; compose start", "files a: ab", "files a: b", "files a"},
		{"lost data", up + "compose restart", "data a: named=ab", "data a: named=b", "data a"},
		{"needless restart", up + "compose up", "", "started a: 1", "started a"},
		{"old version", up + "compose up", "runs a: 2 | port a: 2", "runs a: 1 | port a: 1", "runs a"},
		{"stricter order", up + "compose restart", "start-order a m: broken", "start-order a m: kept", ""},
		{"no order", up + "compose restart", "start-order a m: kept", "start-order a m: broken", "start-order a m"},
		{"default policy", up + "crash a", "", "started a: 1 | runs a: 1", ""},
		{"ignored policy", up + "compose up | runs b: 1; crash b", "", "runs b: 1", "runs b"},
		{"orphan", up + "compose down", "runs a: 1", "", "runs a"},
		{"more than was named", up + "compose down b", "runs a: 1", "", "runs a"},
		{"unused volume", alone, "volumes: a, b", "volumes: b", ""},
		{"used volume", alone, "volumes: a, b", "", "volumes"},
		{"lost volume", alone + "; compose up; compose run --no-deps b", "volumes: a, b", "volumes: b", "volumes"},
		{"same migration", up + "compose up", "started m: 1", "", "started m"},
		{"migration in a restart", up + "compose restart", "started m: 1", "", ""},
		{"named migration", up + "compose restart m", "started m: 1", "", "started m"},
		{"new migration", up + "compose up", "started m: 2", "", "started m"},
		{"migration after down", up + "compose down -v; compose up", "started m: 1", "", "started m"},
		{"old client of a failed migration", failing, "", "runs a: 1", ""},
		{"new client of a failed migration", failing, "", "runs a: 2", "runs a"},
	} {
		t.Run(c.name, func(t *testing.T) {
			docker, satl := parse(t, c.steps+" | "+c.docker), parse(t, c.steps+" | "+c.satl)
			var p Project
			judge := NewJudge(&p)
			var got []string
			for i, step := range docker {
				if err := p.Apply(step); err != nil {
					t.Fatal(err)
				}
				if !step.Observed() {
					continue
				}
				for _, fault := range judge.Faults(step, satl[i].Docker) {
					got = append(got, fault.Key.String())
				}
				judge.Advance(step, satl[i].Docker)
			}
			if strings.Join(got, ", ") != c.want {
				t.Errorf("faults: %q, want %q", got, c.want)
			}
		})
	}
}

func TestStartOrderFollowsTheCondition(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	db := report.Process{Service: "db", Started: at(10), Ready: at(20), Ended: at(30)}
	for c, met := range map[condition]int64{started: 10, linked: 10, healthy: 20, optional: 20, restarted: 20, completed: 30} {
		p := Project{Services: []*Service{{Name: "web", needs: []dependency{{"db", c}}}}}
		for start, want := range map[int64]string{met - 1: broken, met + 1: kept} {
			facts := p.History(Step{}, at(0), []report.Process{db, {Service: "web", Started: at(start)}})
			if got := facts.Get(StartOrder, "web db"); got != want {
				t.Errorf("%s, with a start at %d: %q, want %q", c, start, got, want)
			}
		}
	}
}

func TestShorten(t *testing.T) {
	long := parse(t, "service db probe; service web healthy=db port build; compose up; crash db; edit web image=2; compose stop; compose down")
	got := Shorten(long, func(s Sequence) bool {
		return strings.Contains(s.String(), "port") && slices.ContainsFunc(s, func(step Step) bool { return step.Is("up") })
	})
	if want := "service web port\ncompose up\ncompose down\n"; got.String() != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}
