// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck/taskhealth"
	"satld/internal/model/route"
)

func TestRoutePort(t *testing.T) {
	const byHTTP = "satl.health.http"
	for name, c := range map[string]struct {
		labels                 map[string]string
		published, image, want uint16
		unprobed               bool
	}{
		"the label":                 {labels: map[string]string{route.LabelPort: "1", "satl.health.tcp": "2"}, image: 3, want: 1, unprobed: true},
		"the label, for both":       {labels: map[string]string{route.LabelPort: "1", byHTTP: "/"}, published: 2, want: 1},
		"the probe":                 {labels: map[string]string{"satl.health.tcp": "2"}, image: 3, want: 2},
		"the readiness probe":       {labels: map[string]string{"satl.ready.tcp": "2"}, image: 3, want: 2},
		"a probe of the published":  {labels: map[string]string{byHTTP: "/"}, published: 2, image: 3, want: 2},
		"no probe over TLS":         {labels: map[string]string{"satl.health.https": "/"}, published: 443, image: 3, want: 3, unprobed: true},
		"the image":                 {labels: map[string]string{byHTTP: "/"}, image: 3, want: 3},
		"the sockets":               {labels: map[string]string{byHTTP: "/"}, want: 4},
		"the sockets, and no probe": {want: 4, unprobed: true},
	} {
		r := Record{
			TaskID: "t", ProbePort: c.published, Config: &container.Config{Labels: c.labels},
			Routing: Routing{Routed: true, ProbeHost: "shop.test", ImagePort: c.image, FoundPort: 4},
		}
		if _, err := r.Probe(); err != nil || r.Route() != (taskhealth.Route{Exists: true, Port: c.want, Unprobed: c.unprobed}) || r.SeeksPort() != (c.want == 4) {
			t.Errorf("%s: %+v, seeks %t, %v", name, r.Route(), r.SeeksPort(), err)
		}
		if r.Phase = PhaseServing; r.SeeksPort() {
			t.Errorf("%s: a port that serves may still change", name)
		}
	}
}

func TestOnlyExposedPort(t *testing.T) {
	for list, want := range map[string]uint16{"": 0, "80/tcp": 80, "80": 80, "80 80/tcp 443/udp": 80, "80/tcp 443/tcp": 0, "80/tcp 90-99/tcp": 0} {
		exposed := map[string]struct{}{}
		for name := range strings.FieldsSeq(list) {
			exposed[name] = struct{}{}
		}
		if got := OnlyExposedPort(exposed); got != want {
			t.Errorf("%q: got %d, want %d", list, got, want)
		}
	}
}
