// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"

	"satld/cmd/satl/internal/apiclient"
	"satld/internal/model/remedy"
	"satld/internal/model/volumeapi"
)

// use returns a test for the specs that use an object, or nil if the error is not about its users.
type use func(ctx context.Context, docker command.Cli, name string, err error) func(swarm.TaskSpec) bool

// usersHint names the services that keep objects from being removed. It goes by their specs: a service that has only
// an earlier task with the object need not go.
func usersHint(docker command.Cli, useOf use) hint {
	return func(ctx context.Context, names []string, failure error) string {
		services, err := docker.Client().ServiceList(ctx, swarm.ServiceListOptions{})
		if err != nil {
			return ""
		}
		var lines []string
		for _, name := range names {
			uses := useOf(ctx, docker, name, failure)
			var users []string
			for _, s := range services {
				if uses != nil && uses(s.Spec.TaskTemplate) {
					users = append(users, s.Spec.Name)
				}
			}
			slices.Sort(users)
			remove := remedy.Command(append([]string{"service", "rm"}, users...)...)
			if len(users) == 1 {
				lines = append(lines, fmt.Sprintf("Service %s uses %s until its tasks have ended: if you no longer need the service, remove it first with %s", users[0], name, remove))
			} else if len(users) > 1 {
				lines = append(lines, fmt.Sprintf("%d services use %s until their tasks have ended: if you no longer need them, remove them first with %s", len(users), name, remove))
			}
		}
		return strings.Join(lines, "\n")
	}
}

func imageUse(ctx context.Context, docker command.Cli, name string, failure error) func(swarm.TaskSpec) bool {
	image, err := docker.Client().ImageInspect(ctx, name)
	if err != nil || !errdefs.IsConflict(failure) {
		return nil
	}
	return func(spec swarm.TaskSpec) bool {
		if spec.ContainerSpec == nil {
			return false
		}
		if _, digest, pinned := strings.Cut(spec.ContainerSpec.Image, "@"); pinned {
			return digest == image.ID || slices.ContainsFunc(image.RepoDigests, func(d string) bool { return strings.HasSuffix(d, digest) })
		}
		named, err := reference.ParseDockerRef(spec.ContainerSpec.Image)
		return spec.ContainerSpec.Image == image.ID || err == nil && slices.Contains(image.RepoTags, reference.FamiliarString(named))
	}
}

func volumeUse(ctx context.Context, docker command.Cli, name string, failure error) func(swarm.TaskSpec) bool {
	left, err := volumeNames(ctx, docker)
	if err != nil || !errdefs.IsConflict(failure) || !slices.Contains(left, name) {
		return nil
	}
	return func(spec swarm.TaskSpec) bool {
		return spec.ContainerSpec != nil && slices.ContainsFunc(spec.ContainerSpec.Mounts, func(m mount.Mount) bool { return m.Source == name })
	}
}

// networkUse has no error to go by: docker's command prints it, and returns only a status.
func networkUse(ctx context.Context, docker command.Cli, name string, _ error) func(swarm.TaskSpec) bool {
	n, err := docker.Client().NetworkInspect(ctx, name, network.InspectOptions{})
	if err != nil || slices.Contains([]string{network.NetworkHost, network.NetworkBridge, network.NetworkNone}, n.Name) { // these always stay
		return nil
	}
	return func(spec swarm.TaskSpec) bool {
		return slices.ContainsFunc(spec.Networks, func(a swarm.NetworkAttachmentConfig) bool { return a.Target == n.ID || a.Target == n.Name })
	}
}

// fullNameHint offers shop_data for data, which is its name in the Compose file.
func fullNameHint(docker command.Cli, list func(context.Context, command.Cli) ([]string, error)) hint {
	return func(ctx context.Context, names []string, _ error) string {
		known, err := list(ctx, docker)
		if err != nil || len(names) != 1 || slices.Contains(known, names[0]) { // of several, the command may have removed some
			return ""
		}
		meant := slices.DeleteFunc(known, func(full string) bool { return !strings.HasSuffix(full, "_"+names[0]) })
		if len(meant) == 0 {
			return ""
		}
		slices.Sort(meant)
		return "Did you mean " + strings.Join(slices.Compact(meant), " or ") + "? Compose puts the project's name first."
	}
}

func volumeNames(ctx context.Context, docker command.Cli) (names []string, err error) {
	var volumes []volumeapi.Volume
	err = apiclient.Call(ctx, docker, http.MethodGet, "/volumes", nil, &volumes)
	for _, v := range volumes {
		names = append(names, v.Name)
	}
	return names, err
}

func networkNames(ctx context.Context, docker command.Cli) (names []string, err error) {
	networks, err := docker.Client().NetworkList(ctx, network.ListOptions{})
	for _, n := range networks {
		names = append(names, n.Name)
	}
	return names, err
}
