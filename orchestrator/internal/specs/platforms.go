// SPDX-License-Identifier: BSD-2-Clause

package specs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/scheduler"

	"satld/internal/host/platform"
	"satld/internal/model/taskstate"
	"satld/orchestrator/task"
)

// notOnly begins a constraint that excludes FreeBSD nodes that run only FreeBSD's programs.
const notOnly = "engine.labels." + platform.NodeLabel + "!="

// isOwn reports whether PlaceImage has added a constraint.
func isOwn(constraint string) bool { return strings.HasPrefix(constraint, notOnly) }

// freebsdRunsOn has the architectures of satld for FreeBSD.
var freebsdRunsOn = []string{"amd64", "arm64"}

// PlaceImage returns a task that runs only where its image can: t, or a changed copy. The
// scheduler knows one platform of each node, but FreeBSD may also run programs for Linux: if there
// are FreeBSD nodes, the task gets their platform too, and a constraint that excludes those
// without linux(4).
func PlaceImage(t *api.Task, freebsd bool) *api.Task {
	p := cmp.Or(t.Spec.Placement.Copy(), &api.Placement{})
	before := p.Platforms
	changedBefore := taskstate.Of(t).Origin.PlatformsChanged
	if changedBefore && slices.ContainsFunc(p.Constraints, isOwn) {
		return t // it has FreeBSD's platforms already
	}
	p.Platforms = imagePlatforms(&t.Spec)
	if freebsd {
		allowFreeBSD(p)
	}
	if taskstate.FormatPlatforms(p.Platforms) == taskstate.FormatPlatforms(before) {
		return t
	}
	t = taskstate.With(t, func(state *taskstate.State) {
		if !changedBefore {
			state.Origin.PlatformsChanged, state.Origin.Platforms = true, before
		}
	})
	t.Spec.Placement = p
	return t
}

// allowFreeBSD adds to a placement the platforms and constraints with which FreeBSD nodes run its programs for Linux.
func allowFreeBSD(p *api.Placement) {
	for _, on := range p.Platforms {
		same := &api.Platform{OS: "freebsd", Architecture: architecture(on)}
		emulated := on.OS == "linux" && slices.Contains(freebsdRunsOn, same.Architecture)
		if emulated && !includes(p.Platforms, same) {
			p.Platforms = append(p.Platforms, same)
			p.Constraints = append(p.Constraints, notOnly+same.OS+"/"+same.Architecture)
		}
	}
}

// imagePlatforms returns the platforms that a task's image is for. None means any.
func imagePlatforms(spec *api.TaskSpec) []*api.Platform {
	if c := spec.GetContainer(); c != nil && c.Labels[platform.ImageLabel] != "" {
		return taskstate.ParsePlatforms(c.Labels[platform.ImageLabel])
	}
	if spec.Placement == nil {
		return nil
	}
	return slices.Clone(spec.Placement.Platforms)
}

// CanRun reports whether the scheduler may give a node the tasks of a spec because of their
// image and constraints.
func CanRun(spec *api.TaskSpec, n *api.Node) bool {
	t, node := PlaceImage(&api.Task{Spec: *spec}, true), &scheduler.NodeInfo{Node: n}
	return !slices.ContainsFunc([]scheduler.Filter{new(scheduler.PlatformFilter), new(scheduler.ConstraintFilter)}, func(f scheduler.Filter) bool {
		return f.SetTask(t) && !f.Check(node)
	})
}

// includes reports whether a platform is among others. Like the scheduler, it takes those
// without an architecture for any.
func includes(all []*api.Platform, p *api.Platform) bool {
	return slices.ContainsFunc(all, func(o *api.Platform) bool {
		return (o.OS == "" || o.OS == p.OS) && (o.Architecture == "" || architecture(o) == architecture(p))
	})
}

// architecture returns Go's name for a platform's architecture. Nodes report that of uname(1).
func architecture(p *api.Platform) string {
	return cmp.Or(map[string]string{"x86_64": "amd64", "aarch64": "arm64"}[p.Architecture], p.Architecture)
}

// PlatformWait explains why a task for Linux does not get a FreeBSD node, or returns "".
func PlatformWait(t *api.Task) string {
	if !task.PendingFor(t, taskstate.ConstraintsUnmet) || t.Spec.Placement == nil || !slices.ContainsFunc(t.Spec.Placement.Constraints, isOwn) {
		return ""
	}
	return fmt.Sprintf("%s; the image is for %s, and FreeBSD nodes run it only with linux(4) loaded: run `service linux start` there",
		t.Status.Err, taskstate.FormatPlatforms(imagePlatforms(Of(t, new(taskstate.Of(t))))))
}
