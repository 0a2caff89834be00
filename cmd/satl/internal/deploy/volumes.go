// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/dockerlabel"
	"satld/internal/model/replica"
	"satld/internal/model/volumeapi"
	"satld/internal/util/loop"
)

// Nodes remove the containers of ended tasks in the background, and these hold their volumes until then.
const (
	releaseLimit = 30 * time.Second
	releasePoll  = 200 * time.Millisecond
)

// volumeName returns the name in the cluster of a volume that a file declares. It can be a template.
func volumeName(stack, key string, v composetypes.VolumeConfig) string {
	return cmp.Or(v.Name, stack+"_"+key)
}

func namedVolumes(spec swarm.ServiceSpec) []mount.Mount {
	return slices.DeleteFunc(slices.Clone(spec.TaskTemplate.ContainerSpec.Mounts), func(m mount.Mount) bool { return m.Type != mount.TypeVolume || m.Source == "" })
}

// Removed has the services of a removed stack.
type Removed struct {
	WithVolumes []swarm.Service
	Spared      []swarm.Service // their volumes stay
	Partial     bool            // the command was not about the other volumes of the stack
}

// ownsUnnamed reports whether a volume is an unnamed one that goes with its service.
func (r Removed) ownsUnnamed(v volumeapi.Volume) bool {
	return slices.ContainsFunc(r.WithVolumes, func(s swarm.Service) bool { return isUnnamedOf(s, v) })
}

func isUnnamedOf(s swarm.Service, v volumeapi.Volume) bool {
	id := replica.ClaimIn(v.Labels).Replica
	return id != "" && replica.OfService(s.ID, s.Spec.Labels) == id.First()
}

// WarnOfLeftData names the unnamed volumes in which removed services have left data. Their next deploy gets new ones.
func (d Daemon) WarnOfLeftData(ctx context.Context, removed []swarm.Service) {
	if len(removed) == 0 {
		return
	}
	var volumes []volumeapi.Volume
	if err := d.Call(ctx, http.MethodGet, "/volumes", nil, &volumes); err != nil {
		d.warn("cannot check for data in unnamed volumes: %v", err)
		return
	}
	for _, s := range removed {
		for _, v := range volumes {
			if isUnnamedOf(s, v) {
				d.warn("the next deploy of service %s starts without its files in %s, because they are in an unnamed volume. To keep them, "+
					"mount a named volume there, and first fill it with `satl volume clone %s NAME`", s.Spec.Name, replica.ClaimIn(v.Labels).Target, v.Name)
			}
		}
	}
}

// RemoveVolumes deletes the volumes that a removed stack has created and that its file declares, and the unnamed ones of
// its replicas, on all nodes.
func (d Daemon) RemoveVolumes(ctx context.Context, stack string, declared map[string]composetypes.VolumeConfig, removed Removed) error {
	var volumes []volumeapi.Volume
	if err := d.Call(ctx, http.MethodGet, "/volumes", nil, &volumes); err != nil {
		return fmt.Errorf("list volumes: %w", err)
	}
	others, err := d.ServiceList(ctx, swarm.ServiceListOptions{})
	if err != nil {
		return err
	}
	others = append(others, removed.Spared...)
	var errs []error
	for _, v := range volumes {
		created, own := v.Labels[dockerlabel.Stack] == stack, declaresAsOwn(stack, declared, v.Name)
		if removed.ownsUnnamed(v) {
			created, own = true, true
		}
		user := slices.IndexFunc(others, func(s swarm.Service) bool { return mountsVolume(s, v.Name) })
		switch {
		case !own && !created, !own && removed.Partial:
		case !own && v.Labels[replica.Label] != "":
			d.say("Keeping volume %s on %s: it is an unnamed volume that none of the removed services had", v.Name, v.Node)
		case !own:
			d.say("Keeping volume %s on %s: it is external, or no service of the active profiles mounts it", v.Name, v.Node)
		case v.Problem != "" && len(v.Labels) == 0: // its node does not answer
			errs = append(errs, fmt.Errorf("remove volume %s on %s: %s", v.Name, v.Node, v.Problem))
		case !created:
			d.say("Keeping volume %s on %s: the project has not created it", v.Name, v.Node)
		case user >= 0:
			d.say("Keeping volume %s on %s: service %s uses it", v.Name, v.Node, others[user].Spec.Name)
		default:
			d.say("Removing volume %s on %s", v.Name, v.Node)
			errs = append(errs, d.removeVolume(ctx, v))
		}
	}
	return errors.Join(errs...)
}

func (d Daemon) removeVolume(ctx context.Context, v volumeapi.Volume) error {
	for start := time.Now(); ; {
		err := d.Call(ctx, http.MethodDelete, "/volumes/"+url.PathEscape(v.Name)+"?node="+url.QueryEscape(v.NodeID), nil, nil)
		if err == nil || errdefs.IsNotFound(err) {
			return nil
		}
		mayBeReleased := errdefs.IsConflict(err) && time.Since(start) < releaseLimit
		if !mayBeReleased || !loop.Sleep(ctx, releasePoll) {
			return fmt.Errorf("remove volume %s on %s: %w", v.Name, v.Node, err)
		}
	}
}

// declaresAsOwn reports whether a file declares a volume, and nowhere as external.
func declaresAsOwn(stack string, declared map[string]composetypes.VolumeConfig, name string) (own bool) {
	for key, v := range declared {
		if !volumeapi.SourceMatches(volumeName(stack, key, v), name) {
			continue
		}
		if v.External.External {
			return false
		}
		own = true
	}
	return own
}

func mountsVolume(s swarm.Service, name string) bool {
	return slices.ContainsFunc(s.Spec.TaskTemplate.ContainerSpec.Mounts, func(m mount.Mount) bool {
		return m.Type == mount.TypeVolume && volumeapi.SourceMatches(volumeapi.ForService(m.Source, s.Spec.Name), name)
	})
}
