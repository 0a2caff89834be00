// SPDX-License-Identifier: BSD-2-Clause

package request

import (
	"reflect"
	"testing"

	"satld/internal/model/resources"
)

func TestLimits(t *testing.T) {
	for _, want := range []limited{{}, {Parent: "/a"}, {Parent: "/a", Limits: resources.Limits{MemoryBytes: 5, CPUs: "0-1"}}, {Limits: resources.Limits{CPUShares: 2}}} {
		encoded, err := want.encode()
		if err != nil {
			t.Fatal(err)
		}
		parent, l, err := DecodeLimits(encoded)
		if got := (limited{Parent: parent, Limits: l}); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, %v, want %+v", encoded, got, err, want)
		}
	}
	if _, _, err := DecodeLimits(limitsPrefix + "x"); err == nil {
		t.Error("invalid limits are accepted")
	}
}
