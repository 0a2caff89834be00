// SPDX-License-Identifier: BSD-2-Clause

package stop

import (
	"slices"
	"testing"
	"time"

	"satld/internal/host/sockets"
)

func TestShrinkingQueueIsInUse(t *testing.T) {
	old, now := []sockets.Conn{{Inbound: true, Unanswered: true, Idle: 2 * answerTime}}, time.Unix(1000, 0)
	for left, inUse := range map[int]bool{3: false, 2: true, 0: false} {
		var a audience
		a.observe(sockets.Sample{Conns: slices.Repeat(old, 3)}, now.Add(-poll))
		a.observe(sockets.Sample{Conns: slices.Repeat(old, left)}, now)
		if got := a.leavesAt(QuietTime).After(now); got != inUse {
			t.Errorf("%d of 3 requests are left: in use %t", left, got)
		}
	}
}
