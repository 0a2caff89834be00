// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/facts"
	"satld/internal/model/policy"
)

// The parts of specs, as Docker returns them.
var (
	declaredProbes = []string{
		"", presetProbe, `"Healthcheck":{"Test":["NONE"]},`, `"Labels":{"satl.health.tcp":"80"},`, `"Labels":{"satl.ready.tcp":"80"},`,
		`"Healthcheck":{"Test":["CMD","true"],"Interval":5000000000},`, `"Healthcheck":{"Test":["CMD","true"],"Timeout":3000000000,"Retries":2},`,
		`"Labels":{"satl.health.inherit":"auto","satl.health.start-limit":"5m"},`,
	}
	declaredLabels   = []string{"", `"Labels":{"satl.preset":"production"},`, `"Labels":{"satl.traffic.eject":"true","a":"b"},`}
	declaredRollouts = []string{
		"", `"UpdateConfig":{"Parallelism":1},`, `"UpdateConfig":{"Parallelism":2},`, `"UpdateConfig":{"Parallelism":1,"Delay":1000000000},`,
		`"UpdateConfig":{"Parallelism":1,"Order":"stop-first","FailureAction":"pause","Monitor":5000000000},`,
		`"UpdateConfig":{"Parallelism":3,"Order":"start-first","FailureAction":"rollback","Monitor":15000000000},`,
		`"RollbackConfig":{"Parallelism":1,"Order":"stop-first","FailureAction":"pause"},`,
	}
)

func asJSON(t *testing.T, spec *swarm.ServiceSpec) string {
	t.Helper()
	text, err := json.Marshal(spec)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestSpecComesBackAsItWasSent(t *testing.T) {
	for _, probe := range declaredProbes {
		for _, mounts := range []string{"", presetVolume} {
			for _, labels := range declaredLabels {
				for _, rollouts := range declaredRollouts {
					checkRoundTrip(t, probe+mounts, labels+rollouts)
				}
			}
		}
	}
}

func checkRoundTrip(t *testing.T, container, service string) {
	t.Helper()
	want := presetSpec(t, container, service)
	_, plain := storeWithPreset(t, presetSpec(t, "", ""), nil, nil)
	want.Mode, want.TaskTemplate.Placement, want.TaskTemplate.Runtime = plain.Mode, plain.TaskTemplate.Placement, plain.TaskTemplate.Runtime
	want.TaskTemplate.ContainerSpec.Isolation = plain.TaskTemplate.ContainerSpec.Isolation
	if want.Labels == nil {
		want.Labels = map[string]string{}
	}
	for name, form := range map[string]func(*swarm.ServiceSpec){"declared": Declare, "for flags": DeclareForFlags, "stored": func(*swarm.ServiceSpec) {}} {
		stored, shown := storeWithPreset(t, presetSpec(t, container, service), nil, production)
		if form(shown); name == "declared" && asJSON(t, shown) != asJSON(t, want) {
			t.Errorf("sent\n%s\ngot\n%s", asJSON(t, want), asJSON(t, shown))
		}
		// The service keeps the preset although the cluster has lost it.
		if again, _ := storeWithPreset(t, shown, stored, nil); again.Spec.String() != stored.Spec.String() {
			t.Errorf("%s: an update without a change makes\n%v\nof\n%v", name, &again.Spec, &stored.Spec)
		}
	}
}

func TestFlagChangesOnlyItsSetting(t *testing.T) {
	service, shown := storeWithPreset(t, presetSpec(t, presetProbe, ""), nil, production)
	DeclareForFlags(shown)
	shown.UpdateConfig.Delay = time.Second
	_, shown = storeWithPreset(t, shown, service, production)
	if u := shown.UpdateConfig; !startsFirst(u) || u.FailureAction != swarm.UpdateFailureActionRollback || facts.OneByOne(shown.Labels) {
		t.Errorf("updates %+v, labels %v", u, shown.Labels)
	}
}

func TestParallelismOfOne(t *testing.T) {
	for name, form := range map[string]func(*swarm.ServiceSpec){"declared": Declare, "for flags": DeclareForFlags} {
		unchosen := presetSpec(t, "", `"UpdateConfig":{"Parallelism":1,"Delay":1000000000},`)
		facts.StateOneByOne(unchosen, false)
		service, shown := storeWithPreset(t, unchosen, nil, production)
		for i, parallelism := range []uint64{1, 2, 1, 1} {
			form(shown)
			shown.UpdateConfig.Parallelism = parallelism
			if service, shown = storeWithPreset(t, shown, service, production); facts.OneByOne(shown.Labels) != (i > 1) {
				t.Errorf("%s, update %d: labels %v", name, i, shown.Labels)
			}
		}
	}
}

func TestChangedTimeOfStoredFormStays(t *testing.T) {
	service, shown := storeWithPreset(t, presetSpec(t, presetProbe, ""), nil, production)
	shown.TaskTemplate.ContainerSpec.Healthcheck.Interval = 10 * time.Second
	_, shown = storeWithPreset(t, shown, service, production)
	hc, unset := shown.TaskTemplate.ContainerSpec.Healthcheck, facts.Unset(shown.Labels)
	if hc.Interval != 10*time.Second || hc.Timeout != 10*time.Second || unset.Has(policy.Interval) || !unset.Has(policy.Timeout) {
		t.Errorf("probe %+v, unset %v", hc, unset)
	}
}

func TestPublishedTimesStayInTheSpec(t *testing.T) {
	_, shown := storeWithPreset(t, presetSpec(t, presetProbe, `"EndpointSpec":{"Ports":[{"TargetPort":80}]},`), nil, production)
	Declare(shown)
	if hc := shown.TaskTemplate.ContainerSpec.Healthcheck; hc.Interval != 5*time.Second || hc.Timeout != 3*time.Second || hc.Retries != 2 {
		t.Errorf("probe %+v", hc)
	}
}
