// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"
	"pgregory.net/rapid"

	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/test/e2e/internal/harness"
)

// factsProject has a service for each of the facts. Its parameters are its name, and the labels of each service.
const factsProject = `name: %[1]s
x-app: &app {image: "app:1", stop_grace_period: 1s, deploy: {labels: {%[2]s}}}
x-probe: &probe {test: [CMD, "true"], interval: 1s, timeout: 30s, retries: 3}
services:
  db: {<<: *app, healthcheck: *probe, volumes: ["data:/data"]}
  migrate: {<<: *app, entrypoint: ["true"]}
  web: {<<: *app, healthcheck: *probe, depends_on: {migrate: {condition: service_completed_successfully}}}
  worker: *app
  agent: {<<: *app, deploy: {mode: global, labels: {%[2]s}}}
  report: {<<: *app, entrypoint: ["true"], deploy: {mode: replicated-job, labels: {satl.schedule: "@yearly"}}}
volumes: {data: }
`

// edit is a change with `service update`, and the way back.
type edit struct {
	change, back string
	chooses      policy.Settings // it has no way back to "unset", so these are the user's from then on
}

// editsOf returns the edits of a service. Its spec has Docker's defaults.
func editsOf(spec swarm.ServiceSpec) []edit {
	restart := spec.TaskTemplate.RestartPolicy
	preset := spec.Labels[policy.Label]
	if facts.Unset(spec.Labels).Has(policy.Preset) {
		preset = ""
	}
	edits := []edit{
		{change: "--image app:2", back: "--image app:1"},
		{change: "--env-add A=1", back: "--env-rm A"},
		{change: "--label-add a=1", back: "--label-rm a"},
		{change: "--container-label-add a=1", back: "--container-label-rm a"},
		{change: "--mount-add type=volume,source=more,target=/more", back: "--mount-rm /more"},
		{change: "--constraint-add node.role==manager", back: "--constraint-rm node.role==manager"},
		{change: "--limit-memory 64m", back: "--limit-memory 0"},
		{change: "--hostname other", back: "--hostname="},
		{change: "--user 70", back: "--user="},
		{change: "--stop-grace-period 3s", back: "--stop-grace-period 1s"},
		{change: "--preset production", back: "--preset=" + preset},
		{change: "--preset none", back: "--preset=" + preset},
		{change: "--restart-delay 1s", back: fmt.Sprint("--restart-delay ", *restart.Delay)},
		{change: "--restart-max-attempts 3", back: "--restart-max-attempts 0"},
		{change: "--restart-window 1h", back: "--restart-window 0s"},
		{change: "--restart-condition any", back: fmt.Sprint("--restart-condition ", restart.Condition)},
		{change: "--restart-condition none", back: fmt.Sprint("--restart-condition ", restart.Condition)},
	}
	if spec.Mode.ReplicatedJob != nil {
		return append(edits, edit{change: "--label-add satl.schedule=@monthly", back: "--label-add satl.schedule=@yearly"})
	}
	edits = append(edits, rolloutEdits("update", spec.UpdateConfig, policy.UpdateOrder, policy.FailureAction, policy.UpdateMonitor)...)
	edits = append(edits, rolloutEdits("rollback", spec.RollbackConfig, policy.RollbackOrder, 0, policy.RollbackMonitor)...)
	labelled := []string{"--eject=false", "--dns-vip=false", "--drain=1s", "--update-canaries=1"}
	if restart.Condition != swarm.RestartPolicyConditionNone {
		labelled = append(labelled, "--restart-max-delay=1m", "--restart-max-delay=2m")
	}
	if spec.TaskTemplate.ContainerSpec.Healthcheck != nil {
		labelled = append(labelled, "--health-replace-after=5m", "--health-replace-after=3m", "--health-start-limit=15m", "--health-action=unroute")
	}
	for _, change := range labelled {
		flag, value, _ := strings.Cut(change, "=")
		back := flag + "="
		if value == "false" { // a boolean flag cannot remove its label
			back = "--label-rm " + map[string]string{"--eject": "satl.traffic.eject", "--dns-vip": "satl.dns.vip"}[flag]
		}
		edits = append(edits, edit{change: change, back: back})
	}
	if spec.Mode.Replicated != nil {
		edits = append(edits,
			edit{change: "--replicas 3", back: "--replicas 1"},
			edit{change: "--replicas 0", back: "--replicas 1"},
			edit{change: "--replicas-max-per-node 1", back: "--replicas-max-per-node 0"})
	}
	return edits
}

func rolloutEdits(kind string, c *swarm.UpdateConfig, order, action, monitor policy.Settings) []edit {
	flag := func(name, value, before string, chooses policy.Settings) edit {
		return edit{change: fmt.Sprintf("--%s-%s %s", kind, name, value), back: fmt.Sprintf("--%s-%s %s", kind, name, before), chooses: chooses}
	}
	return []edit{
		flag("order", "start-first", c.Order, order),
		flag("order", "stop-first", c.Order, order),
		flag("failure-action", "continue", c.FailureAction, action),
		flag("failure-action", "pause", c.FailureAction, action),
		flag("monitor", "1m", c.Monitor.String(), monitor),
		flag("parallelism", "2", fmt.Sprint(c.Parallelism), 0),
		flag("delay", "1s", c.Delay.String(), 0),
	}
}

// Whatever one setting of a Compose service is changed and changed back, nothing else has changed.
func TestChangeAndBack(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	deployed := map[string]swarm.ServiceSpec{}
	for project, labels := range map[string]string{"plain": "satl.preset: none", "safe": ""} {
		file := filepath.Join(d.Dir, project+".yaml")
		harness.WriteFile(t, file, fmt.Sprintf(factsProject, project, labels))
		d.ExpectSatl(0, "", "compose -f "+file+" up -d")
		d.ExpectSatl(0, "", "compose -f "+file+" stop agent report")
		for _, key := range []string{"db", "migrate", "web", "worker", "agent", "report"} {
			deployed[project+"_"+key] = d.Service(project + "_" + key).Spec
		}
	}
	d.Docker("node", "update", "--availability", "pause", d.Inspect("node", "self")["ID"].(string)) // new tasks would only cost time

	rapid.Check(t, func(t *rapid.T) {
		name := rapid.SampledFrom(slices.Sorted(maps.Keys(deployed))).Draw(t, "service")
		if err := d.Change(name, func(spec *swarm.ServiceSpec) { *spec = deployed[name] }); err != nil {
			t.Fatal(err)
		}
		update := func(flags string) swarm.ServiceSpec {
			if out, code := d.Satl(strings.Fields("service update -d --no-resolve-image " + flags + " " + name)...); code != 0 {
				t.Fatalf("%s: exit code %d\n%s", flags, code, out)
			}
			return d.EffectiveSpec(name)
		}
		want := d.EffectiveSpec(name)
		e := rapid.SampledFrom(editsOf(want)).Draw(t, "edit")
		if strings.HasPrefix(e.change, "--restart-condition") { // that has no way back to "unset" either
			facts.ChooseRestart(&want)
		}
		chosen := facts.OfRequest(&want)
		chosen.Filled, chosen.Unset = chosen.Filled&^e.chooses, chosen.Unset&^e.chooses
		chosen.OneByOne = strings.HasSuffix(e.back, "-parallelism 1") && policy.Of(want.Labels).Probe.ShortTimes
		chosen.PutLabels(&want)

		changed := update(e.change)
		before, now := facts.OfRequest(&want), facts.OfRequest(&changed)
		now.Filled, now.Unset, now.OneByOne = before.Filled, before.Unset, before.OneByOne // the preset decides again
		now.Stopped = now.Stopped && e.change != "--replicas 0"
		if now != before {
			t.Errorf("%s has changed the facts from %+v to %+v", e.change, before, now)
		}
		if differences := differ(t, want, update(e.back)); len(differences) > 0 {
			t.Errorf("after %s and %s:\n%s", e.change, e.back, strings.Join(differences, "\n"))
		}
	})
}

// differ returns the fields in which two specs differ. An empty value is the same as none.
func differ(t *rapid.T, want, got swarm.ServiceSpec) (differences []string) {
	a, b := fieldsOf(t, want), fieldsOf(t, got)
	all := maps.Clone(a)
	maps.Copy(all, b)
	for _, path := range slices.Sorted(maps.Keys(all)) {
		if a[path] != b[path] {
			differences = append(differences, fmt.Sprintf("%s is %s, and was %s", path, cmp.Or(b[path], "unset"), cmp.Or(a[path], "unset")))
		}
	}
	return differences
}

func fieldsOf(t *rapid.T, spec swarm.ServiceSpec) map[string]string {
	text, err := json.Marshal(spec)
	if err != nil {
		t.Fatal(err)
	}
	fields := map[string]string{}
	var add func(path string, value json.RawMessage)
	add = func(path string, value json.RawMessage) {
		var object map[string]json.RawMessage
		if json.Unmarshal(value, &object) == nil {
			for name, field := range object {
				add(path+"/"+name, field)
			}
		} else if !slices.Contains([]string{"0", `""`, "[]", "false"}, string(value)) {
			fields[path] = string(value)
		}
	}
	add("", text)
	return fields
}
