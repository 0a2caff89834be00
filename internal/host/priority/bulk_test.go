// SPDX-License-Identifier: BSD-2-Clause

package priority

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestBulkSharesTheCPU(t *testing.T) {
	for _, c := range []struct {
		name   string
		others time.Duration // how long they run at each yield
		yields int           // in a second of work
	}{
		{"idle tasks", 0, 50},
		{"short requests", 5 * time.Millisecond, 50},
		{"busy tasks", 500 * time.Millisecond, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			var b Bulk
			yields := 0
			for range 1000 {
				b.pause(func() {
					yields++
					time.Sleep(c.others)
				})
				time.Sleep(time.Millisecond)
			}
			if yields != c.yields {
				t.Errorf("%s: %d yields, want %d", c.name, yields, c.yields)
			}
		})
	}
}
