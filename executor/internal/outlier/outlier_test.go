// SPDX-License-Identifier: BSD-2-Clause

package outlier

import (
	"net/netip"
	"testing"
	"time"

	"satld/internal/host/sockets"
)

var start = time.Unix(1000, 0)

func TestCloser(t *testing.T) {
	const limit, ms = 20 * time.Second, time.Millisecond
	type at = time.Duration // since the withdrawal
	for _, c := range []struct {
		name string
		conn func(t at) sockets.Conn
		want at
	}{
		{"idle", func(t at) sockets.Conn { return sockets.Conn{Idle: time.Minute + t, Asked: time.Minute + t} }, SampleEvery},
		{"busy with short requests", func(at) sockets.Conn { return sockets.Conn{Idle: ms, Asked: ms, Tied: true} }, SampleEvery},
		{"a request of 8 s", func(t at) sockets.Conn {
			return sockets.Conn{Idle: t % (8 * time.Second), Asked: t + ms, Unanswered: t < 8*time.Second}
		}, 8*time.Second + pause},
		{"a slow request right after an answer", func(t at) sockets.Conn { return sockets.Conn{Idle: t + ms, Asked: t + ms, Tied: true} }, limit},
		{"a download", func(t at) sockets.Conn { return sockets.Conn{Idle: 10 * ms, Asked: time.Second + t} }, limit},
		{"a slow reader", func(t at) sockets.Conn { return sockets.Conn{Idle: t, Asked: t / 2, Unsent: 9} }, limit},
		{"frozen", func(t at) sockets.Conn { return sockets.Conn{Unanswered: true, Unread: 1 + int(t/ms)} }, pause},
		{"an upload", func(t at) sockets.Conn { return sockets.Conn{Unanswered: true, Unread: 2 - int(t/SampleEvery%2)} }, limit},
		{"FreeBSD, busy", func(at) sockets.Conn { return sockets.Conn{Idle: 10 * ms, Asked: -1} }, 2 * SampleEvery},
		{"FreeBSD, idle or waiting", func(t at) sockets.Conn { return sockets.Conn{Idle: t, Asked: -1} }, limit},
		{"FreeBSD, a request from 4 s to 8 s", func(t at) sockets.Conn { return sockets.Conn{Idle: t % (4 * time.Second), Asked: -1} }, 8 * time.Second},
	} {
		closer, got := Closer{Since: start, Limit: limit}, at(0)
		for ; got <= limit; got += SampleEvery {
			conn := c.conn(got)
			conn.Remote = netip.MustParseAddrPort("10.0.0.9:1234")
			if due, _ := closer.Due([]sockets.Conn{conn}, start.Add(got)); len(due) > 0 {
				break
			}
		}
		if got != c.want {
			t.Errorf("%s: closed after %v, want %v", c.name, got, c.want)
		}
	}
}
