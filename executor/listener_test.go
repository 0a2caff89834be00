// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/host/sockets"
	"satld/internal/model/policy"
)

func TestNoListenerIsReported(t *testing.T) {
	for name, c := range map[string]struct {
		proto, addr            string
		from, until            int // the looks that find the socket; until 0 is no limit
		published, plain, want bool
	}{
		"only on loopback":   {proto: "tcp", addr: "127.0.0.1:80", want: true},
		"DNS query":          {proto: "udp", addr: "0.0.0.0:40000", from: 3, until: 3, want: true},
		"idle server":        {proto: "tcp", addr: "[::]:50051"},
		"slow start":         {proto: "tcp", addr: "0.0.0.0:80", from: 10},
		"has listened":       {proto: "tcp", addr: "0.0.0.0:80", until: 1},
		"UDP server":         {proto: "udp", addr: "0.0.0.0:51820"},
		"published port":     {proto: "tcp", addr: "127.0.0.1:80", published: true},
		"without the preset": {proto: "tcp", addr: "127.0.0.1:80", plain: true},
		"unknown":            {},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, task, look := newBench(t), webTask(nil), 0
			defer b.close()
			if c.addr != "" {
				b.nets.servers = func() []sockets.Server {
					if look++; look < c.from || c.until > 0 && look > c.until {
						return nil
					}
					return []sockets.Server{{Proto: c.proto, Addr: netip.MustParseAddrPort(c.addr)}}
				}
			}
			if !c.published {
				task.Endpoint = nil
			}
			if !c.plain {
				task.ServiceAnnotations.Labels = map[string]string{policy.Label: policy.Production}
			}
			if err := prepared(t, b, task).Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Minute)
			if got := b.node.List()[0].Condition.NoListener; got != c.want {
				t.Errorf("%s: NoListener is %t", name, got)
			}
		})
	}
}
