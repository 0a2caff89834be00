// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
)

func TestProbedPortAgainstSockets(t *testing.T) {
	admin := healthcheck.Listener{Port: 2019, Loopback: true}
	for want, listening := range map[string][]healthcheck.Listener{
		"updating: starting; nothing listens on 8080":            {admin},
		"down: nothing listens on 8080; the task listens on 80":  {on80, admin},
		"down: the task listens on 8080 only over IPv6":          {{Port: 8080, IPv6Only: true}},
		"down: the task listens on 8080 only on its loopback":    {{Port: 8080, Loopback: true, IPv6Only: true}},
		"down: nothing listens on 8080; the task listens on 443": {{Port: 443}, {Port: 443, IPv6Only: true}},
	} {
		w := newWorld()
		w.Evidence[w.task(api.TaskStateStarting, 7, 6).ID] = refused(listening...)
		d := Of(w.Input)
		if got := fmt.Sprint(d.State, ": ", d.Summary); got != want || len(listening) == 1 && strings.Contains(d.Problem.Advice, "use its port") {
			t.Errorf("got  %s (%s)\nwant %s", got, d.Problem.Advice, want)
		}
	}
}

func TestWrongPortGetsTheRightOne(t *testing.T) {
	port := func(name string, target uint32) *api.PortConfig {
		return &api.PortConfig{Name: name, PublishedPort: 8102, TargetPort: target}
	}
	for want, published := range map[string]*api.PortConfig{
		"update --publish-rm 8080 --publish-add 8102:80 --health-port 80 web":           port("", 8080),
		"update --publish-rm 8080 --publish-add 127.0.0.1:8102:80 --health-port 80 web": port("@addresses=127.0.0.1", 8080),
		"update --health-port 80 web`.":                                                 port("", 80),
		"Also change the target of its published port to 80.":                           {PublishedPort: 8102, TargetPort: 8080, PublishMode: api.PublishModeHost},
	} {
		w := newWorld()
		old, _ := w.failed(unhealthy, 0)
		old.Endpoint = &api.Endpoint{Ports: []*api.PortConfig{published}}
		w.Evidence[old.ID] = refused(on80)
		if got := Of(w.Input).Problem.Advice; !strings.Contains(got, want) || strings.Contains(got, "start") {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
