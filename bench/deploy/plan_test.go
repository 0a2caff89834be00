// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"reflect"
	"testing"
)

func TestPlan(t *testing.T) {
	all := []event{first, update, rollback, migration}
	for _, tc := range []struct {
		systems, sizes, servers, events string
		want                            []project
	}{
		{"swarm", "", "slow", "", []project{{swarm, slow, 1, all}, {swarm, slow, 6, all}, {swarm, slow, 20, all[:3]}}},
		{"nginx", "", "quick", "rollback", []project{{nginx, quick, 1, all[:3]}, {nginx, quick, 6, all[:3]}}},
		{"nginx", "20", "quick", "migration", []project{{nginx, quick, 20, []event{first, migration}}}},
		{"compose,satld", "3,3", "quick", "first", []project{{satld, quick, 3, all[:1]}, {compose, quick, 3, all[:1]}}},
	} {
		got, err := plan(tc.systems, tc.sizes, tc.servers, tc.events)
		if err != nil || !reflect.DeepEqual(got, tc.want) {
			t.Errorf("%+v: got %v, %v", tc, got, err)
		}
	}
}

func TestPlanRefusesUnknownWords(t *testing.T) {
	for _, lists := range [][4]string{{0: "nomad"}, {1: "0"}, {1: "six"}, {2: "fast"}, {3: "update,"}} {
		if _, err := plan(lists[0], lists[1], lists[2], lists[3]); err == nil {
			t.Errorf("%q: no error", lists)
		}
	}
}
