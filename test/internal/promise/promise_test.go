// SPDX-License-Identifier: BSD-2-Clause

package promise

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/internal/schedule"
)

func read(t *testing.T, page string) string {
	text, err := os.ReadFile("../../../" + page)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(string(text)), " ")
}

func TestManualHasThePromises(t *testing.T) {
	for _, c := range []struct {
		limit          Limit
		page, sentence string
	}{
		{MachineLoss, "cluster.md", "Within %v s, the other nodes send new connections to other tasks"},
		{LinkLoss, "cluster.md", "Within %v s, each node stops sending new connections"},
		{PathLoss, "cluster.md", "Within %v s, each node stops sending new connections"},
		{Repair, "cluster.md", "After you repair a broken path, traffic flows again within %v seconds"},
		{Reset, "health/broken-tasks.md", "reset the connections to its tasks within %v seconds"},
		{ManagerSwitch, "cluster.md", "switch to another manager within %v seconds"},
		{StopNotice, "known-issues.md", "on other nodes by up to %v seconds"},
		{NewAddress, "cluster.md", "use the new address within %v seconds"},
		{Drain, "health/stopping.md", "but for at most %v s"},
		{LateProbe, "health/overload.md", "waits for up to %v s"},
		{AfterOutage, "known-issues.md", "waits %v seconds before it resets"},
		{NameTTL, "dns.md", "a TTL of at most %v s"},
		{Ejection(Errors), "health/broken-tasks.md", "%v s if it refuses connections or answers with errors"},
		{Ejection(Hangs), "health/broken-tasks.md", "%v s if it hangs"},
		{Withdrawal(schedule.Default, Errors), "health/healthchecks.md", "(both unset) | 2 | %v s"},
		{Withdrawal(schedule.Default, Hangs), "health/broken-tasks.md", "that takes 5 to %v seconds"},
	} {
		if want := fmt.Sprintf(c.sentence, c.limit.Promised.Seconds()); !strings.Contains(read(t, "docs/reference/"+c.page), want) {
			t.Errorf("%s does not say %q", c.page, want)
		}
	}
}

func TestExcusesAreDocumented(t *testing.T) {
	page := read(t, "docs/internals/simulation.md")
	for e := None + 1; e < excuses; e++ {
		if e.String() == "" || !strings.Contains(page, e.String()) {
			t.Errorf("docs/internals/simulation.md lacks excuse %d, %q", e, e)
		}
	}
}

func TestEveryExcuseExpires(t *testing.T) {
	for e := None + 1; e.Avoidable(); e++ {
		limit := e.Limit(schedule.Default).Allowed()
		if limit <= 0 || limit > time.Minute {
			t.Errorf("%q has the limit %v, want at most a minute from the manual", e, limit)
		}
		var watch Stopwatch
		expired := func(at, event time.Duration) bool {
			return watch.Expired(Use{Excuse: e, At: time.Hour + at, Event: time.Hour + event, Specs: []schedule.Service{schedule.Default}})
		}
		got := []bool{expired(1, 0), expired(limit+1, 0), expired(limit+2, 0), expired(limit+3, limit)}
		if want := []bool{false, false, true, false}; !slices.Equal(got, want) {
			t.Errorf("%q has expired at first, at its limit, later, and after a new event: %v, want %v", e, got, want)
		}
	}
}

func TestKnownIssuesAreListed(t *testing.T) {
	page := read(t, "docs/internals/simulation.md")
	for _, e := range KnownIssues() {
		if !strings.Contains(page, e.Steps()) {
			t.Errorf("docs/internals/simulation.md lacks %q, with %s", e, e.Steps())
		}
	}
}

func TestTally(t *testing.T) {
	sum := Tally{Sent: 100, Failed: Counts{Crash: 1, NoHealthyTask: 20}}
	sum.Add(Tally{Sent: 100, Failed: Counts{Crash: 2, LostMachine: 5}})
	want := `requests                                           200  100.000 %
failed while a healthy task was reachable            8    4.000 %
  task crashed                                       3    1.500 %
  machine lost                                       5    2.500 %
failed otherwise                                    20   10.000 %
  no healthy task                                   20   10.000 %
`
	if got := sum.String(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if got := sum.Above(Counts{Crash: 3, LostMachine: 4}); !slices.Equal(got, []Excuse{LostMachine}) {
		t.Errorf("above their ceilings: %v, want only %v", got, LostMachine)
	}
}
