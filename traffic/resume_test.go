// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"satld/traffic/redirect"
)

// resumer is a packet filter that serves ports itself.
type resumer struct {
	fakeFilter
	resumed []redirect.Pool
}

func (*resumer) AwaitPorts(context.Context, []redirect.Port) error { return nil }
func (*resumer) Taken() []string                                   { return nil }

func (r *resumer) Resume(_ context.Context, rules redirect.Rules) error {
	r.resumed = rules.Pools
	return nil
}

// Ports that only a running daemon serves do not wait for reports of other nodes.
func TestResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &resumer{}
		table := New(Config{Redirector: f, Forwarder: f, SettleRemote: 5 * time.Second})
		sick := remoteBackend("b", "10.89.1.3", false)
		sick.ServiceID, sick.Ports[0].Published, sick.Unhealthy, sick.FailOpen = "s2", 8081, true, true
		for _, b := range []Backend{remoteBackend("a", "10.89.1.2", true), sick} {
			if err := table.Put(t.Context(), b); err != nil {
				t.Fatal(err)
			}
		}
		table.Settled()
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- table.Run(ctx) }()
		synctest.Wait()
		// For each address family.
		if len(f.resumed) != 4 || len(f.resumed[0].Endpoints) != 1 || len(f.resumed[1].Endpoints) != 0 {
			t.Errorf("resumed with %+v, want the serving task and an empty pool", f.resumed)
		}
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
