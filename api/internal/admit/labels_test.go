// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/apps"
	"satld/internal/model/dockerlabel"
)

func TestRefusedLabelsGetSuggestions(t *testing.T) {
	for name, want := range map[string]string{
		"satl.health.htp":             "container label satl.health.http?",
		"satl.health.unroute_after":   "container label satl.health.unroute-after?",
		"satl.publish.proxy-protocol": "service label satl.publish.proxy_protocol?",
	} {
		labels := map[string]string{name: "1"}
		for _, spec := range []swarm.ServiceSpec{
			{Annotations: swarm.Annotations{Labels: labels}},
			{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Labels: labels}}},
		} {
			if err := admitServiceLabels(&spec); err == nil || !strings.Contains(err.Error(), "unknown label "+name+": did you mean the "+want) {
				t.Errorf("%s: %v, want %q", name, err, want)
			}
		}
	}
}

func TestRefusedLabelsOfRunGetSuggestions(t *testing.T) {
	for name, want := range map[string]string{"satl.health.htp": "satl.health.http?", "satl.app.helth": "satl.app.health?"} {
		err := checkRun(&container.Config{Image: "app", Labels: map[string]string{name: "1"}}, &container.HostConfig{})
		if err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
}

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

// TestAdmitRebalance refuses to move tasks away from their volumes.
func TestAdmitRebalance(t *testing.T) {
	for _, c := range []struct{ mount, refused string }{
		{`{"Type":"volume","Source":"data","Target":"/x"}`, "label satl.rebalance cannot be used with volume data"},
		{`{"Type":"volume","Source":"data","Target":"/x","VolumeOptions":{"Labels":{"satl.volume.placement":"any"}}}`, ""},
		{`{"Type":"volume","Source":"data","Target":"/x","VolumeOptions":{"Labels":{"satl.volume.placement":"node"}}}`, "label satl.rebalance cannot be used with volume data"},
		{`{"Type":"volume","Target":"/x","VolumeOptions":{"Labels":{"satl.volume.placement":"node"}}}`, "label satl.volume.placement must be any"},
		{`{"Type":"volume","Target":"/x","VolumeOptions":{"DriverConfig":{"Name":"rexray"}}}`, `volume driver "rexray" is not supported`},
		{`{"Type":"volume","Source":"data","Target":"/x","VolumeOptions":{"DriverConfig":{"Options":{"type":"nfs","device":":/x","o":"addr=10.0.0.1"}}}}`, ""},
		{`{"Type":"volume","Target":"/x"}`, ""},
	} {
		_, err := Spec(specOf(t, `{"Name":"db","Labels":{"satl.rebalance":"true"},"TaskTemplate":{"ContainerSpec":{"Image":"bb:1","Mounts":[`+c.mount+`]}}}`), nil)
		if (err == nil) != (c.refused == "") || err != nil && !strings.Contains(err.Error(), c.refused) {
			t.Errorf("%s: %v", c.mount, err)
		}
	}
}

func TestWarningOfUnreadStatusFile(t *testing.T) {
	file := map[string]string{apps.LabelFile: "/run/health"}
	for _, c := range []struct {
		service, container map[string]string
		want               string
	}{
		{file, map[string]string{dockerlabel.Stack: "shop"}, "make it a container label"},
		{nil, file, "in a stack"},
		{file, map[string]string{dockerlabel.Stack: "shop", apps.LabelFile: "/run/health"}, ""},
	} {
		var spec swarm.ServiceSpec
		spec.Labels, spec.TaskTemplate.ContainerSpec = c.service, &swarm.ContainerSpec{Labels: c.container}
		got := strings.Join(serviceLabelWarnings(&spec), "\n")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%v and %v: warnings %q, want %q", c.service, c.container, got, c.want)
		}
	}
}
