// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
	"text/tabwriter"
)

func reportOverload(t *testing.T, all []*overloadRow) {
	var rows []*overloadRow
	for _, row := range all {
		if row.played {
			rows = append(rows, row)
		} else {
			t.Errorf("the row %s is missing, because it could not be played", row.name)
		}
	}
	if len(rows) == 0 {
		return
	}
	table := tabwriter.NewWriter(os.Stderr, 0, 0, 2, ' ', 0)
	printLosses(table, rows)
	printRollouts(table, rows)
	printSummary(table, rows)
	must(t, table.Flush())
}

func printLosses(table io.Writer, rows []*overloadRow) {
	fmt.Fprintf(table, "case\tanswered or worked (tasks killed)\tno probe\tplain probe\tCompose\tHAProxy\tloss, at most %d\tfurther target\n", maxLoss)
	for _, row := range rows {
		fmt.Fprintf(table, "%s\t%s", row.name, row.text)
		for _, r := range row.runs {
			fmt.Fprintf(table, "\t%5.1f %% (%d)", r.work.percent(), r.kills)
		}
		if !row.haproxy {
			fmt.Fprint(table, "\t")
		}
		fmt.Fprintf(table, "\t%5.1f: %s\t", row.loss(), metOrMissed(row.loss() <= maxLoss))
		if row.goal != nil {
			text, met := row.goal(row)
			fmt.Fprintf(table, "%s: %s", text, metOrMissed(met))
		}
		fmt.Fprintln(table)
	}
}

func printRollouts(table io.Writer, rows []*overloadRow) {
	releases := slices.DeleteFunc(slices.Clone(rows), func(row *overloadRow) bool { return row.runs[inCompose].rollout == "" })
	if len(releases) == 0 {
		return
	}
	fmt.Fprintf(table, "\nrollout at the end (status after %.0f s)\tno probe\tplain probe\tCompose\n", statusTime.Seconds())
	for _, row := range releases {
		fmt.Fprint(table, row.name)
		for _, r := range row.runs[:behindHAProxy] {
			fmt.Fprintf(table, "\t%s (%s)", r.rollout, r.state())
		}
		fmt.Fprintln(table)
	}
}

func printSummary(out io.Writer, rows []*overloadRow) {
	var met, late int
	for _, row := range rows {
		if row.loss() <= maxLoss {
			met++
		}
		for _, r := range row.runs {
			late += r.work.late
		}
	}
	fmt.Fprintf(out, "\nThe project is within %d points in %d of %d rows. %d requests began over 100 ms late.\n", maxLoss, met, len(rows), late)
	byLoss := func(a, b *overloadRow) int { return cmp.Compare(a.loss(), b.loss()) }
	fmt.Fprintln(out, "best row: ", slices.MinFunc(rows, byLoss).summary())
	fmt.Fprintln(out, "worst row:", slices.MaxFunc(rows, byLoss).summary())
}

func (row *overloadRow) summary() string {
	own := row.percent(inCompose)
	return fmt.Sprintf("%s (%s): %.1f %% against %.1f %%, a loss of %.1f points", row.name, row.text, own, own+row.loss(), row.loss())
}
