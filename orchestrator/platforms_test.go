// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"reflect"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/host/platform"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/specs"
)

func nodeOn(os, arch, label string) *api.Node {
	d := &api.NodeDescription{Platform: &api.Platform{OS: os, Architecture: arch}, Engine: &api.EngineDescription{}}
	if label != "" {
		d.Engine.Labels = map[string]string{platform.NodeLabel: label}
	}
	return &api.Node{Description: d}
}

// TestPlaceImage checks on which nodes SwarmKit's scheduler runs an image.
func TestPlaceImage(t *testing.T) {
	nodes := []struct {
		name string
		node *api.Node
	}{
		{"linux", nodeOn("linux", "x86_64", "")},
		{"linux-arm", nodeOn("linux", "aarch64", "")},
		{"freebsd", nodeOn("freebsd", "x86_64", "freebsd/amd64")},
		{"both", nodeOn("freebsd", "x86_64", "freebsd/amd64 linux/amd64")},
	}
	for _, c := range []struct {
		image string // the platforms that the client found
		label string
		want  string
	}{
		{"", "", "linux linux-arm freebsd both"},
		{"linux/amd64", "", "linux both"},
		{"linux/amd64 linux/arm64", "", "linux linux-arm both"},
		{"linux/amd64 freebsd/amd64", "", "linux freebsd both"},
		{"freebsd/amd64", "", "freebsd both"},
		{"linux/amd64 linux/ linux/386 linux/s390x unknown/unknown", "", "linux linux-arm both"},
		{"linux/arm64 linux/", "", "linux linux-arm"}, // the client leaves out "arm"
		{"linux/amd64 linux/arm64 freebsd/amd64", "linux/amd64", "linux both"},
		{"linux/amd64 freebsd/amd64", "freebsd/amd64", "freebsd both"},
		{"", "linux/amd64", "linux both"},
		{"windows/amd64", "", ""},
	} {
		service := &api.Service{ID: "web", Spec: simSpec(1, func(*api.ServiceSpec) {}), SpecVersion: &api.Version{Index: 1}}
		service.Spec.Task.GetContainer().Labels = map[string]string{platform.ImageLabel: c.label}
		service.Spec.Task.Placement = &api.Placement{Constraints: []string{"node.role!=manager"}, Platforms: taskstate.ParsePlatforms(c.image)}
		before := service.Copy()
		task := PlaceImage(&api.Task{ID: "x", ServiceID: "web", Spec: service.Spec.Task, SpecVersion: &api.Version{Index: 1}}, true)

		var accepted []string
		for _, n := range nodes {
			if specs.CanRun(&service.Spec.Task, n.node) {
				accepted = append(accepted, n.name)
			}
		}
		if got := strings.Join(accepted, " "); got != c.want {
			t.Errorf("image %q, label %q: got nodes %s, want %s", c.image, c.label, got, c.want)
		}
		if PlaceImage(task, true) != task {
			t.Errorf("image %q, label %q: the task changes again", c.image, c.label)
		}
		if !reflect.DeepEqual(service, before) || !reflect.DeepEqual(SpecOf(task), &before.Spec.Task) {
			t.Errorf("image %q, label %q: the spec is %v, want %v", c.image, c.label, SpecOf(task).Placement, before.Spec.Task.Placement)
		}
		service.SpecVersion.Index++
		if IsOutdated(task, service, nil) {
			t.Errorf("image %q, label %q: the task is outdated", c.image, c.label)
		}
	}
}

// TestLinuxClusterUnchanged: without FreeBSD nodes tasks keep their specs.
func TestLinuxClusterUnchanged(t *testing.T) {
	task := &api.Task{Spec: api.TaskSpec{Placement: &api.Placement{Platforms: taskstate.ParsePlatforms("linux/amd64")}}}
	if PlaceImage(task, false) != task {
		t.Error("the task changed")
	}
}

// TestFirstFreeBSDNode lets a task wait whose platform was chosen before there were FreeBSD nodes.
func TestFirstFreeBSDNode(t *testing.T) {
	spec := api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Labels: map[string]string{platform.ImageLabel: "linux/amd64"}}},
		Placement: &api.Placement{Platforms: taskstate.ParsePlatforms("linux/amd64 linux/arm64")}}
	task := PlaceImage(PlaceImage(&api.Task{Spec: spec}, false), true)
	if got := taskstate.FormatPlatforms(task.Spec.Placement.Platforms); got != "linux/amd64 freebsd/amd64" || PlaceImage(task, true) != task {
		t.Errorf("the task runs on %s", got)
	}
	if got := SpecOf(task); !reflect.DeepEqual(got, &spec) {
		t.Errorf("its spec is %v, want %v", got, spec)
	}
}

// TestNoLinuxulator checks what users read when no FreeBSD node has loaded linux(4).
func TestNoLinuxulator(t *testing.T) {
	task := PlaceImage(&api.Task{Spec: api.TaskSpec{Placement: &api.Placement{Platforms: taskstate.ParsePlatforms("linux/amd64")}}}, true)
	task.Status = api.TaskStatus{State: api.TaskStatePending, Err: "no suitable node (scheduling constraints not satisfied on 1 node)"}
	refuse(task, taskstate.ConstraintsUnmet)
	if got := ErrorOf(task); !strings.Contains(got, "the image is for linux/amd64") || !strings.Contains(got, "service linux start") {
		t.Errorf("error %q", got)
	}
}
