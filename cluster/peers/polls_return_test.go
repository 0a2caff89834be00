// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPollsOfReturnedMachineSlowDown(t *testing.T) {
	settings := DefaultSettings()
	for since, want := range map[time.Duration]time.Duration{0: returnRetry, returnWindow: settings.Interval} {
		synctest.Test(t, func(t *testing.T) {
			p := polls{settings: settings, due: make(chan *observed)}
			n := &observed{peer: &Peer{Addr: "192.0.2.1:2377"}}
			n.seen = Observation{returned: true, misses: settings.FailureThreshold, asked: time.Now()}
			n.poll.back = time.Now().Add(-since)
			p.schedule(t.Context(), n, true)
			<-p.due
			if got := time.Since(n.seen.asked); got != want {
				t.Errorf("%v after the return, the next poll follows in %v, want %v", since, got, want)
			}
		})
	}
}
