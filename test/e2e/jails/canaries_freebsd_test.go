// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/rolloutstate"
	"satld/internal/model/traits"
	"satld/swarmspec"
	"satld/test/jailtest"
)

// A canary without traffic stays out of pf's pool, also over a restart of the daemon, and the switch to it loses no request.
func TestBlueGreen(t *testing.T) {
	const port = 18097
	d := newDaemon(t, asChild)
	client := newClient(t)
	spec := webSpec(port)
	spec.Mode.Replicated.Replicas = new(uint64(1))
	spec.Labels = map[string]string{traits.LabelCanaries: "all", swarmspec.LabelCanaryTraffic: "none"}
	spec.UpdateConfig = &swarm.UpdateConfig{Monitor: time.Second}
	d.create(spec)
	var blue []string
	d.await("the task", func() bool { _, blue = d.tasks("web"); return len(blue) == 1 })
	inspect := func() swarm.Service {
		service, _, err := d.ServiceInspectWithRaw(t.Context(), "web", swarm.ServiceInspectOptions{})
		jailtest.Must(t, err)
		return service
	}
	answeredBy := func(container string) {
		t.Helper()
		for range 4 {
			get := fmt.Sprintf(`printf 'GET / HTTP/1.0\r\n\r\n' | jexec %s nc %s %d`, client.Name, hostEnd.Addr(), port)
			if got := run(t, "sh", "-c", get); !strings.Contains(got, container[:12]) {
				t.Fatalf("the answer is not from %s: %s", container, got)
			}
		}
	}
	defer startLoad(t, client, port)()

	service := inspect()
	service.Spec.TaskTemplate.ForceUpdate++
	_, err := d.ServiceUpdate(t.Context(), service.ID, service.Version, service.Spec, swarm.ServiceUpdateOptions{})
	jailtest.Must(t, err)
	d.await("the hold", func() bool {
		return rolloutstate.FromAPI(inspect().UpdateStatus).Phase == rolloutstate.AwaitingPromotion
	})
	answeredBy(blue[0])
	d.kill()
	d.run()
	answeredBy(blue[0])

	promote, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://satl/satl/v1/services/web/promote", nil)
	jailtest.Must(t, err)
	d.await("the promotion", func() bool {
		resp, err := d.HTTPClient().Do(promote)
		jailtest.Must(t, err)
		defer resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
	var green []string
	d.await("the end of the old task", func() bool { _, green = d.tasks("web"); return len(green) == 1 && !slices.Equal(green, blue) })
	answeredBy(green[0])
}
