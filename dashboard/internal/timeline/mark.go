// SPDX-License-Identifier: BSD-2-Clause

package timeline

import (
	"fmt"

	"satld/api/satl"
)

// Mark stands for the deploys during one bar.
type Mark struct {
	Bar    int
	Result Result // Failed if one of them has, and else that of the last one
	Titles []string
}

// Result is what a mark shows.
type Result int

// The results.
const (
	Completed  Result = iota
	Unfinished        // it still runs, or has ended before it proved anything
	Failed
)

// Results lists them in the order of a legend.
var Results = []Result{Completed, Unfinished, Failed}

// String returns the name that the legend shows.
func (r Result) String() string {
	return [...]string{"deploy", "unfinished deploy", "failed deploy"}[r]
}

// Class returns the result's CSS class.
func (r Result) Class() string { return [...]string{"deploy", "unfinished", "failed"}[r] }

func resultOf(outcome satl.Outcome) Result {
	switch outcome {
	case satl.OutcomeCompleted:
		return Completed
	case satl.OutcomeFailed:
		return Failed
	}
	return Unfinished
}

func describe(d satl.DeployMark) string {
	what := "deploy"
	if d.Rollback {
		what = "rollback"
	}
	return fmt.Sprintf("%s (revision %d, %s)", what, d.Revision, d.Outcome)
}

func (g Grid) marks(deploys []satl.DeployMark) (marks []Mark) {
	for _, d := range deploys {
		if bar := g.bar(d.At); len(marks) == 0 || marks[len(marks)-1].Bar != bar {
			marks = append(marks, Mark{Bar: bar})
		}
		m := &marks[len(marks)-1]
		if m.Result != Failed {
			m.Result = resultOf(d.Outcome)
		}
		m.Titles = append(m.Titles, d.At.In(g.edges[0].Location()).Format(timeLayout+" MST")+": "+describe(d))
	}
	return marks
}
