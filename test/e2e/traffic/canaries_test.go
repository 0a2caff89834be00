// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
	"satld/test/testutil"
)

// canarySite returns a site whose service web has clients on its published port and its virtual IP.
func canarySite(t *testing.T, nodes int, labels ...string) *harness.FrontedSite {
	t.Helper()
	f := newFrontedSite(harness.NewSite(t, nodes), append(labels, "--health-interval", "500ms", "--health-timeout", "10s", "--health-start-period", "1m",
		"--update-monitor", "1s", "--rollback-monitor", "1s", "--update-parallelism", "0", "--update-failure-action", "rollback")...)
	addPortClients(f, "port", 8080, 8080)
	addVirtualIPClients(f, "virtual IP")
	return f
}

// losesNothing fails the test if a request fails during do, or if only is not nil and another task answers.
func losesNothing(f *harness.FrontedSite, what string, only []harness.Task, do func()) {
	f.T.Helper()
	for i, r := range f.UnderLoad(loadgen.Config{Rate: 20, Timeout: testutil.Scaled(5 * time.Second)}, do) {
		f.T.Logf("%s, %s: %s", what, f.Clients[i], r)
		own := 0
		for _, t := range only {
			own += r.Bodies[harness.TaskHostname(t)]
		}
		if len(r.Failures) > 0 || r.Requests == 0 || only != nil && own != r.Requests {
			f.T.Errorf("%s, %s: a request failed or reached a canary: %v", what, f.Clients[i], r.Bodies)
		}
	}
}

// canaries returns the running canaries of web.
func canaries(d *harness.Daemon) []harness.Task {
	return slices.DeleteFunc(d.Tasks("web"), func(t harness.Task) bool {
		return t.DesiredState != "running" || !strings.Contains(t.Status.Err, "canary")
	})
}

func containsTasks(all, some []harness.Task) bool {
	return !slices.ContainsFunc(some, func(t harness.Task) bool {
		return !slices.ContainsFunc(all, func(o harness.Task) bool { return o.ID == t.ID })
	})
}

func TestCanaries(t *testing.T) {
	harness.Parallel(t)
	f := canarySite(t, 1, "--label=satl.update.canaries=1")
	d, old := f.Nodes[0], awaitTasks(f, harness.WebReplicas)
	satl := func(code int, says string, args ...string) {
		t.Helper()
		if out, got := d.Satl(append([]string{"service"}, args...)...); got != code || !strings.Contains(out, says) {
			t.Fatalf("satl service %s: exit %d, want %d and %q:\n%s", args, got, code, says, out)
		}
	}
	untouched := func(replicas int) {
		t.Helper()
		d.AwaitUpdate(time.Minute, "web", "rollback_completed")
		if now := awaitTasks(f, replicas); !containsTasks(now, old) {
			t.Fatalf("after the rollback %+v run, want %+v", now, old)
		}
	}
	satl(1, "canaries", "promote", "web")

	losesNothing(f, "bad canary", old, func() {
		satl(1, "rolled back", "update", "-q", "--args", "sh -c 'touch /tmp/bad; exec /app'", "--health-start-period", "0s", "web")
		untouched(harness.WebReplicas)
	})

	losesNothing(f, "hold, scale, rollback", nil, func() {
		satl(0, "satl service promote web", "update", "-q", "--env-add", "V=2", "web")
		harness.Eventually(t, time.Minute, "the canary gets traffic", func() bool { return reachesAll(f, canaries(d)) })
		if len(canaries(d)) != 1 {
			t.Errorf("want one canary: %+v", d.Tasks("web"))
		}
		d.Refused("canaries await promotion: ", "service", "update", "-q", "--replicas", "4", "web")
		harness.Eventually(t, time.Minute, "the canary is no replica", func() bool {
			return d.Docker("service", "ls", "--format", "{{.Replicas}}") == "4/4" && len(d.Running("web")) == 5
		})
		d.Docker("service", "rollback", "-q", "web")
		untouched(4) // the scaling was no part of the update
		d.Refused("does not have a previous spec", "service", "rollback", "web")
		d.Docker("service", "scale", "-d", fmt.Sprint("web=", harness.WebReplicas))
		awaitTasks(f, harness.WebReplicas)
	})

	losesNothing(f, "automatic promotion", nil, func() {
		satl(0, "web", "update", "-q", "--env-add", "V=3", "--update-canaries", "all", "--update-canary-traffic", "none", "--update-promote-after", "3s", "web")
		if n := len(canaries(d)); n > 0 {
			t.Errorf("the wait has ended with %d canaries", n)
		}
		awaitSuccessors(f, old...)
	})
}

// A blue-green switch loses no request, although the leader is killed during the hold and right after the promotion.
func TestBlueGreen(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	f := canarySite(t, 3, "--label=satl.update.canaries=all", "--label=satl.update.canary-traffic=none")
	d, blue := f.Nodes[0], awaitTasks(f, harness.WebReplicas)
	for i := 1; i < len(f.Nodes); i++ {
		addr := f.Addr(i) + ":8080"
		addClients(f, fmt.Sprint("port of node ", i), f.ClientNS(), addr, addr)
	}
	changeLeader := func() {
		leader := f.Leader(-1)
		f.Nodes[leader].Kill()
		f.Leader(leader)
		f.Nodes[leader].Start()
		harness.Eventually(t, time.Minute, "all nodes are ready", func() bool { return f.Reachable() == len(f.Nodes) })
	}
	var green []harness.Task
	losesNothing(f, "hold", blue, func() {
		d.Refused("canaries await promotion: ", "service", "update", "--env-add", "V=2", "web")
		changeLeader()
		if green = canaries(d); len(green) != harness.WebReplicas || len(d.Running("web")) != harness.WebReplicas {
			t.Fatalf("want green ready beside blue: %+v", d.Tasks("web"))
		}
		for _, n := range f.Nodes {
			asker := n.Docker("ps", "-lq", "--filter", "name=web")
			harness.Eventually(t, time.Minute, "canary.web leads to all of green", func() bool {
				return len(strings.Fields(n.Docker("exec", asker, "/app", "-lookup", "canary.web"))) == harness.WebReplicas
			})
			if got := n.Docker("exec", asker, "wget", "-qO-", "canary.web"); !slices.ContainsFunc(green, func(t harness.Task) bool { return harness.TaskHostname(t) == got }) {
				t.Errorf("%s answers for canary.web", got)
			}
		}
	})
	losesNothing(f, "switch", nil, func() {
		follower := f.Nodes[(f.Leader(-1)+1)%len(f.Nodes)]
		if out, code := follower.Satl("service", "promote", "-d", "web"); code != 0 {
			t.Fatalf("promote: exit %d: %s", code, out)
		}
		changeLeader()
		d.AwaitUpdate(2*time.Minute, "web", "completed")
		if now := awaitSuccessors(f, blue...); !containsTasks(now, green) {
			t.Errorf("%+v run, want %+v", now, green)
		}
	})
}
