// SPDX-License-Identifier: BSD-2-Clause

package filterlimits

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestWarnsNearTheLimit(t *testing.T) {
	for count, want := range map[string]int{"799\n": 0, "800\n": 1, "1000\n": 1} {
		all, err := readConntrack(fstest.MapFS{"nf_conntrack_count": {Data: []byte(count)}, "nf_conntrack_max": {Data: []byte("1000\n")}})
		if got := warnings(all); err != nil || len(got) != want || want > 0 && !strings.Contains(got[0].Text, "nf_conntrack_max=4000") {
			t.Errorf("with %q: %v, %v", count, got, err)
		}
	}
}
