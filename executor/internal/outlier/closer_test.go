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
