// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/swarmspec"
)

func TestCausesOfFailedPulls(t *testing.T) {
	for message, want := range map[string]struct{ cause, advice string }{
		"too many requests: web:1: toomanyrequests":         {": its registry limits the rate of pulls", "Wait until"},
		"no matching manifest for linux/amd64":              {": it is not built for the node's platform or CPU", "built for this node"},
		"write bin/app: no space left on device":            {": the node's disk is full", "Free space"},
		"tls: failed to verify certificate: x509: reason":   {": the node does not trust its registry's certificate", "certs.d"},
		"not found; the digest differs: on this node":       {": the node has an image of that name, but its digest differs", "rebuilt"},
		"pull access denied for web, repository":            {"", "`satl login`"},
		"web:1: unauthorized: authentication required":      {"", "`satl login`"},
		"dial tcp 127.0.0.1:1: connect: connection refused": {"", "network, DNS and proxy"},
		"manifest for web:1 not found":                      {"", "Check its name and tag"},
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

func TestRetriedPull(t *testing.T) {
	const failure = `pull image web:1: Get "https://registry/v2/": dial tcp: lookup registry: no such host`
	w := newWorld()
	condition.Condition{PullError: failure}.Put(&w.task(api.TaskStatePreparing, 0, 0).Status)
	for waited, broken := range map[time.Duration]bool{time.Second: false, pullPatience: true} {
		d := w.after(waited)
		p := d.Problem
		if p == nil || d.State.Broken() != broken || p.Cause != "image web:1 is not available: the node cannot reach its registry (no such host)" ||
			!strings.HasSuffix(p.Evidence[0], failure) || strings.Contains(p.Advice, "large") {
			t.Errorf("after %v it is %s: %+v", waited, d.State, p)
		}
	}
}

func TestCopyBetweenNodesNeedsNoRegistry(t *testing.T) {
	for _, failure := range []string{"", "get image web:1 from another node: dial tcp 10.0.0.2:2377: i/o timeout"} {
		w := newWorld()
		w.Service.Spec.Task.GetContainer().PullOptions = &api.ContainerSpec_PullOptions{RegistryAuth: swarmspec.FromCluster}
		condition.Condition{PullError: failure}.Put(&w.task(api.TaskStatePreparing, 0, 0).Status)
		if p := w.after(10 * time.Second).Problem; p == nil || strings.Contains(p.Cause+p.Advice, "registry") || !strings.Contains(p.Advice, "nodes") {
			t.Errorf("%q: %+v", failure, p)
		}
	}
}

func TestMistakesOfDockerfiles(t *testing.T) {
	for message, want := range map[string]string{
		"no command specified, and image web:1 has no default one":                     "add a line CMD",
		"start container: unable to find user bob: no matching entries in passwd file": "has no such user",
	} {
		w := newWorld()
		old, _ := w.failed(message, 0)
		old.Status.State = api.TaskStateRejected
		if p := Of(w.Input).Problem; p == nil || !strings.Contains(p.Advice, want) {
			t.Errorf("%s: %+v", message, p)
		}
	}
	for line, isList := range map[string]bool{
		"/bin/sh: [sleep,: not found":                           true,
		"/bin/sh: 1: [gunicorn,-b,0.0.0.0:8000]: not found":     true,
		"/bin/sh: line 1: [npm,: command not found":             true,
		"/bin/sh: line 1: [/run.sh]: No such file or directory": true,
		"/bin/sh: 1: gunicorn: not found":                       false,
		"/bin/sh: 1: [[: not found":                             false,
	} {
		w := newWorld()
		old, _ := w.failed("task: non-zero exit (127)", 127)
		w.Evidence[old.ID] = healthcheck.Evidence{Console: healthcheck.Tail([]string{line})}
		if p := Of(w.Input).Problem; p == nil || strings.Contains(p.Advice, "double quotes") != isList {
			t.Errorf("%s: %+v", line, p)
		}
	}
}
