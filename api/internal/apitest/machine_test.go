// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"net/netip"
	"testing"
	"time"

	engine "satld/api"
	"satld/internal/host/porthealth"
	"satld/internal/model/shutdown"
)

// Other paths answer every OPTIONS request with 200, which a load balancer would take for health.
func TestHealthForLoadBalancers(t *testing.T) {
	f := newFixture(t, func(c *engine.Config) {
		c.Apps = fakeApps{}
		c.Ports = &porthealth.Checker{OutOfService: func() string { return "" }, Endpoints: func(p porthealth.Port) ([]netip.AddrPort, bool) {
			return map[string][]netip.AddrPort{"53/udp": {netip.MustParseAddrPort("192.0.2.1:53")}}[p.String()], true
		}}
	})
	for path, status := range map[string]int{"ports/53/udp": 200, "ports/53": 503, "ports/dns": 400, "apps/shop": 503} {
		for _, method := range []string{"GET", "HEAD", "OPTIONS"} {
			f.must(t, status, method, "/satl/v1/"+path+"/health", "")
		}
	}
}

func TestShutdownRequest(t *testing.T) {
	asked := make(chan shutdown.Request, 1)
	f := newFixture(t, func(c *engine.Config) {
		c.Shutdown = func(_ context.Context, r shutdown.Request) error { asked <- r; return nil }
	})
	f.refused(t, 400, "10s or more", "POST", "/satl/v1/shutdown?timeout=1s", "")
	f.refused(t, 400, `invalid notice "soon"`, "POST", "/satl/v1/shutdown?notice=soon", "")
	f.must(t, 204, "POST", "/satl/v1/shutdown?timeout=2m", "")
	if r := <-asked; r.Timeout == nil || *r.Timeout != 2*time.Minute || r.Notice != nil {
		t.Errorf("got %+v", r)
	}
}
