// SPDX-License-Identifier: BSD-2-Clause

package apps

import (
	"maps"
	"testing"
	"time"

	"pgregory.net/rapid"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/dockerlabel"
)

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// compose returns the labels of a container in a compose project that opted in.
func compose(project string, more ...string) map[string]string {
	labels := map[string]string{dockerlabel.ComposeProject: project, LabelHealth: "true"}
	for i := 0; i < len(more); i += 2 {
		labels[more[i]] = more[i+1]
	}
	return labels
}

// with returns a copy of labels without those in drop.
func with(labels map[string]string, drop ...string) map[string]string {
	labels = maps.Clone(labels)
	for _, d := range drop {
		delete(labels, d)
	}
	return labels
}

func TestJudge(t *testing.T) {
	const (
		healthy   = healthcheck.Healthy
		starting  = healthcheck.Starting
		unhealthy = healthcheck.Unhealthy
	)
	shop := compose("shop")
	quiet := with(shop, LabelHealth)
	file := compose("shop", LabelFile, "/run/health")
	up := func(h taskhealth.Status) Container {
		return Container{Labels: shop, Running: true, Probed: true, Health: h}
	}
	bare := Container{Labels: shop, Running: true}
	ended := Container{Labels: shop, Probed: true, Health: healthy, Ended: now.Add(-time.Hour)}
	task := func(slot string, born time.Duration, c Container) Container {
		c.Slot, c.Created = slot, now.Add(born)
		return c
	}
	over := func(age time.Duration) Container {
		return Container{Labels: shop, Probed: true, Health: healthy, Ended: now.Add(-age)}
	}
	leaving := up(healthy)
	leaving.Stopping = true
	replaced := up(unhealthy)
	replaced.Stopping = true
	dead := over(time.Second)
	dead.Stopping, dead.Health = true, unhealthy
	for _, c := range []struct {
		name     string
		declared Declared
		all      []Container
		healthy  bool
		rule     string
		ungated  bool
	}{
		// Only containers with a probe count.
		{"healthy", Undeclared, []Container{up(healthy), up(healthy)}, true, ruleHealthy, false},
		{"one without a probe is no evidence", Undeclared, []Container{up(healthy), bare}, true, ruleHealthy, false},
		{"one without a probe that has ended is none either", Undeclared, []Container{up(healthy), {Labels: shop}}, true, ruleHealthy, false},
		{"starting is not healthy", Undeclared, []Container{up(healthy), up(starting)}, false, ruleStarting, false},
		{"unhealthy", Undeclared, []Container{up(healthy), up(starting), up(unhealthy)}, false, ruleUnhealthy, false},
		{"running, but none with a probe", Undeclared, []Container{bare, bare}, false, ruleNoProbe, false},
		{"a probed one that is not running, whatever was last said of it", Undeclared, []Container{up(healthy), ended}, false, ruleNotRunning, false},
		{"one that is created and does not run yet", Undeclared, []Container{up(healthy), {Labels: shop, Probed: true}}, false, ruleNotRunning, false},
		{"none at all", Undeclared, nil, false, ruleNone, false},
		{"none of it", Undeclared, []Container{{Labels: compose("blog"), Running: true, Probed: true, Health: healthy}}, false, ruleNone, false},

		// Other projects are ignored.
		{"another project's is down", Undeclared, []Container{up(healthy), {Labels: compose("blog"), Probed: true}, {Labels: compose("shop2"), Probed: true}, {Probed: true}}, true, ruleHealthy, false},
		{"another project opted in", Undeclared, []Container{{Labels: quiet, Running: true, Probed: true, Health: unhealthy}, {Labels: compose("blog"), Running: true}}, true, ruleUngated, true},
		{"a stack", Undeclared, []Container{{Labels: map[string]string{dockerlabel.Stack: "shop", LabelHealth: "true"}, Running: true, Probed: true}}, false, ruleStarting, false},
		{"both labels", Undeclared, []Container{{Labels: compose("x", dockerlabel.Stack, "shop"), Running: true, Probed: true}}, false, ruleStarting, false},

		// Applications that did not opt in are always healthy.
		{"not opted in", Undeclared, []Container{{Labels: quiet, Probed: true}}, true, ruleUngated, true},
		{"opted in with false", Undeclared, []Container{{Labels: compose("shop", LabelHealth, "false"), Probed: true}}, true, ruleUngated, true},
		{"not opted in, and nothing here", OptedOut, nil, true, ruleUngated, true},
		{"opted in by its services, and nothing here", OptedIn, nil, false, ruleNone, false},
		{"opted in by its services", OptedIn, []Container{{Labels: quiet, Running: true, Probed: true, Health: unhealthy}}, false, ruleUnhealthy, false},
		{"opted in by a container alone", OptedOut, []Container{up(unhealthy)}, false, ruleUnhealthy, false},
		{"one container opts in for all", Undeclared, []Container{bare, {Labels: quiet, Running: true, Probed: true, Health: unhealthy}}, false, ruleUnhealthy, false},
		{"an older version of its tasks had opted in", Undeclared, []Container{
			task("web/1", 0, over(time.Hour)), task("web/1", 1, Container{Labels: quiet, Running: true, Probed: true, Health: unhealthy})}, true, ruleUngated, true},

		// A status file decides alone.
		{"its file says healthy, whatever its containers", Undeclared, []Container{{Labels: file, Running: true}, up(unhealthy)}, true, ruleFile, false},
		{"its file does not pass", Undeclared, []Container{{Labels: file, Running: true, FileProblem: "line 1 says unhealthy"}, up(healthy)}, false, "status file: line 1 says unhealthy", false},
		{"who writes it does not run", Undeclared, []Container{{Labels: file, Ended: now}, up(healthy)}, false, ruleNoFile, false},
		{"the file alone opts in", Undeclared, []Container{{Labels: with(file, LabelHealth), Running: true, FileProblem: "it does not exist"}}, false, "status file: it does not exist", false},
		{"two that write one each", Undeclared, []Container{{Labels: file, Running: true}, {Labels: file, Running: true, FileProblem: "x"}}, false, "status file: x", false},

		// Each slot of a service counts as one container.
		{"a new task starts beside the old one", Undeclared, []Container{task("web/1", 1, up(healthy)), task("web/1", 2, up(starting))}, true, ruleHealthy, false},
		{"the old one is gone", Undeclared, []Container{task("web/1", 1, over(0)), task("web/1", 2, up(starting))}, false, ruleStarting, false},
		{"the old one has failed, the new one is healthy", Undeclared, []Container{task("web/1", 2, up(healthy)), task("web/1", 1, over(0))}, true, ruleHealthy, false},
		{"another slot starts", Undeclared, []Container{task("web/1", 1, up(healthy)), task("web/2", 1, up(starting))}, false, ruleStarting, false},
		{"a task failed, and its successor is not here yet", Undeclared, []Container{task("web/1", 1, up(healthy)), task("db/1", 1, over(time.Minute))}, false, ruleNotRunning, false},
		{"a slot that has moved away", Undeclared, []Container{task("web/1", 1, up(healthy)), task("db/1", 1, over(time.Minute+1))}, true, ruleHealthy, false},
		{"one that is told to stop is no evidence", Undeclared, []Container{task("web/1", 1, up(healthy)), task("db/1", 1, leaving)}, true, ruleHealthy, false},
		{"one that is stopped for its health counts", Undeclared, []Container{task("web/1", 1, up(healthy)), task("db/1", 1, replaced)}, false, ruleUnhealthy, false},
		{"and has ended", Undeclared, []Container{task("web/1", 1, up(healthy)), task("db/1", 1, dead)}, false, ruleNotRunning, false},
		{"until its successor is here", Undeclared, []Container{task("web/1", 1, replaced), task("web/1", 2, up(healthy))}, true, ruleHealthy, false},
		{"all are told to stop", Undeclared, []Container{task("web/1", 1, leaving)}, false, ruleNone, false},
		{"nothing but history", Undeclared, []Container{task("web/1", 1, over(time.Hour))}, false, ruleNone, false},
		{"a task whose image is pulled", Undeclared, []Container{task("web/1", 1, Container{Labels: shop, Probed: true})}, false, ruleNotRunning, false},
		{"of a slot's tasks one has a bad file", Undeclared, []Container{
			task("web/1", 1, Container{Labels: file, Running: true}), task("web/1", 2, Container{Labels: file, Running: true, FileProblem: "x"})}, true, ruleFile, false},
	} {
		got := Judge("shop", c.declared, c.all, now)
		if want := (satl.App{Name: "shop", Healthy: c.healthy, Rule: c.rule, Gated: !c.ungated, Checked: now}); got != want {
			t.Errorf("%s:\n got %+v\nwant %+v", c.name, got, want)
		}
	}
}

func TestTaskThatJoinsItsService(t *testing.T) {
	shop, file := compose("shop"), compose("shop", LabelFile, "/run/health")
	task := func(slot string, age time.Duration, h taskhealth.Status) Container {
		return Container{Labels: shop, Slot: slot, Created: now.Add(-age), Started: now.Add(-age), Running: true, Probed: true, Health: h}
	}
	writer := func(slot string, age time.Duration, problem string) Container {
		c := task(slot, age, healthcheck.Healthy)
		c.Labels, c.FileProblem = file, problem
		return c
	}
	old, starting := task("web/1", time.Hour, healthcheck.Healthy), task("web/2", 0, healthcheck.Starting)
	crashed := Container{Labels: shop, Slot: "web/2", Probed: true, Ended: now}
	for _, c := range []struct {
		name string
		all  []Container
		rule string
	}{
		{"it has been held back for long", []Container{old, {Labels: shop, Slot: "web/2", Probed: true, Created: old.Started.Add(-time.Hour)}}, ruleHealthy},
		{"it is created", []Container{old, {Labels: shop, Slot: "web/2", Probed: true, Created: now}}, ruleHealthy},
		{"it starts", []Container{old, starting}, ruleHealthy},
		{"it fails", []Container{old, task("web/2", 0, healthcheck.Unhealthy)}, ruleUnhealthy},
		{"it follows a crash", []Container{old, crashed, starting}, ruleStarting},
		{"another service starts", []Container{old, task("db/1", 0, healthcheck.Starting)}, ruleStarting},
		{"both are new", []Container{task("web/1", 0, healthcheck.Healthy), starting}, ruleStarting},
		{"its file is not written yet", []Container{writer("web/1", time.Hour, ""), writer("web/2", 0, "x")}, ruleFile},
		{"its file is overdue", []Container{writer("web/1", time.Hour, ""), writer("web/2", firstWrite, "x")}, "status file: x"},
	} {
		if got := Judge("shop", Undeclared, c.all, now); got.Rule != c.rule {
			t.Errorf("%s: rule %q, want %q", c.name, got.Rule, c.rule)
		}
	}
}

// TestJudgeProperties checks invariants for random sets of containers.
func TestJudgeProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		labels := rapid.SampledFrom([]map[string]string{nil, compose("shop"), compose("blog"), with(compose("shop"), LabelHealth),
			compose("shop", LabelFile, "/h"), {dockerlabel.Stack: "shop", LabelHealth: "true"}})
		one := rapid.Custom(func(t *rapid.T) Container {
			c := Container{
				Labels: labels.Draw(t, "labels"), Running: rapid.Bool().Draw(t, "running"), Probed: rapid.Bool().Draw(t, "probed"),
				Health:  taskhealth.Status(rapid.IntRange(0, 2).Draw(t, "health")),
				Created: now.Add(time.Duration(rapid.IntRange(-9, 0).Draw(t, "born")) * time.Second),
			}
			if rapid.Bool().Draw(t, "task") {
				c.Slot = rapid.SampledFrom([]string{"web/1", "web/2", "db/1"}).Draw(t, "slot")
				c.Stopping = rapid.Bool().Draw(t, "stopping")
			}
			if !c.Running {
				c.Ended = now.Add(-time.Duration(rapid.IntRange(0, 99).Draw(t, "ended")) * time.Second)
			}
			return c
		})
		all := rapid.SliceOfN(one, 0, 8).Draw(t, "containers")
		v := Judge("shop", Undeclared, all, now)
		var own []Container
		for _, c := range all {
			if c.Labels[dockerlabel.ComposeProject] == "shop" || c.Labels[dockerlabel.Stack] == "shop" {
				own = append(own, c)
			}
		}
		if alone := Judge("shop", Undeclared, own, now); alone != v {
			t.Fatalf("verdict depends on other applications: %+v, without them %+v", v, alone)
		}
		if !v.Gated && !v.Healthy {
			t.Fatalf("unhealthy although not gated: %+v", v)
		}
		if v.Gated && v.Healthy {
			for _, c := range own {
				if c.Running && !c.Stopping && (c.Health == healthcheck.Healthy && c.Probed || c.Labels[LabelFile] != "") {
					return
				}
			}
			t.Fatalf("healthy without a passing probe or status file: %+v of %+v", v, own)
		}
	})
}

func TestCheckLabel(t *testing.T) {
	for _, c := range []struct{ name, value, problem string }{
		{"satl.app.health", "true", ""},
		{"satl.app.health", "false", ""},
		{"satl.app.health", "yes", `must be true or false, not "yes"`},
		{"satl.app.health.file", "/run/health", ""},
		{"satl.app.health.file", "run/health", `must start with / and contain only printable ASCII without spaces, not "run/health"`},
		{"satl.app.health.file", "/a b", `must start with / and contain only printable ASCII without spaces, not "/a b"`},
		{"satl.app.wealth", "true", "is unknown"},
		{"satl.health.http", "x", ""},
		{"com.example", "x", ""},
	} {
		if got := CheckLabel(c.name, c.value); got != c.problem {
			t.Errorf("%s=%s: %q", c.name, c.value, got)
		}
	}
}
