// SPDX-License-Identifier: BSD-2-Clause

package spec

import (
	"slices"
	"testing"
)

func TestMergeEnv(t *testing.T) {
	for _, tc := range []struct{ base, over, want []string }{
		{[]string{"PATH=/bin", "A=1"}, []string{"A=2", "B=3"}, []string{"PATH=/bin", "A=2", "B=3"}},
		{[]string{"PATH=/bin", "A=1", "B=2"}, []string{"A"}, []string{"PATH=/bin", "A", "B=2"}},
		{[]string{"PATH=/bin", "A=1", "B=2", "C=3"}, []string{"A", "C=4"}, []string{"PATH=/bin", "A", "B=2", "C=4"}},
		{nil, []string{"A="}, []string{"PATH=" + DefaultPath, "A="}},
	} {
		if got := mergeEnv(tc.base, tc.over); !slices.Equal(got, tc.want) {
			t.Errorf("%q over %q: %q, want %q", tc.over, tc.base, got, tc.want)
		}
	}
	if got := setVariables([]string{"A", "B=2", "C="}); !slices.Equal(got, []string{"B=2", "C="}) {
		t.Errorf("variables with a value: %q", got)
	}
}
