// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: the report of TestAvailability.

package traffic

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
)

// outcome is what the clients of a service saw of an event.
type outcome struct {
	event, service          string
	nodes                   int
	planned                 bool
	begun, converged, ended time.Time
	unsettled               bool // clients did not reach all tasks even before the event
	clients                 []harness.WebClient
	reports                 []loadgen.Report // one for each client
}

func (o outcome) totals() (failed, requests int) {
	for _, r := range o.reports {
		failed, requests = failed+len(r.Failures), requests+r.Requests
	}
	return failed, requests
}

// failureSpan returns when the first and the last failed request of a report began.
func failureSpan(r loadgen.Report) (first, last time.Time) {
	byTime := func(a, b loadgen.Failure) int { return a.At.Compare(b.At) }
	return slices.MinFunc(r.Failures, byTime).At, slices.MaxFunc(r.Failures, byTime).At
}

// outage returns the time from a fault to the start of the last failed request.
func outage(r loadgen.Report, fault time.Time) time.Duration {
	if len(r.Failures) == 0 {
		return 0
	}
	_, last := failureSpan(r)
	return max(0, last.Sub(fault))
}

// cell returns the failed and total requests of a client in a planned event. For a fault it returns the failed
// ones and the outage, with ">" if requests still failed at the end of the measurement.
func (o outcome) cell(client string) string {
	i := slices.IndexFunc(o.clients, func(c harness.WebClient) bool { return c.String() == client })
	if i < 0 {
		return "-"
	}
	r, more := o.reports[i], ""
	if o.planned {
		return fmt.Sprintf("%d/%d", len(r.Failures), r.Requests)
	}
	if len(r.Failures) == 0 {
		return "0"
	}
	if _, last := failureSpan(r); o.ended.Sub(last) < quiet {
		more = ">"
	}
	return fmt.Sprintf("%d in %s%.1f s", len(r.Failures), more, outage(r, o.begun).Seconds())
}

// summary returns a line about the event, and one for each client that lost requests.
func (o outcome) summary() string {
	var b strings.Builder
	failed, requests := o.totals()
	fmt.Fprintf(&b, "%s %d-node %s, %s: converged in %.0f s, %d of %d failed\n",
		o.begun.UTC().Format("15:04:05.000"), o.nodes, o.event, o.service, o.converged.Sub(o.begun).Seconds(), failed, requests)
	if o.unsettled {
		b.WriteString("    even before it, not all clients reached all tasks\n")
	}
	for i, r := range o.reports {
		if len(r.Failures) > 0 {
			first, last := failureSpan(r)
			fmt.Fprintf(&b, "    %s: from %.2f to %.2f s: %s\n", o.clients[i], first.Sub(o.begun).Seconds(), last.Sub(o.begun).Seconds(), r)
		}
	}
	return b.String()
}

// title names the table that has the outcome.
func (o outcome) title() string {
	if o.planned {
		return fmt.Sprintf("%d-node, %s: failed/total", o.nodes, o.service)
	}
	return fmt.Sprintf("%d-node, %s: from the fault", o.nodes, o.service)
}

// availabilityTables returns tables with a row for each client and a column for each event.
func availabilityTables(outcomes []outcome) string {
	var titles []string
	for _, o := range outcomes {
		titles = appendNew(titles, o.title())
	}
	var b strings.Builder
	for _, title := range titles {
		columns := slices.DeleteFunc(slices.Clone(outcomes), func(o outcome) bool { return o.title() != title })
		w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
		fmt.Fprint(w, "\n", title)
		var clients []string
		for _, o := range columns {
			fmt.Fprint(w, "\t", o.event)
			for _, c := range o.clients {
				clients = appendNew(clients, c.String())
			}
		}
		for _, c := range clients {
			fmt.Fprint(w, "\n", c)
			for _, o := range columns {
				fmt.Fprint(w, "\t", o.cell(c))
			}
		}
		fmt.Fprintln(w)
		w.Flush()
	}
	return b.String()
}

func appendNew(list []string, s string) []string {
	if slices.Contains(list, s) {
		return list
	}
	return append(list, s)
}

// plannedTotals returns the sums of all planned events.
func plannedTotals(outcomes []outcome) string {
	var failed, requests, repeated, late int
	for _, o := range outcomes {
		for _, r := range o.reports {
			if late += r.Late; o.planned {
				failed, requests, repeated = failed+len(r.Failures), requests+r.Requests, repeated+r.Repeated
			}
		}
	}
	return fmt.Sprintf("\nplanned events: %d of %d requests failed; %d were repeated because a keep-alive connection closed under them\n", failed, requests, repeated) + lateNote(late)
}

func lateNote(late int) string {
	if late == 0 {
		return ""
	}
	return fmt.Sprintf("the clients lacked CPU time and began %d requests late: timeouts may be the fault of this machine\n", late)
}

// side sums up the rounds of satld or of HAProxy.
type side struct {
	failed       []int // in each round
	total, late  int
	longest      time.Duration // of the outages
	probeRateSum float64
}

func (s *side) add(r round, report loadgen.Report) {
	s.failed, s.total, s.late = append(s.failed, len(report.Failures)), s.total+len(report.Failures), s.late+report.Late
	s.longest, s.probeRateSum = max(s.longest, outage(report, r.hit)), s.probeRateSum+r.probeRate
}

func (s side) String() string {
	return fmt.Sprintf("%d\t%v\t%.1f s\t%.2f", s.total, s.failed, s.longest.Seconds(), s.probeRateSum/float64(len(s.failed)))
}

func comparisonTable(what string, satld, haproxy side, target float64) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "\none of %d tasks %s\tfailed\tby round\tlongest outage\tprobes a second of a task\n", harness.WebReplicas, what)
	fmt.Fprintf(w, "satld with ejection\t%s\nHAProxy\t%s\n", satld, haproxy)
	w.Flush()
	ratio := float64(satld.total) / float64(haproxy.total)
	fmt.Fprintf(&b, "ratio %.2f (target: at most %.2f: %s)\n", ratio, target, metOrMissed(ratio <= target))
	return b.String() + lateNote(satld.late+haproxy.late)
}

func metOrMissed(met bool) string {
	if met {
		return "met"
	}
	return "MISSED"
}

func TestAvailabilityTable(t *testing.T) {
	at := func(seconds float64) time.Time { return time.Unix(100, int64(seconds*1e9)) }
	failing := func(seconds ...float64) loadgen.Report {
		r := loadgen.Report{Requests: 100, Repeated: 1}
		for _, s := range seconds {
			r.Failures = append(r.Failures, loadgen.Failure{At: at(s), Err: errors.New("refused")})
		}
		return r
	}
	clients := []harness.WebClient{{Route: "port"}, {Route: "port", KeepAlive: true}}
	outcomes := []outcome{
		{event: "update", nodes: 1, service: "web", planned: true, clients: clients, reports: []loadgen.Report{failing(), failing(3)}},
		{event: "crash", nodes: 1, service: "web", begun: at(1), ended: at(20), clients: clients, reports: []loadgen.Report{failing(2.5, 1.5), failing(19.5)}},
		{event: "reboot", nodes: 1, service: "web", planned: true, clients: []harness.WebClient{{Route: "haproxy"}}, reports: []loadgen.Report{failing()}},
	}
	var satld, haproxy side
	satld.add(round{hit: at(1), probeRate: 2}, failing())
	satld.add(round{hit: at(1), probeRate: 3}, failing(1.5))
	haproxy.add(round{hit: at(1), probeRate: 0.5}, failing(2, 5))
	haproxy.add(round{hit: at(1), probeRate: 0.5}, failing(3))
	got := availabilityTables(outcomes) + plannedTotals(outcomes) + comparisonTable("fails", satld, haproxy, 0.25)
	const want = `
1-node, web: failed/total  update  reboot
port, new                  0/100   -
port, keep-alive           1/100   -
haproxy, new               -       0/100

1-node, web: from the fault  crash
port, new                    2 in 1.5 s
port, keep-alive             1 in >18.5 s

planned events: 1 of 300 requests failed; 3 were repeated because a keep-alive connection closed under them

one of 3 tasks fails  failed  by round  longest outage  probes a second of a task
satld with ejection   1       [0 1]     0.5 s           2.50
HAProxy               3       [2 1]     4.0 s           0.50
ratio 0.33 (target: at most 0.25: MISSED)
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
