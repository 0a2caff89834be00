// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"reflect"
	"testing"
	"time"
)

var (
	epoch      = time.Unix(1000, 0)
	errRefused = errors.New("refused")
)

// timeline returns one answer for each second from 1 on. A digit is a release, and x a failure.
func timeline(text string) []answer {
	var answers []answer
	for i, c := range text {
		ended := epoch.Add(time.Duration(i+1) * time.Second)
		a := answer{begun: ended, ended: ended, release: "v" + string(c)}
		if c == 'x' {
			a.release, a.err = "", errRefused
		}
		answers = append(answers, a)
	}
	return answers
}

func TestEvaluate(t *testing.T) {
	const s = time.Second
	for _, tc := range []struct {
		name    string
		event   event
		answers string
		want    figures
	}{
		{"a switch", update, "1122", figures{lastOld: 2 * s, onlyNew: 3 * s, requests: 4}},
		{"both answer", update, "121122", figures{lastOld: 4 * s, onlyNew: 5 * s, both: 2 * s, requests: 6}},
		{"an outage", update, "1x2", figures{lastOld: s, onlyNew: 3 * s, requests: 3, failures: []failure{{2 * s, errRefused}}}},
		{"an update that fails from its start", update, "x2", figures{onlyNew: 2 * s, requests: 2, failures: []failure{{s, errRefused}}}},
		{"a rollback", rollback, "21211", figures{lastOld: 3 * s, onlyNew: 4 * s, both: s, requests: 5}},
		{"a first deploy", first, "xx11", figures{onlyNew: 3 * s, requests: 2}},
		{"a first deploy that fails later", first, "x1x1", figures{onlyNew: 2 * s, requests: 3, failures: []failure{{3 * s, errRefused}}}},
	} {
		if got := evaluate(timeline(tc.answers), tc.event, epoch); !reflect.DeepEqual(got, tc.want) {
			t.Errorf("%s: got %+v, want %+v", tc.name, got, tc.want)
		}
	}
}

func TestRequestFromBeforeTheFirstAnswerMayFailAfterIt(t *testing.T) {
	answers := timeline("1x1")
	answers[1].begun = epoch
	if got := evaluate(answers, first, epoch); len(got.failures) > 0 {
		t.Errorf("failures: %v", got.failures)
	}
}

func TestSettled(t *testing.T) {
	for answers, want := range map[string]bool{"": false, "22": false, "222": true, "1x222": true, "2122": false, "2x22": false, "2221": false} {
		if got := settled(timeline(answers), "v2"); got != want {
			t.Errorf("%q: got %t, want %t", answers, got, want)
		}
	}
}

func TestSummarizeKeepsTheWorstOfAllRounds(t *testing.T) {
	one, six := key{replicas: 1}, key{replicas: 6}
	lost := []failure{{1, errRefused}}
	got := summarize([]row{
		{six, figures{command: 9, requests: 1, failures: lost, mostTasks: 7}},
		{six, figures{command: 1, requests: 1, mostTasks: 8}},
		{one, figures{command: 2}},
		{six, figures{command: 5, lastOld: 4, requests: 1, mostTasks: 7}},
	})
	want := []row{{one, figures{command: 2}}, {six, figures{command: 5, lastOld: 4, requests: 3, failures: lost, mostTasks: 8}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
