// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/taskstate"
	"satld/swarmspec"
)

func canarySpec(labels, task, more string) string {
	return fmt.Sprintf(`{"Name":"web","Labels":{%s},"TaskTemplate":{"ContainerSpec":{"Image":"bb:1"}%s}%s}`, labels, task, more)
}

func TestCanaryAdmission(t *testing.T) {
	const one, hostPort = `"satl.update.canaries":"1"`, `,"EndpointSpec":{"Ports":[{"TargetPort":80,"PublishedPort":8080,"PublishMode":"host"}]}`
	f := newFixture(t)
	for says, spec := range map[string]string{
		"must be a number of tasks or all":                     canarySpec(`"satl.update.canaries":"-1"`, "", ""),
		"satl.update.promote-after needs satl.update.canaries": canarySpec(`"satl.update.promote-after":"1m"`, "", ""),
		"did you mean the service label satl.update.canaries":  canarySpec(`"satl.update.canary":"1"`, "", ""),
		"not supported for jobs":                               canarySpec(one, "", `,"Mode":{"GlobalJob":{}}`),
		"port 8080 (mode host) in mode global":                 canarySpec(one, "", `,"Mode":{"Global":{}}`+hostPort),
		"cannot be used in the host network":                   canarySpec(one+`,"satl.update.canary-traffic":"none"`, `,"Networks":[{"Target":"host"}]`, ""),
	} {
		f.refused(t, 400, says, "POST", "/services/create", spec)
	}
	_, warnings := f.create(t, canarySpec(one, `,"Placement":{"MaxReplicas":1}`, hostPort))
	if all := strings.Join(warnings, "\n"); !strings.Contains(all, "each canary needs a free node") || !strings.Contains(all, "1 replicas per node") {
		t.Errorf("warnings: %s", all)
	}
}

func TestCanariesAreShown(t *testing.T) {
	f := newFixture(t)
	web, _ := f.create(t, canarySpec(`"satl.update.canaries":"1"`, "", ""))
	f.runTasks(t, web, 1)
	for _, c := range []struct {
		kind      swarmspec.CanaryTraffic
		err, want string // the states for a proxy and for a waiting client, and the running replicas
	}{
		{swarmspec.CanaryShares, "", "running ready 0"},
		{swarmspec.CanaryStandby, condition.TextStandby, "ready ready 0"},
		{swarmspec.CanaryStandby, condition.TextWithdrawn + condition.TextUnhealthy, "ready ready 0"},
		{swarmspec.NoCanary, condition.TextStandby, "ready ready 0"},
		{swarmspec.NoCanary, "", "running running 1"},
	} {
		f.cluster.update(t, func(tx store.Tx) error {
			task := store.GetTask(tx, web[:20]+"1")
			task.Annotations.Labels, task.Status.Err = map[string]string{taskstate.LabelCanary: string(c.kind)}, c.err
			return store.UpdateTask(tx, task)
		})
		state := func(filters string) swarm.TaskState {
			return into[[]swarm.Task](t, f.must(t, 200, "GET", "/tasks?filters="+url.QueryEscape(filters), ""))[0].Status.State
		}
		running := into[[]swarm.Service](t, f.must(t, 200, "GET", "/services?status=true", ""))[0].ServiceStatus.RunningTasks
		if got := fmt.Sprintf("%s %s %d", state(`{}`), state(`{"_up-to-date":{"true":true}}`), running); got != c.want {
			t.Errorf("traffic %q, error %q: %s, want %s", c.kind, c.err, got, c.want)
		}
	}
}
