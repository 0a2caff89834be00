// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"testing"
	"time"
)

// nginx exits if a name does not resolve when it starts. A stack with nginx and its upstream
// converges all the same, and with a start order nginx starts only once.
func TestNginxInStack(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	archive, err := nginxImage()
	skipWithoutPackages(t, err)
	d := s.nodes[0]
	d.docker("load", "-q", "-i", archive)
	d.docker("stack", "deploy", "-q", "--detach", "--resolve-image", "never", "-c", "testdata/proxies/stack.yaml", "site")
	for _, port := range []string{":8081", ":8082"} {
		eventually(t, time.Minute, "nginx serves web on port "+port, func() bool { _, err := s.fetch(s.addr(0) + port); return err == nil })
	}
	if tasks := d.tasks("site_ordered"); len(tasks) != 1 {
		t.Errorf("nginx with a start order has had %d tasks: %s", len(tasks), d.docker("service", "logs", "site_ordered"))
	}
}
