// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// answer is the outcome of one request. Lists of answers are sorted by their end.
type answer struct {
	begun, ended time.Time
	release      string
	err          error
}

// key names a row.
type key struct {
	server   server
	replicas int
	event    event
	system   system
	route    string
}

// figures are the measurements of an event on one route. Times count from the start of the command,
// and are 0 for what did not happen.
type figures struct {
	command   time.Duration
	firstPass time.Duration // of a new task's probe
	lastOld   time.Duration // the last answer of another release
	onlyNew   time.Duration // the first answer of the new release after that
	both      time.Duration // from the first new answer to the last old one
	requests  int
	failures  []failure
	mostTasks int
}

type failure struct {
	at  time.Duration
	err error
}

type row struct {
	key
	figures
}

// settled reports whether all requests of the last calm time got the release.
func settled(answers []answer, release string) bool {
	for _, a := range slices.Backward(answers) {
		if a.err != nil || a.release != release {
			return false
		}
		if answers[len(answers)-1].ended.Sub(a.ended) >= calm {
			return true
		}
	}
	return false
}

// evaluate returns the figures that follow from the answers during an event that began at begun.
func evaluate(answers []answer, e event, begun time.Time) figures {
	if e == first {
		answers = sinceFirstSuccess(answers)
	}
	f := figures{requests: len(answers)}
	var firstNew time.Duration
	for _, a := range answers {
		at := a.ended.Sub(begun)
		switch {
		case a.err != nil:
			f.failures = append(f.failures, failure{a.begun.Sub(begun), a.err})
		case a.release != e.release():
			f.lastOld, f.onlyNew = at, 0
		default:
			firstNew, f.onlyNew = cmp.Or(firstNew, at), cmp.Or(f.onlyNew, at)
		}
	}
	if firstNew > 0 {
		f.both = max(0, f.lastOld-firstNew)
	}
	return f
}

// sinceFirstSuccess drops the requests that failed because nothing was deployed yet.
func sinceFirstSuccess(answers []answer) []answer {
	i := slices.IndexFunc(answers, func(a answer) bool { return a.err == nil })
	if i < 0 {
		return answers
	}
	up := answers[i].ended
	return slices.DeleteFunc(slices.Clone(answers), func(a answer) bool { return a.err != nil && a.begun.Before(up) })
}

// summarize merges the rounds of each row, and sorts the rows. A row keeps the times of the round with
// the median command, the requests and failures of all rounds, and the most tasks of any.
func summarize(rounds []row) []row {
	byKey := map[key][]row{}
	for _, r := range rounds {
		byKey[r.key] = append(byKey[r.key], r)
	}
	var rows []row
	for _, k := range slices.SortedFunc(maps.Keys(byKey), compareKeys) {
		same := byKey[k]
		slices.SortFunc(same, func(a, b row) int { return cmp.Compare(a.command, b.command) })
		merged := same[len(same)/2]
		merged.requests, merged.failures = 0, nil
		for _, r := range same {
			merged.requests += r.requests
			merged.failures = append(merged.failures, r.failures...)
			merged.mostTasks = max(merged.mostTasks, r.mostTasks)
		}
		rows = append(rows, merged)
	}
	return rows
}

func compareKeys(a, b key) int {
	return cmp.Or(cmp.Compare(a.server, b.server), cmp.Compare(a.replicas, b.replicas), cmp.Compare(a.event, b.event),
		cmp.Compare(a.system, b.system), cmp.Compare(a.route, b.route))
}
