// SPDX-License-Identifier: BSD-2-Clause

package importer

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/volume"
	"github.com/docker/docker/client"

	"satld/internal/model/dockerlabel"
)

// configHashLabel marks the containers of Docker Compose. Others can have dockerlabel.ComposeProject from their image.
const configHashLabel = "com.docker.compose.config-hash"

func composeContainers(ctx context.Context, c client.APIClient) ([]container.Summary, error) {
	all, err := c.ContainerList(ctx, container.ListOptions{All: true})
	return slices.DeleteFunc(all, func(c container.Summary) bool { return c.Labels[configHashLabel] == "" }), err
}

// projects returns the names of the source's Compose projects. After `down`, a project has only its volumes.
func (s *Source) projects() []string {
	if s.SatL { // its projects are stacks
		return nil
	}
	names := make(map[string]bool)
	for _, c := range s.composed {
		names[c.Labels[dockerlabel.ComposeProject]] = true
	}
	for _, v := range s.Volumes {
		names[v.Labels[dockerlabel.ComposeProject]] = true
	}
	delete(names, "")
	return slices.Sorted(maps.Keys(names))
}

// selectedProjects returns the Compose projects whose volumes are imported. A name means a service or stack first.
func (s *Source) selectedProjects(opts Options) []string {
	return slices.DeleteFunc(s.projects(), func(name string) bool {
		isNamed := slices.Contains(opts.Names, name) && len(s.selected([]string{name})) == 0
		return !isNamed && !opts.AllVolumes
	})
}

// projectContainers returns the containers of the selected projects.
func (p *planner) projectContainers() []container.Summary {
	return slices.DeleteFunc(slices.Clone(p.src.composed), func(c container.Summary) bool {
		return !slices.Contains(p.projects, c.Labels[dockerlabel.ComposeProject])
	})
}

// inProject reports whether a selected project has created a volume, or mounts it as an external one.
func (p *planner) inProject(v *volume.Volume) bool {
	mounts := func(c container.Summary) bool {
		return slices.ContainsFunc(c.Mounts, func(m container.MountPoint) bool { return m.Name == v.Name })
	}
	return slices.Contains(p.projects, v.Labels[dockerlabel.ComposeProject]) || slices.ContainsFunc(p.projectContainers(), mounts)
}

// projectVolume returns the step of a volume that only Compose projects use.
func (p *planner) projectVolume(v *volume.Volume) Step {
	step := p.volume(v)
	have, err := named(p.dst.Volumes, v.Name, volumeName)
	if err != nil || step.Action != Exists || v.Options["device"] != "" {
		return step
	}
	if have.Labels[importedLabel] == "" { // the project was started before its import
		step.Action, step.Reason = Differs, "a service of satld uses another volume of this name; remove both to copy the source's"
	} else {
		step.Notes = []string{"satld keeps the copy of an earlier import; remove it to copy the source's present data"}
	}
	return step
}

// leftBehind returns steps with notes on the data of the selected projects that an import cannot hand over.
func (p *planner) leftBehind() (steps []Step) {
	for _, c := range p.projectContainers() {
		name := containerName(c)
		step := Step{Kind: Service, Name: name, Action: Skipped}
		for _, m := range c.Mounts {
			if v, err := named(p.src.Volumes, m.Name, volumeName); err == nil && anonymous(v) {
				step.Notes = append(step.Notes, fmt.Sprintf("its unnamed volume at %s is not copied; to keep it, mount a volume NAME there in the file, and run: "+
					"docker cp %s:%[1]s/. - | satl volume import --label %[3]s=%[4]s %[4]s_NAME -", m.Destination, name, dockerlabel.Stack, c.Labels[dockerlabel.ComposeProject]))
			}
			if m.Type != mount.TypeBind {
				continue
			}
			if !p.sameMachine() {
				step.Notes = append(step.Notes, "needs "+m.Source+" of the host, which is not copied")
			} else if m.RW && c.State == container.StateRunning {
				step.Notes = append(step.Notes, "still runs and can write to "+m.Source+": stop it before you start the project on satld")
			}
		}
		if len(step.Notes) > 0 {
			steps = append(steps, step)
		}
	}
	return steps
}

// volumeLabels returns the labels for the copy of a volume. That of a Compose project belongs to its stack on satld.
func volumeLabels(v *volume.Volume) map[string]string {
	labels := maps.Clone(v.Labels)
	if labels[dockerlabel.Stack] == "" {
		addStackLabel(labels)
	}
	return labels
}
