// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"fmt"
	"testing"

	"satld/internal/model/route"
)

func TestProbeFollowsTheRoute(t *testing.T) {
	for _, c := range []struct {
		labels    map[string]string
		published uint16
		want      string
	}{
		{map[string]string{labelHTTP: "/"}, 0, "0 [{Host shop.test}]"},
		{map[string]string{labelHTTP: "/"}, 80, "80 [{Host shop.test}]"},
		{map[string]string{labelHTTP: "/", route.LabelPort: "3000"}, 80, "3000 [{Host shop.test}]"},
		{map[string]string{labelHTTP: "/", route.LabelPort: "3000", labelPort: "9090", labelHeader + "host": "own"}, 80, "9090 [{Host own}]"},
		{map[string]string{ReadyPrefix + "http": "/", route.LabelPort: "3000"}, 0, "3000 [{Host shop.test}]"},
		{map[string]string{labelHTTPS: "/", route.LabelPort: "3000"}, 443, "443 []"},
	} {
		p, err := Resolve(Spec{Labels: c.labels, TargetPort: c.published, RouteHost: "shop.test"})
		if got := fmt.Sprint(p.Settings.Port, p.Settings.Header); err != nil || got != c.want {
			t.Errorf("%v: got %s, %v; want %s", c.labels, got, err, c.want)
		}
	}
}
