// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"testing"
	"time"

	"satld/executor/internal/stop"
)

func TestStopOverrideExpires(t *testing.T) {
	now, own := time.Now(), stop.Order{Grace: time.Minute, Planned: true}
	later := now.Add(time.Second)
	for override, want := range map[*StopOverride]stop.Order{
		nil:                              own,
		{Kill: true, Until: now}:         own,
		{Kill: true, Until: later}:       killNow,
		{Grace: time.Hour, Until: later}: {Grace: time.Hour, Planned: true},
	} {
		if got := override.apply(own, now); got != want {
			t.Errorf("%+v: got %+v, want %+v", override, got, want)
		}
	}
}
