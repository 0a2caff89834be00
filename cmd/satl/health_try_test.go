// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/cmd/satl/internal/daemontest"
)

const tryWeb = "POST /satl/v1/services/web/health/try"

func TestTryOutput(t *testing.T) {
	t.Parallel()
	get := satl.ProbeTrial{Text: "GET /", Timeout: 3 * time.Second, Passed: true, Duration: 2100 * time.Microsecond, Outcome: "200", Output: "HTTP 200 OK"}
	check := satl.ProbeTrial{Text: "exit code 0 of: check\a", Readiness: true, Timeout: time.Second, ExitCode: 3, Phase: "exit", Output: "no \x1b[31mtable\r\n\nweb: 9 of 9 tasks passed\n"}
	passing := satl.TaskTrial{Name: "web.1", Node: "n1", Outdated: true, Probes: []satl.ProbeTrial{get}}
	failing := satl.TaskTrial{Name: "web.2", Node: "n2", Why: "starting: not ready", Probes: []satl.ProbeTrial{get, check}}
	lost := satl.TaskTrial{Name: "web.3", Node: "n3", Error: "node n3 is down"}
	try := func(answer any, code int, out, stderr []string, flags ...string) {
		t.Helper()
		d, _ := daemontest.Answering(t, map[string]any{tryWeb: answer})
		expect(t, d, code, out, stderr, append([]string{"health", "try", "web"}, flags...)...)
	}
	try(satl.Trial{Name: "web", Tasks: []satl.TaskTrial{lost, passing, failing}, Omitted: 2, Warnings: []string{"odd"}}, 1, []string{`Probe: GET /; timeout 3s
  web.1 on n1 (earlier version): passed in 2ms
      HTTP 200 OK
  web.2 on n2 (starting): passed in 2ms
      HTTP 200 OK

Readiness probe: exit code 0 of: check\a; timeout 1s
  web.2 on n2 (starting): failed in <1ms (phase: exit, code 3)
      no \x1b[31mtable

      web: 9 of 9 tasks passed

Not probed:
  web.3 on n3: node n3 is down

web: 1 of 3 tasks passed
2 more tasks left out`}, []string{"WARNING: odd"})
	try(satl.Trial{Tasks: []satl.TaskTrial{passing}}, 0, []string{`"Passed": true`}, nil, "--format", "json")
	try(satl.Trial{Tasks: []satl.TaskTrial{passing, lost}}, 2, []string{"1 of 2 tasks passed"}, nil)
	try(http.StatusConflict, 2, nil, []string{"it is refused"})
}

func TestTryAppliesFlagsLikeAnUpdate(t *testing.T) {
	t.Parallel()
	web := swarm.Service{ID: "web"}
	web.Spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{
		Image: "app:1", Healthcheck: &container.HealthConfig{Test: []string{"CMD", "old"}, Retries: 4},
		Labels: map[string]string{"satl.ready.http": "/ready", "satl.ready.http.pass": "200"},
	}
	d, body := daemontest.Answering(t, map[string]any{"GET /services/web": web, tryWeb: satl.Trial{}, "POST /services/web/update": swarm.ServiceUpdateResponse{}})
	flags := strings.Fields("--health-http /up --health-timeout 9s --ready-tcp 80 --container-label-add satl.health.http.header.Host=shop")
	expect(t, d, 0, nil, nil, slices.Concat([]string{"health", "try", "web", "--task", "web.2"}, flags)...)
	if body("POST /services/web/update") != "" {
		t.Fatal("the service was updated")
	}
	expect(t, d, 0, nil, nil, slices.Concat([]string{"service", "update", "-d", "web"}, flags)...)
	var tried satl.TryProbes
	var updated swarm.ServiceSpec
	if json.Unmarshal([]byte(body(tryWeb)), &tried) != nil || json.Unmarshal([]byte(body("POST /services/web/update")), &updated) != nil ||
		!reflect.DeepEqual(tried, satl.TryProbes{Spec: &updated, Tasks: []string{"web.2"}}) || updated.TaskTemplate.ContainerSpec.Labels["satl.ready.tcp"] != "80" {
		t.Errorf("tried %s\nupdated %s", body(tryWeb), body("POST /services/web/update"))
	}
	if expect(t, d, 0, nil, nil, "health", "try", "web"); body(tryWeb) != "{}" {
		t.Errorf("without flags: %s", body(tryWeb))
	}
	expect(t, d, 125, nil, []string{"unknown flag: --image"}, "health", "try", "web", "--image", "app:2")
	expect(t, d, 2, nil, []string{"a service has one probe"}, "health", "try", "web", "--health-tcp", "80", "--health-cmd", "x")
	expect(t, d, 2, nil, []string{"labels of probes begin with"}, "health", "try", "web", "--container-label-add", "a=b")
	expect(t, d, 2, nil, []string{"--watch is an option of 'satl health'"}, "health", "-w", "try", "web")
	expect(t, d, 2, nil, []string{"requires 1 argument"}, "health", "try")
}

func TestCommandReplacesProbeOfLabels(t *testing.T) {
	t.Parallel()
	web := swarm.Service{ID: "web"}
	web.Spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Labels: map[string]string{
		"satl.health.https": "/", "satl.health.port": "443", "satl.health.tls.ca": "/ca", "satl.health.action": "unroute", "satl.ready.tcp": "80",
	}}
	d, body := daemontest.Answering(t, map[string]any{"GET /services/web": web, "POST /services/web/update": swarm.ServiceUpdateResponse{}})
	expect(t, d, 0, nil, nil, "service", "update", "-d", "--health-cmd", "check", "web")
	if got := body("POST /services/web/update"); !strings.Contains(got, `"Labels":{"satl.health.action":"unroute","satl.ready.tcp":"80"}`) {
		t.Errorf("got %s", got)
	}
}

func TestHealthOfServiceNamedLikeSubcommand(t *testing.T) {
	t.Parallel()
	d, _ := daemontest.Answering(t, map[string]any{
		"GET /satl/v1/services/try/health": table(), "POST /satl/v1/services/try/health/try": satl.Trial{Name: "try"},
		"GET /satl/v1/services/explain/health": table(), "GET /satl/v1/services/explain": satl.Service{},
	})
	for _, name := range []string{"try", "explain"} {
		expect(t, d, 1, []string{"1 of 3 tasks serving"}, nil, "health", name)
		expect(t, d, 1, []string{"aaa\ntask2"}, nil, "health", "-q", name)
		expect(t, d, 1, []string{`"Desired": 3`}, nil, "health", name, "--no-trunc", "--format", "json")
	}
	expect(t, d, 0, []string{`"Omitted": 0`}, nil, "health", "-f", "json", "try", "try")
	expect(t, d, 0, []string{"No probe"}, nil, "health", "explain", "explain")

	d, _ = daemontest.Answering(t, nil)
	expect(t, d, 1, nil, []string{"'satl health explain' requires at least 1 argument"}, "health", "explain", "-w") // not --workdir
}
