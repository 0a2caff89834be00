// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"

	engine "satld/api"
	"satld/api/satl"
)

// TestWarningsAreReturnedAndLogged checks create and update.
func TestWarningsAreReturnedAndLogged(t *testing.T) {
	var logged bytes.Buffer
	f := newFixture(t, func(c *engine.Config) { c.Logger = slog.New(slog.NewTextHandler(&logged, nil)) })
	const spec = `{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"},"RestartPolicy":{"MaxAttempts":3,"Delay":10000000000,"Window":10000000000}}}`
	const says = "restart window 10s is not longer than max attempts x delay (3 x 10s)"
	_, warnings := f.create(t, spec)
	if len(warnings) != 1 || !strings.Contains(warnings[0], says) || strings.Count(logged.String(), says) != 1 {
		t.Errorf("create: %q, log %s", warnings, &logged)
	}
	const saysNow = "restart window 10s is not longer than max attempts x delay (4 x 10s)"
	changed := strings.Replace(spec, `"MaxAttempts":3`, `"MaxAttempts":4`, 1)
	resp := into[swarm.ServiceUpdateResponse](t, f.must(t, 200, "POST", "/services/web/update?version=1", changed))
	if len(resp.Warnings) != 1 || !strings.Contains(resp.Warnings[0], saysNow) || strings.Count(logged.String(), saysNow) != 1 {
		t.Errorf("update: %q, log %s", resp.Warnings, &logged)
	}
}

// dryRun returns what a deploy of the service web would print.
func (f *fixture) dryRun(t *testing.T, s shopService) satl.StackWarnings {
	t.Helper()
	return into[satl.StackWarnings](t, f.must(t, 200, "POST", "/satl/v1/stacks/warnings", `{"Services":[`+s.named("web")+`]}`))
}

func TestWarningsAppearWhenTheyAreNew(t *testing.T) {
	const startFirst = `"UpdateConfig":{"Order":"start-first"},`
	for _, c := range []struct {
		says       string
		service    shopService
		ofRollouts bool
	}{
		{says: "has no healthcheck", service: shopService{container: `"Labels":{"satl.health.inherit":"false"},`, spec: publishes(8080, "ingress")}},
		{says: "which does not exist yet", service: shopService{labels: `"satl.health.requires":"db",`}},
		{says: "did you mean", service: shopService{labels: `"satl.trafic.drain":"1s",`}},
		{says: "update monitor 1s", service: shopService{container: probedService("").container, spec: `"UpdateConfig":{"Monitor":1000000000},`}},
		{says: "ports are discarded", service: shopService{task: inNetwork("host"), spec: publishes(8080, "host")}},
		{says: "ports has no effect", service: shopService{task: inNetwork("inner"), spec: publishes(8080, "host")}},
		{says: "such as a, have no effect", service: shopService{task: `"Networks":[{"Target":"inner","DriverOpts":{"a":"1","b":"1","c":"1"}}],`}},
		{says: "each new task loses", service: shopService{container: `"Mounts":[{"Type":"volume","Target":"/data"}],`, spec: startFirst}},
		{says: "the old task is stopped first", service: shopService{spec: startFirst + publishes(8080, "host")}, ofRollouts: true},
		{
			says: "damages most databases", ofRollouts: true,
			service: shopService{container: `"Mounts":[{"Type":"volume","Source":"data","Target":"/var/lib/mysql"}],`, spec: startFirst},
		},
	} {
		for _, labels := range []string{"", ofCompose, withNone} {
			t.Run(c.says+labels, func(t *testing.T) {
				f := newFixture(t)
				f.must(t, 201, "POST", "/networks/create", `{"Name":"inner","Driver":"overlay","Internal":true}`)
				s := c.service
				s.labels += labels
				id, first := f.create(t, s.named("web"))
				if !strings.Contains(strings.Join(first, "\n"), c.says) {
					t.Errorf("at creation: %q", first)
				}
				f.runTasks(t, id, 1)
				if again := f.dryRun(t, s).Warnings; len(again) > 0 {
					t.Errorf("an unchanged deploy: %q", again)
				}
				if again := f.updateTo(t, id, s); again != "" {
					t.Errorf("an unchanged update: %s", again)
				}
				s.container += `"Env":["RELEASE=2"],`
				if got := f.updateTo(t, id, s); strings.Contains(got, c.says) != c.ofRollouts {
					t.Errorf("an update that replaces the task: %q", got)
				}
			})
		}
	}
}

func TestDeployHasWarningsAsData(t *testing.T) {
	got := newFixture(t).dryRun(t, shopService{spec: publishes(8080, "ingress")})
	if len(got.Warnings) != 1 || len(got.WarningDetails) != 1 {
		t.Fatalf("%+v", got)
	}
	w := got.WarningDetails[0]
	yaml := strings.Join(w.Advice.Paragraphs()[0].YAML, "\n")
	if w.Kind != satl.WarningLasting || w.Service != "shop_web" || w.String() != got.Warnings[0] || !strings.HasSuffix(yaml, `satl.health.tcp: "80"`) {
		t.Errorf("%+v has the line %q and the YAML\n%s", w, got.Warnings[0], yaml)
	}
}

func TestUpdateThatABindMountInterruptsWarns(t *testing.T) {
	mount := func(fields string) string { return `"Mounts":[{"Type":"bind","Source":"/srv/site",` + fields + `}],` }
	writable, port := mount(`"Target":"/site"`), publishes(8080, "ingress")
	for name, c := range map[string]struct {
		service shopService
		warns   bool
	}{
		"writable":       {shopService{container: writable, spec: port}, true},
		"in a project":   {shopService{container: writable, spec: port, labels: ofCompose}, true},
		"read-only":      {shopService{container: mount(`"Target":"/site","ReadOnly":true`), spec: port}, false},
		"a database":     {shopService{container: mount(`"Target":"/var/lib/mysql"`), spec: port}, false},
		"no clients":     {shopService{container: writable}, false},
		"two replicas":   {shopService{container: writable, spec: port + withReplicas(2)}, false},
		"stop-first":     {shopService{container: writable, spec: port + `"UpdateConfig":{"Order":"stop-first"},`}, false},
		"start-first":    {shopService{container: writable, spec: port + `"UpdateConfig":{"Order":"start-first"},`}, false},
		"without preset": {shopService{container: writable, spec: port, labels: withNone}, false},
	} {
		f, s := newFixture(t), c.service
		id, _ := f.create(t, s.named("web"))
		f.runTasks(t, id, 1)
		if got := f.updateTo(t, id, s); got != "" {
			t.Errorf("%s, unchanged: %s", name, got)
		}
		s.container += `"Env":["RELEASE=2"],`
		if got := f.updateTo(t, id, s); strings.Contains(got, "until the new one serves. It can write to /srv/site.") != c.warns || !c.warns && got != "" {
			t.Errorf("%s: %q", name, got)
		}
	}
}
