// SPDX-License-Identifier: BSD-2-Clause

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

// outcome is what the clients saw of an event.
type outcome struct {
	event                   string
	begun, converged, ended time.Time
	fault                   time.Time        // of the verdict or the loss; zero for a planned event
	unsettled               bool             // clients did not reach all tasks even before the event
	reports                 []loadgen.Report // one for each client
}

func (o outcome) planned() bool { return o.fault.IsZero() }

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

// cell returns the failed and total requests of a client. After a fault it adds the time until the last
// failed request began, with ">" if requests still failed at the end of the measurement.
func (o outcome) cell(client int) string {
	r := o.reports[client]
	text := fmt.Sprintf("%d/%d", len(r.Failures), r.Requests)
	if o.planned() || len(r.Failures) == 0 {
		return text
	}
	_, last := failureSpan(r)
	more := ""
	if o.ended.Sub(last) < time.Second {
		more = ">"
	}
	return fmt.Sprintf("%s %s%.2f s", text, more, max(0, last.Sub(o.fault).Seconds()))
}

// summary returns a line about the event, and one for each client that lost requests.
func (o outcome) summary(nodes int, clients []harness.WebClient) string {
	var b strings.Builder
	failed, requests := o.totals()
	fmt.Fprintf(&b, "%s %d-node %s: converged in %.0f s, %d of %d failed\n", o.begun.UTC().Format("15:04:05.000"), nodes, o.event, o.converged.Sub(o.begun).Seconds(), failed, requests)
	if o.unsettled {
		b.WriteString("    even before it, not all clients reached all tasks\n")
	}
	for i, r := range o.reports {
		if len(r.Failures) > 0 {
			first, last := failureSpan(r)
			fmt.Fprintf(&b, "    %s: from %.2f to %.2f s: %s\n", clients[i], first.Sub(o.begun).Seconds(), last.Sub(o.begun).Seconds(), r)
		}
	}
	return b.String()
}

// availabilityTable returns a row for each client and a column for each event, planned ones first.
func availabilityTable(nodes int, clients []harness.WebClient, outcomes []outcome) string {
	columns := slices.Concat(
		slices.DeleteFunc(slices.Clone(outcomes), func(o outcome) bool { return !o.planned() }),
		slices.DeleteFunc(slices.Clone(outcomes), outcome.planned),
	)
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "%d-node, failed/total", nodes)
	for _, o := range columns {
		fmt.Fprint(w, "\t", o.event)
	}
	for i, c := range clients {
		fmt.Fprint(w, "\n", c)
		for _, o := range columns {
			fmt.Fprint(w, "\t", o.cell(i))
		}
	}
	fmt.Fprintln(w)
	w.Flush()
	return b.String()
}

// plannedTotals returns the sums of all planned events.
func plannedTotals(outcomes []outcome) string {
	var failed, requests, repeated, late int
	for _, o := range outcomes {
		if o.planned() {
			f, n := o.totals()
			failed, requests = failed+f, requests+n
			for _, r := range o.reports {
				repeated, late = repeated+r.Repeated, late+r.Late
			}
		}
	}
	text := fmt.Sprintf("planned events: %d of %d requests failed; %d were repeated because a keep-alive connection closed under them\n", failed, requests, repeated)
	if late > 0 {
		text += fmt.Sprintf("the clients lacked CPU time and began %d of them late: timeouts may be the fault of this machine\n", late)
	}
	return text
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
	outcomes := []outcome{
		{event: "crash", fault: at(1), ended: at(20), reports: []loadgen.Report{failing(2.5, 1.5), failing(19.5)}},
		{event: "update", reports: []loadgen.Report{failing(), failing(3)}},
	}
	got := availabilityTable(1, []harness.WebClient{{Route: "port"}, {Route: "port", KeepAlive: true}}, outcomes) + plannedTotals(outcomes)
	const want = `1-node, failed/total  update  crash
port, new             0/100   2/100 1.50 s
port, keep-alive      1/100   1/100 >18.50 s
planned events: 1 of 200 requests failed; 2 were repeated because a keep-alive connection closed under them
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
