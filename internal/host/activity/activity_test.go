// SPDX-License-Identifier: BSD-2-Clause

package activity

import (
	"testing"
	"time"
)

func TestUse(t *testing.T) {
	const s, ms, mib = time.Second, time.Millisecond, 1 << 20
	before := Sample{At: time.Unix(1e9, 0), Used: 60 * s, Waited: 60 * s, Bytes: 100 * mib}
	for name, c := range map[string]struct {
		now       Sample // 10 s later
		cpu, disk bool
	}{
		"it hangs":                    {now: before},
		"it answers 503, and logs":    {now: Sample{Used: 60*s + 100*ms, Waited: 61 * s, Bytes: 100*mib + 20_000}},
		"it computes":                 {now: Sample{Used: 61 * s, Waited: 60 * s, Bytes: 100 * mib}, cpu: true},
		"it has a low CPU limit":      {now: Sample{Used: 60*s + 100*ms, Waited: 69 * s, Bytes: 100 * mib}, cpu: true},
		"it reads from a slow disk":   {now: Sample{Used: 60 * s, Waited: 60 * s, Bytes: 101 * mib}, disk: true},
		"its disk does not answer":    {now: Sample{Used: 60 * s, Waited: 60 * s, Bytes: 100 * mib, Blocked: true}, disk: true},
		"a process took its counters": {now: Sample{Used: 5 * s, Waited: 60 * s, Bytes: mib}, cpu: true, disk: true},
	} {
		c.now.At = before.At.Add(10 * s)
		if cpu, disk := c.now.UsesCPU(before), c.now.UsesDisk(before); cpu != c.cpu || disk != c.disk {
			t.Errorf("%s: CPU %t and disk %t, want %t and %t", name, cpu, disk, c.cpu, c.disk)
		}
	}
}
