// SPDX-License-Identifier: BSD-2-Clause

// Package importer copies services, and what they need, from a Docker Swarm or SatL node to satld. Of a project
// of Docker Compose, it copies the volumes.
//
// NewPlan decides from the states of both sides what to create and what will differ; it does no I/O.
// An Importer reads the states and performs the plan.
package importer

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/system"
	"github.com/docker/docker/api/types/volume"
	"github.com/docker/docker/client"

	"satld/internal/model/facts"
)

// State is what one side has.
type State struct {
	Info     system.Info
	Services []swarm.Service
	Configs  []swarm.Config
	Secrets  []swarm.Secret
	Networks []network.Summary
	Nodes    []swarm.Node
	Volumes  []*volume.Volume     // of the source: those of the connected node
	Images   map[string]ImageInfo // by the reference of a service; missing ones are unknown
}

// Source is the state of the side to copy from.
type Source struct {
	State
	Pools     []string            // from which the cluster chooses the subnets of its networks
	Users     map[string][]User   // running containers, by volume
	Elsewhere map[string][]string // other nodes with running tasks of a service, by the service's ID
	SatL      bool                // whether it is SatL, whose API can read neither volumes nor images
	Readable  map[string]bool     // volumes of SatL whose directories this process can read

	composed []container.Summary // of Docker Compose, also those that are stopped
}

// User is a running container that has a volume.
type User struct {
	Container string
	ServiceID string // "" for a container of `docker run`
}

// ImageInfo is an image of one side.
type ImageInfo struct {
	image.InspectResponse

	// InRegistry reports whether satld can pull the image. Only set for the target.
	InRegistry bool
}

// local reports whether an image was built on its node, and never pushed under the name in ref.
func (i ImageInfo) local(ref string) bool {
	return i.ID != "" && !slices.ContainsFunc(i.RepoDigests, func(d string) bool { return repository(d) == repository(ref) })
}

// repository returns the full name of the repository in an image reference.
func repository(ref string) string {
	named, err := reference.ParseNormalizedNamed(ref)
	if err != nil {
		return ref
	}
	return named.Name()
}

// same reports whether two images have the same content. The IDs of one image differ between kinds of
// image stores.
func (i ImageInfo) same(other ImageInfo) bool {
	return i.ID == other.ID || i.Created != "" && i.Created == other.Created && slices.Equal(i.RootFS.Layers, other.RootFS.Layers)
}

// readState reads what both sides have in the same form, except for volumes and images.
func readState(ctx context.Context, c client.APIClient) (s State, err error) {
	if s.Info, err = c.Info(ctx); err != nil {
		return s, err
	}
	if s.Services, err = c.ServiceList(ctx, swarm.ServiceListOptions{}); err != nil {
		return s, err
	}
	for i, service := range s.Services {
		if facts.Unchosen(service.Spec.Labels) == 0 {
			continue
		}
		// satld's list has its own defaults too, which are no settings to copy or to compare.
		if s.Services[i], _, err = c.ServiceInspectWithRaw(ctx, service.ID, swarm.ServiceInspectOptions{}); err != nil {
			return s, err
		}
	}
	if s.Configs, err = c.ConfigList(ctx, swarm.ConfigListOptions{}); err != nil {
		return s, err
	}
	if s.Secrets, err = c.SecretList(ctx, swarm.SecretListOptions{}); err != nil {
		return s, err
	}
	if s.Nodes, err = c.NodeList(ctx, swarm.NodeListOptions{}); err != nil {
		return s, err
	}
	if s.Networks, err = c.NetworkList(ctx, network.ListOptions{}); err != nil {
		return s, err
	}
	// Lists lack the cluster's objects for networks such as host.
	for _, service := range s.Services {
		for _, n := range attachments(service.Spec) {
			if s.networkName(n.Target) != "" {
				continue
			}
			found, err := c.NetworkInspect(ctx, n.Target, network.InspectOptions{})
			if err != nil {
				return s, fmt.Errorf("network of service %s: %w", service.Spec.Name, err)
			}
			s.Networks = append(s.Networks, found)
		}
	}
	return s, nil
}

// networkName returns the name of a network by its ID, or "". SatL's services have the name instead of the ID.
func (s *State) networkName(id string) string {
	for _, n := range s.Networks {
		if n.ID == id || n.Name == id {
			return n.Name
		}
	}
	return ""
}

// attachments returns the networks of a service.
func attachments(spec swarm.ServiceSpec) []swarm.NetworkAttachmentConfig {
	if n := spec.TaskTemplate.Networks; len(n) > 0 {
		return n
	}
	return spec.Networks //nolint:staticcheck // deprecated, but old services have it
}

// standalone reports whether the daemon is in no swarm, and so has only containers and volumes.
func (s *State) standalone() bool { return s.Info.Swarm.LocalNodeState == swarm.LocalNodeStateInactive }

// readSwarm reads what only a manager has, and returns its tasks.
func (s *Source) readSwarm(ctx context.Context, c client.APIClient) (_ []swarm.Task, err error) {
	if s.State, err = readState(ctx, c); err != nil {
		return nil, err
	}
	s.Services = slices.DeleteFunc(s.Services, func(service swarm.Service) bool { return service.Spec.Labels[helperLabel] != "" })
	cluster, err := c.SwarmInspect(ctx)
	if err != nil {
		return nil, err
	}
	if s.Pools = cluster.DefaultAddrPool; len(s.Pools) == 0 {
		s.Pools = []string{"10.0.0.0/8"}
	}
	return c.TaskList(ctx, swarm.TaskListOptions{})
}

// readSource reads the state of the source.
func readSource(ctx context.Context, c client.APIClient) (s Source, err error) {
	if s.Info, err = c.Info(ctx); err != nil {
		return s, err
	}
	var tasks []swarm.Task
	if !s.standalone() {
		if tasks, err = s.readSwarm(ctx, c); err != nil {
			return s, err
		}
	}
	volumes, err := c.VolumeList(ctx, volume.ListOptions{})
	if err != nil {
		return s, err
	}
	s.Volumes = volumes.Volumes
	version, err := c.ServerVersion(ctx)
	if err != nil {
		return s, err
	}
	if s.SatL = version.Platform.Name == "SatL"; s.SatL {
		s.translateSatL()
		s.findDirectories(c.DaemonHost())
	}
	containers, err := c.ContainerList(ctx, container.ListOptions{})
	if err != nil {
		return s, err
	}
	if s.composed, err = composeContainers(ctx, c); err != nil {
		return s, err
	}
	s.Users = make(map[string][]User)
	for _, running := range containers {
		for _, m := range running.Mounts {
			if m.Type == mount.TypeVolume {
				user := User{containerName(running), running.Labels["com.docker.swarm.service.id"]}
				if i := slices.IndexFunc(tasks, func(t swarm.Task) bool { return t.ID == running.ID }); i >= 0 { // in SatL, which has no such label
					user.ServiceID = tasks[i].ServiceID
				}
				s.Users[m.Name] = append(s.Users[m.Name], user)
			}
		}
	}
	s.findTasks(tasks)
	return s, nil
}

// containerName returns a container's own name, and none that a link gives it.
func containerName(c container.Summary) string {
	for _, name := range c.Names {
		if name = strings.TrimPrefix(name, "/"); !strings.Contains(name, "/") {
			return name
		}
	}
	return c.ID
}

// findTasks finds the nodes on which tasks run.
func (s *Source) findTasks(tasks []swarm.Task) {
	hosts := make(map[string]string)
	for _, n := range s.Nodes {
		hosts[n.ID] = n.Description.Hostname
	}
	s.Elsewhere = make(map[string][]string)
	for _, t := range tasks {
		if t.Status.State != swarm.TaskStateRunning || t.NodeID == s.Info.Swarm.NodeID {
			continue
		}
		if host := hosts[t.NodeID]; !slices.Contains(s.Elsewhere[t.ServiceID], host) {
			s.Elsewhere[t.ServiceID] = append(s.Elsewhere[t.ServiceID], host)
		}
	}
	for _, on := range s.Elsewhere {
		slices.Sort(on)
	}
}

// readImages returns the images of a side by reference.
func readImages(ctx context.Context, c client.APIClient, refs []string) (map[string]ImageInfo, error) {
	images := make(map[string]ImageInfo)
	for _, ref := range refs {
		found, err := c.ImageInspect(ctx, ref)
		if errdefs.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("image %s: %w", ref, err)
		}
		images[ref] = ImageInfo{InspectResponse: found}
	}
	return images, nil
}
