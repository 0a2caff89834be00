// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"net/netip"
	"testing"
)

func TestCanaryNames(t *testing.T) {
	canary := func(b *Backend) { b.Canary, b.Slot = true, 2 }
	standby := func(b *Backend) { b.Canary, b.Standby, b.Slot = true, true, 2 }
	fit := func(b *Backend) { b.Fit = true }
	tab := table(t,
		task(2, serving, alias("www")),
		task(3, canary, serving, alias("www")),
		task(4, standby, fit, notReady, alias("www")),
		task(5, standby, notReady, alias("www")),
		task(6, canary, unhealthy, failOpen),
		task(7, service("db"), serving),
	)
	for name, want := range map[string]string{
		"web":        "[10.88.0.2 10.88.0.3] true",
		"tasks.web":  "[10.88.0.2 10.88.0.3] true",
		"web.2":      "[10.88.0.2 10.88.0.3] true",
		"canary.web": "[10.88.0.3 10.88.0.4] true",
		"Canary.WWW": "[10.88.0.3 10.88.0.4] true",
		"canary.db":  "[] false",
	} {
		if got := fmt.Sprint(tab.Lookup(netip.MustParseAddr("127.0.0.1"), name)); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}
