// SPDX-License-Identifier: BSD-2-Clause

package logs

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/executor"
	"satld/jail"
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

// TestRemainingRemoteLogs checks that a new subscription covers everything that may be
// missing, except from removed tasks.
func TestRemainingRemoteLogs(t *testing.T) {
	at := func(sec int64) time.Time { return time.Unix(sec, 0) }
	none := time.Time{}
	for name, c := range map[string]struct {
		last        map[string]time.Time
		since       time.Time
		tail        int
		there       string
		wantSince   time.Time
		wantedLines int
	}{
		"nothing was read":            {nil, at(5), 7, "", at(5), 7},
		"nothing, of nothing so far":  {nil, none, 0, "", at(50), -1},
		"nothing so far, but later":   {nil, at(60), 0, "", at(60), -1},
		"as far as the slowest":       {map[string]time.Time{"a": at(70), "b": at(80)}, none, -1, "ab", at(70), -1},
		"but not one that is gone":    {map[string]time.Time{"a": at(70), "b": at(80)}, none, 7, "b", at(80), -1},
		"all are gone":                {map[string]time.Time{"a": at(70), "b": at(80)}, none, -1, "", at(80), -1},
		"and never before it was due": {map[string]time.Time{"a": at(70)}, at(60), 0, "a", at(70), -1},
	} {
		r := remoteProgress{started: at(50), last: c.last}
		o := r.remaining(options{query: jail.LogQuery{Since: c.since, Tail: c.tail, Follow: true}}, func(id string) bool { return strings.Contains(c.there, id) })
		if !o.query.Since.Equal(c.wantSince) || o.query.Tail != c.wantedLines {
			t.Errorf("%s: since %v, tail %d", name, o.query.Since, o.query.Tail)
		}
	}
}
