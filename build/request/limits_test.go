// SPDX-License-Identifier: BSD-2-Clause

package request

import (
	"reflect"
	"testing"

	"satld/internal/model/resources"
)

func TestLimits(t *testing.T) {
	for _, want := range []Cgroup{{}, {Parent: "/a"}, {Parent: "/a", Limits: resources.Limits{MemoryBytes: 5, CPUs: "0-1"}}, {Limits: resources.Limits{CPUShares: 2}}} {
		encoded, err := want.encode()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := DecodeCgroup(encoded); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, %v, want %+v", encoded, got, err, want)
		}
	}
	if _, err := DecodeCgroup(limitsPrefix + "x"); err == nil {
		t.Error("invalid limits are accepted")
	}
}
