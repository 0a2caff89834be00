// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"slices"
	"testing"
	"time"
)

func TestTargets(t *testing.T) {
	const s = time.Second
	of := func(srv server, sys system, replicas int, e event, f figures) row {
		return row{key{srv, replicas, e, sys, sys.String()}, f}
	}
	rows := []row{
		of(slow, satld, 6, update, figures{command: 99 * s}),
		of(quick, nginx, 6, update, figures{command: 99 * s}),
		of(quick, satld, 6, update, figures{command: 30 * s}),
		of(quick, swarm, 6, update, figures{command: 40 * s}),
		of(quick, satld, 20, update, figures{command: 60 * s}),
		of(quick, satld, 6, rollback, figures{command: 20 * s, lastOld: 4 * s}),
		of(quick, satld, 1, update, figures{firstPass: 5 * s, lastOld: 8 * s, both: s}),
	}
	var values []float64
	var results []string
	for _, target := range targets(rows) {
		values, results = append(values, target.figure), append(results, target.result())
	}
	if want := []float64{0.75, 0.75, 2, 4, 3, 1}; !slices.Equal(values, want) {
		t.Errorf("got %v, want %v", values, want)
	}
	if want := []string{"met", "MISSED", "MISSED", "met", "MISSED", "met"}; !slices.Equal(results, want) {
		t.Errorf("got %v, want %v", results, want)
	}
	if got := targets(rows[:3]); len(got) > 0 {
		t.Errorf("without the rows to compare with: got %v", got)
	}
}

func TestOnlySatldMustLoseNoRequest(t *testing.T) {
	for sys, want := range map[system]bool{satld: true, nginx: true, swarm: false, compose: false} {
		err := lostRequests([]row{{}, {key{system: sys}, figures{failures: []failure{{1, errRefused}}}}})
		if (err != nil) != want {
			t.Errorf("%s: got %v, want an error: %t", sys, err, want)
		}
	}
}
