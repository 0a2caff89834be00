// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"satld/executor"
)

func TestMisspelledLabels(t *testing.T) {
	for name, want := range map[string]string{
		"satl.healthcheck.http":        "container label satl.health.http?",
		"satl.heath.http":              "container label satl.health.http?",
		"Satl.Health.HTTP":             "container label satl.health.http?",
		" satl.health.http":            "container label satl.health.http?",
		"\ufeffsatl.health.tcp":        "container label satl.health.tcp?",
		`"satl.health.tcp`:             "container label satl.health.tcp?",
		"stal.health.http":             "container label satl.health.http?",
		"satld.health.http":            "container label satl.health.http?",
		"SATL_HEALTH_HTTP":             "container label satl.health.http?",
		"com.satl.health.http":         "container label satl.health.http?",
		"satl.health":                  "container label satl.health.http?",
		"satl.heath.http.header.Host":  "container label satl.health.http.header.host?",
		"satl.jails.allow.raw_sockets": "container label satl.jail.allow.raw_sockets?",
		"satl.trafic.drain":            "service label satl.traffic.drain?",
		"satl.healthcheck.start_limit": "container label satl.health.start-limit?",
		"satl.apps.health":             "mean satl.app.health?",

		"satl.health.header.Host": "", "satl.jail.sysvshm": "", "satl.import.source": "", "satl.owner": "", "": "", "satl": "", ".": "",
		"com.docker.stack.namespace": "", "traefik.http.routers.web.rule": "", "app.health": "", "salt.master": "", "satellite.health": "",
	} {
		if got := misspelled(name); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: %q, want %q", name, got, want)
		}
	}
	for _, name := range knownLabels {
		if got := misspelled(name); got != "" {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestLabelWarningsReachClients(t *testing.T) {
	f := newFixture(t)
	withImages(f)
	_, got := f.create(t, `{"Name":"web","Labels":{"satl.trafic.drain":"1s"},"TaskTemplate":{"ContainerSpec":{"Image":"bb:1","Labels":{" satl.health.http":"/"}}}}`)
	want := `service web: label "satl.trafic.drain" has no effect: did you mean the service label satl.traffic.drain?
service web: label " satl.health.http" has no effect: did you mean the container label satl.health.http?`
	if strings.Join(got, "\n") != want {
		t.Errorf("service: %q", got)
	}

	f.containers.create = func(context.Context, executor.CreateRequest) (string, []string, error) { return "id", nil, nil }
	body, err := json.Marshal(container.Config{Image: "bb:1", Labels: map[string]string{"satl.heath.tcp": "80", "satl.traffic.drain": "1s", "satl.health.tcp": "80"}})
	if err != nil {
		t.Fatal(err)
	}
	got = into[container.CreateResponse](t, f.must(t, 201, "POST", "/containers/create", string(body))).Warnings
	want = `label "satl.heath.tcp" has no effect: did you mean the container label satl.health.tcp?
label "satl.traffic.drain" has no effect: it is only for services`
	if strings.Join(got, "\n") != want {
		t.Errorf("container: %q", got)
	}
}
