// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"path/filepath"
	"testing"

	"satld/test/e2e/internal/harness"
)

const boundProject = `services:
  web:
    image: app:1
    command: [/app, -udp, ":53"]
    deploy: {update_config: {monitor: 1s}}
    ports:
      - "8000:80"
      - "${UNSET_ADDRESS:-127.0.0.1}:8001-8002:80"
      - "[::1]:8002:80"
      - "10.77.0.2:8003:80"
      - {host_ip: 127.0.0.1, published: 8004, target: 53, protocol: udp}
      - "127.0.0.1::80"
`

func TestPortsOnOneAddress(t *testing.T) {
	harness.RequireTunnels(t)
	requireIPv6(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	d := s.Nodes[0]
	file := filepath.Join(d.Dir, "compose.yaml")
	harness.WriteFile(t, file, boundProject)
	for _, deploy := range []string{"compose -p shop -f " + file + " up", "stack deploy --detach=false -c " + file + " -c " + file + " shop"} {
		d.ExpectSatl(0, "", deploy)
		s.AwaitOnly("tcp", "8000", "127.0.0.1", "::1", s.Addr(0), s.Addr(1))
		s.AwaitOnly("tcp", "8001", "127.0.0.1")
		s.AwaitOnly("tcp", "8002", "127.0.0.1", "::1")
		s.AwaitOnly("tcp", "8003", s.Addr(1))
		s.AwaitOnly("udp", "8004", "127.0.0.1")
		s.AwaitOnly("tcp", "30000", "127.0.0.1")
	}

	// A port that was open is closed, and the others keep their addresses.
	d.ExpectSatl(0, "", "service update -d --publish-add 127.0.0.1:8000:80 --publish-rm 53/udp shop_web")
	s.AwaitOnly("tcp", "8000", "127.0.0.1")
	s.AwaitOnly("tcp", "8003", s.Addr(1))

	// satld serves this port itself.
	d.ExpectSatl(0, "", "service create -d --name proxied -p 127.0.0.1:8005:81 --publish-proxy-protocol v2 app:1 /app -proxied :81")
	s.AwaitOnly("tcp", "8005", "127.0.0.1")
}
