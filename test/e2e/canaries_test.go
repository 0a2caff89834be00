// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/internal/reason"
	"satld/test/loadgen"
	"satld/test/testutil"
)

// canarySite returns a site whose service web has clients on its published port and its virtual IP.
func canarySite(t *testing.T, nodes int, labels ...string) *frontedSite {
	t.Helper()
	f := newFrontedSite(newSite(t, nodes), append(labels, "--health-interval", "500ms", "--health-timeout", "10s", "--health-start-period", "1m",
		"--update-monitor", "1s", "--rollback-monitor", "1s", "--update-parallelism", "0", "--update-failure-action", "rollback")...)
	f.addPortClients("port", 8080, 8080)
	f.addVirtualIPClients("virtual IP")
	return f
}

// losesNothing fails the test if a request fails during do, or if only is not nil and another task answers.
func (f *frontedSite) losesNothing(what string, only []task, do func()) {
	f.t.Helper()
	for i, r := range f.underLoad(loadgen.Config{Rate: 20, Timeout: testutil.Scaled(5 * time.Second)}, do) {
		f.t.Logf("%s, %s: %s", what, f.clients[i], r)
		own := 0
		for _, t := range only {
			own += r.Bodies[taskHostname(t)]
		}
		if len(r.Failures) > 0 || r.Requests == 0 || only != nil && own != r.Requests {
			f.t.Errorf("%s, %s: a request failed or reached a canary: %v", what, f.clients[i], r.Bodies)
		}
	}
}

// canaries returns the running canaries of web.
func (d *daemon) canaries() []task {
	return slices.DeleteFunc(d.tasks("web"), func(t task) bool { return t.DesiredState != "running" || !strings.Contains(t.Status.Err, "canary") })
}

func containsTasks(all, some []task) bool {
	return !slices.ContainsFunc(some, func(t task) bool { return !slices.ContainsFunc(all, func(o task) bool { return o.ID == t.ID }) })
}

func TestCanaries(t *testing.T) {
	t.Parallel()
	f := canarySite(t, 1, "--label=satl.update.canaries=1")
	d, old := f.nodes[0], f.awaitTasks(webReplicas)
	satl := func(code int, says string, args ...string) {
		t.Helper()
		if out, got := d.satl(append([]string{"service"}, args...)...); got != code || !strings.Contains(out, says) {
			t.Fatalf("satl service %s: exit %d, want %d and %q:\n%s", args, got, code, says, out)
		}
	}
	untouched := func() {
		t.Helper()
		d.awaitUpdate(time.Minute, "web", "rollback_completed")
		if now := f.awaitTasks(webReplicas); !containsTasks(now, old) {
			t.Fatalf("after the rollback %+v run, want %+v", now, old)
		}
	}
	satl(1, "canaries", "promote", "web")

	f.losesNothing("bad canary", old, func() {
		satl(1, "rolled back", "update", "-q", "--args", "sh -c 'touch /tmp/bad; exec /app'", "--health-start-period", "0s", "web")
		untouched()
	})

	f.losesNothing("hold, scale, rollback", nil, func() {
		satl(0, "satl service promote web", "update", "-q", "--env-add", "V=2", "web")
		eventually(t, time.Minute, "the canary gets traffic", func() bool { return f.reachesAll(d.canaries()) })
		if len(d.canaries()) != 1 {
			t.Errorf("want one canary: %+v", d.tasks("web"))
		}
		d.refused(reason.CanariesHeld.String(), "service", "update", "-q", "--replicas", "4", "web")
		eventually(t, time.Minute, "the canary is no replica", func() bool {
			return d.docker("service", "ls", "--format", "{{.Replicas}}") == "4/4" && len(d.running("web")) == 5
		})
		d.docker("service", "rollback", "-q", "web")
		untouched()
		d.refused("does not have a previous spec", "service", "rollback", "web")
	})

	f.losesNothing("automatic promotion", nil, func() {
		satl(0, "web", "update", "-q", "--env-add", "V=3", "--update-canaries", "all", "--update-canary-traffic", "none", "--update-promote-after", "3s", "web")
		if n := len(d.canaries()); n > 0 {
			t.Errorf("the wait has ended with %d canaries", n)
		}
		f.awaitSuccessors(old...)
	})
}

// A blue-green switch loses no request, although the leader is killed during the hold and right after the promotion.
func TestBlueGreen(t *testing.T) {
	t.Parallel()
	f := canarySite(t, 3, "--label=satl.update.canaries=all", "--label=satl.update.canary-traffic=none")
	d, blue := f.nodes[0], f.awaitTasks(webReplicas)
	for i := 1; i < len(f.nodes); i++ {
		addr := f.addr(i) + ":8080"
		f.addClients(fmt.Sprint("port of node ", i), f.clientNS(), addr, addr)
	}
	changeLeader := func() {
		leader := f.leader(-1)
		f.nodes[leader].kill()
		f.leader(leader)
		f.nodes[leader].start()
		eventually(t, time.Minute, "all nodes are ready", func() bool { return f.reachable() == len(f.nodes) })
	}
	var green []task
	f.losesNothing("hold", blue, func() {
		d.refused(reason.CanariesHeld.String(), "service", "update", "--env-add", "V=2", "web")
		changeLeader()
		if green = d.canaries(); len(green) != webReplicas || len(d.running("web")) != webReplicas {
			t.Fatalf("want green ready beside blue: %+v", d.tasks("web"))
		}
		for _, n := range f.nodes {
			asker := n.docker("ps", "-lq", "--filter", "name=web")
			eventually(t, time.Minute, "canary.web leads to all of green", func() bool {
				return len(strings.Fields(n.docker("exec", asker, "/app", "-lookup", "canary.web"))) == webReplicas
			})
			if got := n.docker("exec", asker, "wget", "-qO-", "canary.web"); !slices.ContainsFunc(green, func(t task) bool { return taskHostname(t) == got }) {
				t.Errorf("%s answers for canary.web", got)
			}
		}
	})
	f.losesNothing("switch", nil, func() {
		follower := f.nodes[(f.leader(-1)+1)%len(f.nodes)]
		if out, code := follower.satl("service", "promote", "-d", "web"); code != 0 {
			t.Fatalf("promote: exit %d: %s", code, out)
		}
		changeLeader()
		d.awaitUpdate(2*time.Minute, "web", "completed")
		if now := f.awaitSuccessors(blue...); !containsTasks(now, green) {
			t.Errorf("%+v run, want %+v", now, green)
		}
	})
}
