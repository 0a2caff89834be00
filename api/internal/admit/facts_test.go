// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/crontab"
	"satld/internal/model/depends"
	"satld/internal/model/facts"
	"satld/internal/model/guess"
	"satld/internal/model/policy"
	"satld/internal/model/restart"
)

func policyOf(s *api.Service) restart.Policy {
	return restart.PolicyOf(&api.Task{Spec: s.Spec.Task, ServiceAnnotations: s.Spec.Annotations})
}

func TestMarkOfNoRestartKeyIsNoSetting(t *testing.T) {
	for name, c := range map[string]struct {
		change      func(*swarm.ServiceSpec)
		window      time.Duration // as stored
		mayComplete bool
	}{
		"attempts":           {func(s *swarm.ServiceSpec) { s.TaskTemplate.RestartPolicy.MaxAttempts = new(uint64(3)) }, 0, true},
		"window":             {func(s *swarm.ServiceSpec) { s.TaskTemplate.RestartPolicy.Window = new(time.Hour) }, time.Hour, true},
		"no window":          {func(s *swarm.ServiceSpec) { s.TaskTemplate.RestartPolicy.Window = nil }, 0, true},
		"condition":          {func(s *swarm.ServiceSpec) { s.TaskTemplate.RestartPolicy.Condition = "any" }, 0, false},
		"the same condition": {func(s *swarm.ServiceSpec) { facts.ChooseRestart(s) }, 0, false},
	} {
		spec := presetSpec(t, "", "")
		facts.MarkMayComplete(spec)
		service, shown := storeWithPreset(t, spec, nil, nil)
		c.change(shown)
		service, _ = storeWithPreset(t, shown, service, nil)
		window := restart.Duration(service.Spec.Task.Restart.Window, 0)
		if got := facts.MayComplete(&service.Spec); got != c.mayComplete || window != c.window {
			t.Errorf("%s: may complete: %t, window %v", name, got, window)
		}
	}
}

// Release 0.6.0 has kept the mark when a user added a limit.
func TestLeftoverMarkReplacesNoTask(t *testing.T) {
	spec := presetSpec(t, "", "")
	markAsRelease070(spec)
	spec.TaskTemplate.RestartPolicy.MaxAttempts = new(uint64(3))
	spec.TaskTemplate.Placement = &swarm.Placement{}
	old, err := storedSpec(spec)
	if err != nil {
		t.Fatal(err)
	}
	service, _ := storeWithPreset(t, spec, &api.Service{Spec: *old}, nil)
	if !reflect.DeepEqual(service.Spec.Task.Restart, old.Task.Restart) || policyOf(service).Window != 0 {
		t.Errorf("the policy %v has become %v, which means %+v", old.Task.Restart, service.Spec.Task.Restart, policyOf(service))
	}
}

func TestMigrationOutlastsNewDependencies(t *testing.T) {
	spec := presetSpec(t, "", `"Labels":{},`)
	markAsRelease070(spec)
	service, shown := storeWithPreset(t, spec, nil, nil)
	shown.Labels[depends.LabelCompose] = "db:service_started:false"
	_, shown = storeWithPreset(t, shown, service, nil)
	if !facts.IsMigration(shown.Labels) || shown.Labels[depends.LabelCompose] != "db:service_started:false" {
		t.Errorf("labels %v", shown.Labels)
	}
}

func TestDockerTimesOutlastThePreset(t *testing.T) {
	spec := presetSpec(t, presetProbe, "")
	facts.MarkDockerTimes(spec)
	service, shown := storeWithPreset(t, spec, nil, nil)
	for _, value := range []string{policy.Production, policy.None} {
		shown.Labels[policy.Label] = value
		service, shown = storeWithPreset(t, shown, service, nil)
	}
	if !facts.DockerTimes(shown.Labels) || shown.Labels[policy.LabelDerived] != "" {
		t.Errorf("labels %v", shown.Labels)
	}
}

func TestStoppedJobStaysStoppedWithNewSchedule(t *testing.T) {
	spec := presetSpec(t, "", `"Mode":{"ReplicatedJob":{}},"Labels":{"satl.schedule":"@daily"},`)
	facts.Stop(spec)
	service, shown := storeWithPreset(t, spec, nil, nil)
	shown.Labels[crontab.Label] = "@hourly"
	_, shown = storeWithPreset(t, shown, service, nil)
	if shown.Labels[crontab.Label] != "0 0 30 2 *" {
		t.Errorf("the stopped job has the labels %v", shown.Labels)
	}
	if facts.Start(shown, 0); shown.Labels[crontab.Label] != "@hourly" {
		t.Errorf("the started job has the labels %v", shown.Labels)
	}
}

func TestChosenValueIsNoGuess(t *testing.T) {
	service, shown := storeWithPreset(t, presetSpec(t, presetProbe+presetVolume, ""), nil, production)
	if !guess.In(shown.Labels).ReplaceAfter {
		t.Fatalf("labels %v", shown.Labels)
	}
	DeclareForFlags(shown)
	shown.TaskTemplate.ContainerSpec.Labels[labelReplaceAfter] = "5m"
	service, shown = storeWithPreset(t, shown, service, production)
	if guess.In(shown.Labels).ReplaceAfter || shown.TaskTemplate.ContainerSpec.Labels[labelReplaceAfter] != "5m" {
		t.Errorf("after the choice: %v", &service.Spec)
	}
	delete(shown.TaskTemplate.ContainerSpec.Labels, labelReplaceAfter)
	if _, shown = storeWithPreset(t, shown, service, production); !guess.In(shown.Labels).ReplaceAfter {
		t.Errorf("after its removal: %v", shown.Labels)
	}
}

func TestScalingDownReplacesNoTask(t *testing.T) {
	old, shown := storeWithPreset(t, presetSpec(t, presetProbe+presetVolume, `"Mode":{"Replicated":{"Replicas":3}},`), nil, production)
	shown.Mode.Replicated.Replicas = new(uint64(1))
	if scaled, _ := storeWithPreset(t, shown, old, production); scaled.Spec.Task.String() != old.Spec.Task.String() {
		t.Errorf("the template has become %v", &scaled.Spec.Task)
	}
}

func TestChoiceOfOrderReplacesNoTask(t *testing.T) {
	old, shown := storeWithPreset(t, presetSpec(t, presetProbe+presetVolume, ""), nil, production)
	shown.UpdateConfig.Order = swarm.UpdateOrderStartFirst
	if edited, _ := storeWithPreset(t, shown, old, production); edited.Spec.Task.String() != old.Spec.Task.String() {
		t.Errorf("the template has become %v", &edited.Spec.Task)
	}
}

func TestPresetLeavesNoSettingBehind(t *testing.T) {
	service, shown := storeWithPreset(t, presetSpec(t, presetProbe+presetVolume, ""), nil, production)
	shown.Labels[policy.Label] = policy.None
	if _, shown = storeWithPreset(t, shown, service, production); shown.UpdateConfig != nil || len(shown.Labels) != 1 {
		t.Errorf("updates %+v, labels %v", shown.UpdateConfig, shown.Labels)
	}
}

func TestStartFirstReturnsUnlessStopFirstWasChosen(t *testing.T) {
	for _, chosen := range []string{"", swarm.UpdateOrderStopFirst} {
		service, shown := storeWithPreset(t, presetSpec(t, presetProbe, ""), nil, production)
		shown.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeVolume, Source: "data", Target: "/data"}}
		service, shown = storeWithPreset(t, shown, service, production)
		DeclareForFlags(shown)
		shown.UpdateConfig.Order = chosen
		service, shown = storeWithPreset(t, shown, service, production)
		shown.TaskTemplate.ContainerSpec.Mounts = nil
		warnings := derivation{ServiceSpec: shown, current: service}.apply()
		warned := strings.Contains(warnings.String(), "order to start-first")
		if want := chosen == ""; startsFirst(shown.UpdateConfig) != want || warned != want {
			t.Errorf("chosen %q: order %s, warnings %q", chosen, shown.UpdateConfig.Order, warnings)
		}
	}
}

func TestExternalVolumeLastsAsLongAsItsMount(t *testing.T) {
	const source = `{{printf "%s,%s" "a" "b"}}`
	spec := presetSpec(t, "", "")
	spec.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{
		{Type: mount.TypeVolume, Source: source, Target: "/a"}, {Type: mount.TypeVolume, Source: "own", Target: "/b"},
	}
	facts.MarkExternal(spec, source)
	service, shown := storeWithPreset(t, spec, nil, nil)
	service, shown = storeWithPreset(t, shown, service, nil)
	external := facts.ExternalMounts(&api.Task{Spec: service.Spec.Task, ServiceAnnotations: service.Spec.Annotations})
	if len(external) != 1 || external[0].Source != source {
		t.Errorf("after an update, the external mounts are %v", external)
	}
	shown.TaskTemplate.ContainerSpec.Mounts = nil
	if _, shown = storeWithPreset(t, shown, service, nil); strings.Contains(shown.Labels[facts.Label], "external") {
		t.Errorf("without the mount, the facts are %q", shown.Labels[facts.Label])
	}
}
