// SPDX-License-Identifier: BSD-2-Clause

package load

import (
	"testing"
	"time"
)

func TestFailedReadingsKeepTheLastResult(t *testing.T) {
	begun := time.Now()
	busy, hanging := Meter{last: Reading{At: begun}, answered: begun}, Meter{last: Reading{At: begun}}
	for after := time.Second; after < 2*missLimit; after += time.Second {
		now := begun.Add(after)
		busy.Miss(now)
		hanging.Miss(now)
		if want := after < missLimit-time.Second+Memory; busy.Answering(now) != want {
			t.Fatalf("after %v, a busy task answers: %t", after, !want)
		}
		if hanging.Answering(now) {
			t.Fatalf("after %v, a hanging task answers", after)
		}
	}
}
