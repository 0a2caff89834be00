// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/executor"
)

func TestAwaitEarlyLog(t *testing.T) {
	for name, test := range map[string]struct {
		age, endsIn, want time.Duration
		autoRemove        bool
	}{
		"short command":  {endsIn: earlyLogAge / 4, want: earlyLogAge / 4},
		"new server":     {age: earlyLogAge / 2, endsIn: time.Hour, want: earlyLogAge / 2},
		"old server":     {age: time.Minute, endsIn: time.Hour},
		"clock set back": {age: -time.Minute, endsIn: time.Hour},
		"--rm":           {endsIn: time.Hour, autoRemove: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			begin := time.Now()
			var c executor.Snapshot
			c.State, c.Started, c.HostConfig = executor.Running, begin.Add(-test.age), &container.HostConfig{AutoRemove: test.autoRemove}
			awaitEarlyLog(t.Context(), c, func(string) (executor.Snapshot, error) {
				if time.Since(begin) >= test.endsIn {
					c.State = executor.Exited
				}
				return c, nil
			})
			if got := time.Since(begin); got < test.want || got > test.want+earlyLogPeriod {
				t.Errorf("%s: waited %s, want %s", name, got, test.want)
			}
		})
	}
}
