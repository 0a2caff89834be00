// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/executor"
)

func TestCausesOfFailedPulls(t *testing.T) {
	for message, want := range map[string]struct{ cause, advice string }{
		"too many requests: web:1: toomanyrequests":       {": its registry limits the rate of pulls", "Wait until"},
		"no matching manifest for linux/amd64":            {": it is not built for the node's platform or CPU", "built for this node"},
		"write bin/app: no space left on device":          {": the node's disk is full", "Free space"},
		"tls: failed to verify certificate: x509: reason": {": the node does not trust its registry's certificate", "certs.d"},
		"not found; the digest differs: on this node":     {": the node has an image of that name, but its digest differs", "rebuilt"},
		"manifest for web:1 not found":                    {"", "Check its name and tag"},
	} {
		w := newWorld()
		old, _ := w.failed("pull image web:1: "+message, 0)
		old.Status.State = api.TaskStateRejected
		w.Records = []Record{{Version: 1, Image: "web:1", Report: executor.Report{Step: executor.StepImage}}}
		ofTask := Of(w.Input).Problem
		w.Selected, w.Tasks, w.Records[0].Detail = true, nil, message
		for _, p := range []*satl.Problem{ofTask, Of(w.Input).LastFailure} {
			if p == nil || p.Cause != "image web:1 is not available"+want.cause || !strings.Contains(p.Advice, want.advice) {
				t.Errorf("%s: %+v, want %+v", message, p, want)
			}
		}
	}
}

func TestImageForAnotherPlatform(t *testing.T) {
	const mismatch = "image web:1 is for linux/arm64, but the available nodes run linux/amd64"
	arm := func(w *world) *api.Node {
		w.Nodes["n2"].Description.Platform.Architecture = "aarch64"
		return w.Nodes["n2"]
	}
	for name, c := range map[string]struct {
		arrange       func(*world)
		cause, advice string
	}{
		"replicated": {func(*world) {}, mismatch, "built for linux/amd64"},
		"global": {
			func(w *world) {
				w.Tasks, w.Service.Spec.Mode = nil, &api.ServiceSpec_Global{Global: &api.GlobalService{}}
			},
			mismatch, "built for linux/amd64",
		},
		"its node is down": {func(w *world) { arm(w).Status.State = api.NodeStatus_DOWN }, mismatch, "Node n2 can run it"},
		"a constraint excludes its node": {
			func(w *world) { w.Tasks[0].Spec.Placement.Constraints = []string{"node.id!=" + arm(w).ID} }, mismatch, "built for linux/amd64",
		},
		"another cause":      {func(w *world) { arm(w) }, "no suitable node", ""},
		"FreeBSD can run it": {func(w *world) { arm(w).Description.Platform.OS = "freebsd" }, "no suitable node", ""},
	} {
		w := newWorld()
		for _, n := range w.Nodes {
			n.Description.Platform = &api.Platform{OS: "linux", Architecture: "x86_64"}
		}
		w.Service.Spec.Task.Placement = &api.Placement{Platforms: []*api.Platform{{OS: "linux", Architecture: "arm64"}, {OS: "unknown", Architecture: "unknown"}}}
		task := w.task(api.TaskStatePending, 50, 1)
		task.NodeID, task.Status.Err = "", "no suitable node"
		c.arrange(w)
		if p := Of(w.Input).Problem; p == nil || p.Cause != c.cause || !strings.Contains(p.Advice, c.advice) {
			t.Errorf("%s: %+v, want %q and %q", name, p, c.cause, c.advice)
		}
	}
}
