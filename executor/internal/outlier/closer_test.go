// SPDX-License-Identifier: BSD-2-Clause

package outlier

import (
	"testing"
	"time"

	"satld/internal/host/sockets"
)

func TestUnused(t *testing.T) {
	for conn, want := range map[sockets.Conn]bool{
		{Idle: time.Hour}:                   true,
		{Idle: time.Second}:                 false,
		{Idle: time.Hour, Unread: 1}:        false,
		{Idle: time.Hour, Unsent: 1}:        false,
		{Idle: time.Hour, Unanswered: true}: false,
	} {
		if got := Unused(conn, time.Minute); got != want {
			t.Errorf("Unused(%+v) = %t, want %t", conn, got, want)
		}
	}
}

func TestBusyTaskKeepsItsQueue(t *testing.T) {
	c := Closer{Since: start, Limit: time.Second, Busy: true}
	for i := range 10 {
		if due, last := c.Due([]sockets.Conn{{Unread: 100, Unanswered: true}}, start.Add(time.Duration(i)*time.Second)); len(due) > 0 || last {
			t.Fatalf("closed after %d s", i)
		}
	}
}
