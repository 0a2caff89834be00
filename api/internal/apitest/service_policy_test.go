// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
)

const policySpec = `{"Name":"web","Labels":{"satl.preset":"production"},%s
	"TaskTemplate":{"ContainerSpec":{"Image":"web:1","Healthcheck":{"Test":["CMD","true"],"Retries":4}}}}`

func TestSpecHasOnlyWhatWasSent(t *testing.T) {
	f := newFixture(t)
	f.create(t, fmt.Sprintf(policySpec, ""))
	listed := into[[]swarm.Service](t, f.must(t, 200, "GET", "/services", ""))
	for _, s := range []swarm.Service{f.service(t, "web"), listed[0]} {
		c := s.Spec.TaskTemplate.ContainerSpec
		if !maps.Equal(s.Spec.Labels, map[string]string{"satl.preset": "production"}) || len(c.Labels) > 0 || c.Healthcheck.Interval != 0 || s.Spec.UpdateConfig != nil {
			t.Errorf("labels %v and %v, probe %+v, updates %+v", s.Spec.Labels, c.Labels, c.Healthcheck, s.Spec.UpdateConfig)
		}
	}
	filled := into[swarm.Service](t, f.must(t, 200, "GET", "/services/web?insertDefaults=true", ""))
	if u := filled.Spec.UpdateConfig; u.Order != swarm.UpdateOrderStartFirst || u.FailureAction != swarm.UpdateFailureActionRollback {
		t.Errorf("with defaults: %+v", u)
	}
}

// Docker's CLI would fill missing settings with stop-first and pause.
func TestDockerCLIGetsEmptySettingsForUpdates(t *testing.T) {
	f := newFixture(t)
	f.create(t, fmt.Sprintf(policySpec, ""))
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, f.URL+"/services/web", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("User-Agent", "Docker-Client/28.5.1 (linux)")
	resp, err := f.Client().Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var s swarm.Service
	if err := json.NewDecoder(resp.Body).Decode(&s); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*swarm.UpdateConfig{s.Spec.UpdateConfig, s.Spec.RollbackConfig} {
		if c == nil || *c != (swarm.UpdateConfig{Parallelism: 1}) {
			t.Errorf("got %+v", c)
		}
	}
}

func TestSettingsHaveOrigins(t *testing.T) {
	published := `"EndpointSpec":{"Ports":[{"TargetPort":80}]},`
	for _, c := range []struct{ spec, want string }{
		{fmt.Sprintf(policySpec, published), "preset=production:spec|update-order=start-first:policy|update-parallelism=1, then in waves:policy|" +
			"update-monitor=15s:policy|health-start-limit=5m:policy|eject=true:policy"},
		// Nothing depends on it, so its two tasks do not overlap.
		{fmt.Sprintf(policySpec, ""), "update-order=stop-first:policy|update-parallelism=1:default|health-interval=5s:policy|health-retries=4:spec"},
		{fmt.Sprintf(policySpec, `"UpdateConfig":{"Parallelism":1,"Order":"start-first","Monitor":15000000000},`),
			"update-order=start-first:spec|update-parallelism=1:spec|update-monitor=15s:spec|update-failure-action=rollback:policy"},
		{strings.Replace(fmt.Sprintf(policySpec, ""), "production", "none", 1),
			"preset=none:spec|update-order=stop-first:default|update-monitor=5s:default|health-interval=30s:default|eject=false:default"},
	} {
		f := newFixture(t)
		f.create(t, c.spec)
		var got []string
		for _, s := range into[satl.Service](t, f.must(t, 200, "GET", "/satl/v1/services/web", "")).Explain.Settings {
			got = append(got, fmt.Sprintf("%s=%s:%s", s.Name, s.Value, s.Origin))
		}
		for want := range strings.SplitSeq(c.want, "|") {
			if !slices.Contains(got, want) {
				t.Errorf("%s\nlacks %s: %q", c.spec, want, got)
			}
		}
	}
}
