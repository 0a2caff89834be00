// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/policy"
)

var (
	production = map[string]string{policy.Label: policy.Production}
	none       = map[string]string{policy.Label: policy.None}
)

// presetSpec returns a service with further fields of its container and of itself, as JSON.
func presetSpec(t *testing.T, container, service string) *swarm.ServiceSpec {
	t.Helper()
	spec := new(swarm.ServiceSpec)
	if err := json.Unmarshal([]byte(`{`+service+`"Name":"web","TaskTemplate":{"ContainerSpec":{`+container+`"Image":"app:1"}}}`), spec); err != nil {
		t.Fatal(err)
	}
	return spec
}

// storeWithPreset admits a spec in a cluster with these labels, and returns the service and what a client then sees.
func storeWithPreset(t *testing.T, spec *swarm.ServiceSpec, current *api.Service, cluster map[string]string) (*api.Service, *swarm.ServiceSpec) {
	t.Helper()
	derivation{ServiceSpec: spec, current: current, cluster: cluster}.apply()
	if _, err := Spec(spec, nil); err != nil {
		t.Fatal(err)
	}
	stored, err := storedSpec(spec)
	if err != nil {
		t.Fatal(err)
	}
	shown, err := convert.ServiceFromGRPC(api.Service{Spec: *stored.Copy()})
	if err != nil {
		t.Fatal(err)
	}
	return &api.Service{Spec: *stored.Copy()}, &shown.Spec
}

const (
	presetProbe  = `"Healthcheck":{"Test":["CMD","true"]},`
	presetVolume = `"Mounts":[{"Type":"volume","Source":"data","Target":"/data"}],`
)

func TestPresetFillsWhatIsUnset(t *testing.T) {
	for _, c := range []struct{ container, service, has, lacks string }{
		{"", "", "eject dns-vip restart-max-delay update-order update-failure-action rollback-order health-inherit health-start-limit", "health-replace-after"},
		{presetProbe + presetVolume, "", "health-replace-after health-start-limit-data update-failure-action", "update-order rollback-order health-inherit"},
		{presetProbe + presetVolume, `"Mode":{"Replicated":{"Replicas":3}},`, "", "health-replace-after"},
		{`"Mounts":[{"Type":"bind","Source":"/srv/a.db","Target":"/a.db"}],`, "", "", "update-order"},
		{`"Mounts":[{"Type":"bind","Source":"/srv/a","Target":"/a","ReadOnly":true}],`, "", "update-order", ""},
		{"", `"EndpointSpec":{"Mode":"dnsrr","Ports":[{"PublishMode":"host","PublishedPort":80,"TargetPort":80}]},`, "", "dns-vip update-order"},
		{"", `"Labels":{"satl.traffic.eject":"false"},"UpdateConfig":{"Order":"stop-first"},`, "update-failure-action", "eject update-order rollback-order"},
		{`"Healthcheck":{"Test":["NONE"]},`, "", "", "health-inherit health-start-limit"},
		{`"Healthcheck":{"Test":["CMD","true"],"StartPeriod":1000000000},`, "", "", "health-start-limit"},
		{`"Labels":{"satl.health.tcp":"80","satl.health.profile":"gate"},`, "", "", "health-start-limit"},
		{`"Labels":{"satl.health.tcp":"80","satl.health.action":"unroute"},`, "", "", "health-start-limit"},
		{`"Labels":{"satl.ready.tcp":"80"},`, "", "ready-start-limit", "health-inherit"},
		{"", `"Mode":{"ReplicatedJob":{}},`, "", "eject update-order health-inherit"},
		{"", `"Labels":{"satl.preset":"none"},`, "", "eject update-order health-inherit"},
	} {
		service, shown := storeWithPreset(t, presetSpec(t, c.container, c.service), nil, production)
		for want, names := range map[bool]string{true: c.has, false: c.lacks} {
			for name := range strings.FieldsSeq(names) {
				if slices.Contains(strings.Split(shown.Labels[policy.LabelDerived], ","), name) != want {
					t.Errorf("%s %s: filled %q; want %s: %t", c.container, c.service, shown.Labels[policy.LabelDerived], name, want)
				}
			}
		}
		for _, same := range []*swarm.ServiceSpec{shown, presetSpec(t, c.container, c.service)} {
			if again, _ := storeWithPreset(t, same, service, production); again.Spec.String() != service.Spec.String() {
				t.Errorf("an update without a change makes\n%v\nof\n%v", &again.Spec, &service.Spec)
			}
		}
	}
}

func TestPresetLeavesTheClustersVirtualIP(t *testing.T) {
	cluster := map[string]string{policy.Label: policy.Production, "satl.dns.vip": "true"}
	for container, want := range map[string]bool{"": false, presetVolume: true} {
		if _, shown := storeWithPreset(t, presetSpec(t, container, ""), nil, cluster); policy.Of(shown.Labels).Derived.Has(policy.NameVIP) != want {
			t.Errorf("%s: filled %q", container, shown.Labels[policy.LabelDerived])
		}
	}
}

func TestPresetFollowsUpdates(t *testing.T) {
	service, shown := storeWithPreset(t, presetSpec(t, presetProbe, ""), nil, production)
	shown.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeVolume, Source: "data", Target: "/data"}}
	shown.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionNone}
	service, shown = storeWithPreset(t, shown, service, nil)
	if startsFirst(shown.UpdateConfig) || startsFirst(shown.RollbackConfig) || !policy.Of(shown.Labels).Derived.Has(policy.ReplaceAfter) {
		t.Errorf("with a volume: %v", &service.Spec)
	}

	shown.Mode.Replicated.Replicas = new(uint64(3))
	scaled, shown := storeWithPreset(t, shown, service, nil)
	if !reflect.DeepEqual(scaled.Spec.Task, service.Spec.Task) {
		t.Errorf("scaling replaces the tasks: %v", &scaled.Spec)
	}

	shown.Labels[policy.Label] = policy.None
	if _, shown = storeWithPreset(t, shown, scaled, production); len(shown.Labels) != 1 || len(shown.TaskTemplate.ContainerSpec.Labels) != 0 {
		t.Errorf("without the preset: %v, %v", shown.Labels, shown.TaskTemplate.ContainerSpec.Labels)
	}
}

func TestPresetSaysWhenItDropsStartFirst(t *testing.T) {
	service, shown := storeWithPreset(t, presetSpec(t, presetProbe, ""), nil, production)
	warning := derivation{ServiceSpec: shown, current: service, onHost: true}.apply().String()
	if !strings.Contains(warning, "changes its order to stop-first") {
		t.Errorf("warning %q", warning)
	}
}

func TestPresetOfClusterRestartsNothing(t *testing.T) {
	old, shown := storeWithPreset(t, presetSpec(t, presetProbe, ""), nil, none)
	service, shown := storeWithPreset(t, shown, old, production)
	if service.Spec.Task.String() != old.Spec.Task.String() || !startsFirst(shown.UpdateConfig) {
		t.Errorf("an update of something else: %v", &service.Spec)
	}
	derivation{ServiceSpec: shown, current: service, cluster: production, replaces: true}.apply()
	if !policy.Of(shown.Labels).Probe.ShortTimes || !policy.Of(shown.Labels).Derived.Has(policy.StartLimit) {
		t.Errorf("with new tasks: %v", shown.Labels)
	}
}

func TestLongIntervalIsNoTimeToStart(t *testing.T) {
	result, err := Spec(presetSpec(t, `"Healthcheck":{"Test":["CMD","true"],"Interval":60000000000,"Retries":3},`, ""), nil)
	if err != nil || len(result.Warnings) != 1 || !strings.Contains(result.Warnings[0].String(), "within 15s of its start, although Docker would allow 3m0s") {
		t.Errorf("warnings %q, error %v", result.Warnings, err)
	}
}
