// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"net/netip"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/host/sockets"
	"satld/internal/model/condition"
)

// The task listens on the wrong port for 5 minutes.
func TestClosedPortIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		corrected := time.Now().Add(5 * time.Minute)
		b := newBench(t, func(b *bench) {
			b.nets = &fakeNetworks{j: b.j, servers: func() []sockets.Server {
				port := uint16(3000)
				if time.Now().After(corrected) {
					port = 80
				}
				return []sockets.Server{{Proto: "tcp", Addr: netip.AddrPortFrom(netip.Addr{}, port)}}
			}}
		})
		defer b.close()
		task := webTask(everySecond(30))
		task.Endpoint = &api.Endpoint{Ports: []*api.PortConfig{{TargetPort: 80, PublishedPort: 8080, PublishMode: api.PublishModeHost}}}
		c := prepared(t, b, task)
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		closed := &condition.Ports{
			Closed: []condition.ClosedPort{{Proto: "tcp", Published: 8080, Target: 80}}, Instead: []uint16{3000}, Since: time.Now().Add(2 * time.Second).UTC(),
		}
		expect := func(at time.Time, want *condition.Ports) {
			t.Helper()
			time.Sleep(time.Until(at))
			synctest.Wait()
			if s := b.node.List()[0]; !reflect.DeepEqual(s.Condition.Ports, want) || !s.Serving {
				t.Fatalf("closed ports %+v, want %+v; not serving: %q", s.Condition.Ports, want, s.NotServing)
			}
		}
		expect(closed.Since, closed)
		expect(corrected, closed)
		expect(corrected.Add(15*time.Second), nil)
	})
}
