// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/swarmspec"
)

const (
	ofCompose  = `"satl.facts":"compose",`
	withNone   = `"satl.preset":"none",`
	withPreset = `"satl.preset":"production",`
	saysOnce   = "now has satld's defaults"
)

func probedService(labels string) shopService {
	return shopService{labels: labels, container: `"Healthcheck":{"Test":["CMD","true"]},`}
}

func (f *fixture) setClusterPreset(t *testing.T, name string) {
	t.Helper()
	f.cluster.update(t, func(tx store.Tx) error {
		clusters, err := store.FindClusters(tx, store.All)
		if err != nil {
			return err
		}
		clusters[0].Spec.Annotations.Labels = map[string]string{policy.Label: name}
		return store.UpdateCluster(tx, clusters[0])
	})
}

func (f *fixture) storedService(id string) (s *api.Service) {
	f.cluster.store.View(func(tx store.ReadTx) { s = store.GetService(tx, id) })
	return s
}

func (f *fixture) levelOf(id string) policy.Level {
	return policy.Of(f.storedService(id).Spec.Annotations.Labels).Level
}

func (f *fixture) updateTo(t *testing.T, id string, s shopService) (warnings string) {
	t.Helper()
	path := fmt.Sprintf("/services/%s/update?version=%d", id, f.service(t, id).Version.Index)
	return strings.Join(into[swarm.ServiceUpdateResponse](t, f.must(t, 200, "POST", path, s.named("web"))).Warnings, "\n")
}

func TestDefaultsOfNewServices(t *testing.T) {
	for _, c := range []struct {
		cluster, labels string
		want            policy.Level
	}{
		{"", "", policy.SafeRollouts},
		{"", ofCompose, policy.Full},
		{"", `"satl.facts":"migration",`, policy.Full},
		{"", withPreset, policy.Full},
		{"", ofCompose + withNone, policy.Specification},
		{policy.Production, "", policy.Full},
		{policy.Production, withNone, policy.Specification},
		{policy.None, "", policy.Specification},
		{policy.None, ofCompose, policy.Specification},
		{policy.None, withPreset, policy.Full},
	} {
		f := newFixture(t)
		f.setClusterPreset(t, c.cluster)
		id, warnings := f.create(t, probedService(c.labels).named("web"))
		if got := f.levelOf(id); got != c.want || len(warnings) > 0 {
			t.Errorf("%+v: %v, warnings %q", c, got, warnings)
		}
		stored := f.storedService(id).Spec
		rollsBack := stored.Update != nil && stored.Update.FailureAction == api.UpdateConfig_ROLLBACK
		task := stored.Task.GetContainer()
		changesProbe := task.Healthcheck.Interval != nil && task.Healthcheck.Interval.Seconds != 0 || len(task.Labels) > 0
		if rollsBack != (c.want != policy.Specification) || changesProbe != (c.want == policy.Full) {
			t.Errorf("%+v: stored as %v", c, &stored)
		}
		shown := f.service(t, id).Spec
		if _, named := shown.Labels[policy.Label]; named != strings.Contains(c.labels, policy.Label) || shown.UpdateConfig != nil {
			t.Errorf("%+v: comes back with %v and %+v", c, shown.Labels, shown.UpdateConfig)
		}
	}
}

func TestExistingServiceTakesTheDefaultsWithNewTasks(t *testing.T) {
	for labels, want := range map[string]policy.Level{"": policy.SafeRollouts, ofCompose: policy.Full} {
		f := newFixture(t)
		f.setClusterPreset(t, policy.None)
		next := probedService(labels)
		id, _ := f.create(t, next.named("web"))
		f.runTasks(t, id, 1)
		f.setClusterPreset(t, "") // as after the upgrade

		next.spec = withReplicas(2)
		if said := f.updateTo(t, id, next); f.levelOf(id) != policy.Specification || f.storedService(id).Spec.Update != nil || said != "" {
			t.Errorf("%s scaled: %v, %q", labels, &f.storedService(id).Spec, said)
		}

		next.container += `"Env":["A=1"],`
		dry := into[satl.StackWarnings](t, f.must(t, 200, "POST", "/satl/v1/stacks/warnings", `{"Services":[`+next.named("web")+`]}`))
		if !strings.Contains(strings.Join(dry.Warnings, "\n"), saysOnce) {
			t.Errorf("%s: the dry run says %q", labels, dry.Warnings)
		}
		if said := f.updateTo(t, id, next); f.levelOf(id) != want || !strings.Contains(said, saysOnce) {
			t.Errorf("%s with new tasks: %v, %q", labels, f.levelOf(id), said)
		}

		next.container += `"Dir":"/srv",`
		if said := f.updateTo(t, id, next); f.levelOf(id) != want || said != "" {
			t.Errorf("%s once more: %v, %q", labels, f.levelOf(id), said)
		}
	}
}

// Other defaults would give its tasks another template, and so discard the containers that a stop keeps.
func TestStopAndStartTakeNoDefaults(t *testing.T) {
	f := newFixture(t)
	f.setClusterPreset(t, policy.None)
	global := probedService(ofCompose)
	global.spec = `"Mode":{"Global":{}},`
	id, _ := f.create(t, global.named("web"))
	f.runTasks(t, id, 1)
	f.setClusterPreset(t, "")
	for _, change := range []func(*swarm.ServiceSpec){facts.Stop, func(spec *swarm.ServiceSpec) { facts.Start(spec, 1) }} {
		s := f.service(t, id)
		change(&s.Spec)
		spec, err := json.Marshal(s.Spec)
		if err != nil {
			t.Fatal(err)
		}
		f.must(t, 200, "POST", fmt.Sprintf("/services/%s/update?version=%d", id, s.Version.Index), string(spec))
		if f.levelOf(id) != policy.Specification {
			t.Fatalf("stored as %v", &f.storedService(id).Spec)
		}
	}
}

func TestDefaultsWaitForAllManagers(t *testing.T) {
	for _, c := range []struct {
		role     api.NodeRole
		upgraded string
		want     policy.Level
	}{
		{api.NodeRoleManager, "", policy.Specification},
		{api.NodeRoleManager, "true", policy.Full},
		{api.NodeRoleWorker, "", policy.Full},
	} {
		f := newFixture(t)
		f.cluster.update(t, func(tx store.Tx) error {
			engine := &api.EngineDescription{Labels: map[string]string{swarmspec.AddrLabel: "192.0.2.2:2377", swarmspec.DefaultsLabel: c.upgraded}}
			return store.CreateNode(tx, &api.Node{ID: "other", Spec: api.NodeSpec{DesiredRole: c.role}, Description: &api.NodeDescription{Engine: engine}})
		})
		id, warnings := f.create(t, probedService(ofCompose).named("web"))
		if f.levelOf(id) != c.want || strings.Contains(fmt.Sprint(warnings), "manager other") != (c.want == policy.Specification) {
			t.Errorf("%+v: %v, warnings %q", c, f.levelOf(id), warnings)
		}
	}
}

func TestDefaultsReturnWithoutTheChoice(t *testing.T) {
	for _, c := range []struct {
		before, after string
		want          policy.Level
	}{
		{withNone, "", policy.SafeRollouts},
		{withPreset, "", policy.SafeRollouts},
		{ofCompose + withNone, ofCompose, policy.Full},
	} {
		f := newFixture(t)
		id, _ := f.create(t, probedService(c.before).named("web"))
		if f.updateTo(t, id, probedService(c.after)); f.levelOf(id) != c.want {
			t.Errorf("%+v: %v", c, f.levelOf(id))
		}
	}
}

func TestCronJobGetsOnlyTheRules(t *testing.T) {
	f := newFixture(t)
	id, _ := f.create(t, shopService{labels: `"satl.schedule":"0 3 * * *",`, spec: `"Mode":{"ReplicatedJob":{}},`}.named("job"))
	stored := f.storedService(id).Spec
	if p := policy.Of(stored.Annotations.Labels); !p.Restart.AwaitsSchedule || p.Derived != policy.RolloutRules || stored.Update != nil {
		t.Errorf("stored as %v", &stored)
	}
}

// Failures would leave the window before they reach the limit.
func TestGrowingDelayGivesWayToRestartWindow(t *testing.T) {
	for window, grows := range map[int]bool{20: false, 120: true} {
		f := newFixture(t)
		id, warnings := f.create(t, shopService{task: fmt.Sprintf(`"RestartPolicy":{"MaxAttempts":3,"Window":%d000000000},`, window)}.named("web"))
		if got := policy.Of(f.storedService(id).Spec.Annotations.Labels).Derived.Has(policy.MaxDelay); got != grows || len(warnings) > 0 {
			t.Errorf("a window of %d s: the delay grows: %t, warnings %q", window, got, warnings)
		}
	}
}
