// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/host/fstree"
	"satld/internal/host/mounttable"
	"satld/internal/model/facts"
	"satld/internal/model/remedy"
	"satld/internal/model/traits"
	"satld/internal/util/escape"
)

// HiddenFileWarnings names the volumes in a service's working directory that hide files which its new image adds or changes.
// Only an empty volume is filled from the image. Without both images on this node there is no warning. current is nil at creation.
func (k *Checker) HiddenFileWarnings(next *api.ServiceSpec, current *api.Service) (warnings []string) {
	if current == nil {
		return nil
	}
	c, before := next.Task.GetContainer(), current.Spec.Task.GetContainer()
	if c.Image == before.Image {
		return nil
	}
	config, _ := imageConfig(c.Image, k.Images)
	workDir := path.Join("/", cmp.Or(c.Dir, config.WorkingDir))
	newFiles, newErr := k.Images.Layers(c.Image)
	oldFiles, oldErr := k.Images.Layers(before.Image)
	if newErr != nil || oldErr != nil {
		return nil
	}
	warnings = k.hiddenByUnnamed(next, current, newFiles, oldFiles)
	for _, m := range c.Mounts {
		target := path.Clean(m.Target)
		hasCode := workDir != "/" && (mounttable.IsBelow(workDir, target) || mounttable.IsBelow(target, workDir))
		wasMounted := slices.ContainsFunc(before.Mounts, func(old api.Mount) bool { return old.Source == m.Source })
		if !isFilledVolume(m) || !hasCode || !wasMounted {
			continue
		}
		file, err := newFiles.FirstNew(oldFiles, target)
		if err != nil {
			warnings = append(warnings, fmt.Sprintf("WARNING: service %s: cannot check whether volume %s hides new files of its image: %v", next.Annotations.Name, m.Source, err))
		} else if file != "" {
			warnings = append(warnings, hiddenFileWarning(next, m, file))
		}
	}
	return escape.Lines(warnings)
}

// hiddenByUnnamed is HiddenFileWarnings for the unnamed volumes of a Compose service. Only their nodes know whether they have
// been written to. Outside a project, these refuse the update instead.
func (k *Checker) hiddenByUnnamed(next *api.ServiceSpec, current *api.Service, newFiles, oldFiles fstree.Stack) (warnings []string) {
	if !facts.OfCompose(next.Annotations.Labels) {
		return nil
	}
	for _, data := range k.traitsAfter(k.identified(next, current), current).Data {
		if data.Kind != traits.Unnamed {
			continue
		}
		file, err := newFiles.FirstNew(oldFiles, data.Mount.Target)
		if err != nil {
			warnings = append(warnings, fmt.Sprintf("WARNING: service %s: cannot check whether %s hides new files of its image: %v", next.Annotations.Name, data, err))
		} else if file != "" {
			warnings = append(warnings, fmt.Sprintf("WARNING: if service %s has written to %s, it does not get the new %s of its image. "+
				"To start with the image's files and without the written ones, deploy with --renew-anon-volumes", next.Annotations.Name, data, file))
		}
	}
	return warnings
}

// isFilledVolume reports whether a mount is a named volume that got its first files from an image.
func isFilledVolume(m api.Mount) bool {
	noCopy := m.VolumeOptions != nil && m.VolumeOptions.NoCopy
	return m.Type == api.MountTypeVolume && m.Source != "" && !isTemplate(m.Source) && !noCopy
}

func hiddenFileWarning(spec *api.ServiceSpec, m api.Mount, file string) string {
	const volume = "/satl-volume"
	to := volume
	if m.VolumeOptions != nil {
		to = path.Join(volume, m.VolumeOptions.Subpath)
	}
	name := spec.Annotations.Name
	copyFiles := remedy.Command("run", "--rm", "-u", "0", "-v", m.Source+":"+volume, "--entrypoint", "cp", spec.Task.GetContainer().Image, "-a", path.Clean(m.Target)+"/.", to)
	return fmt.Sprintf("WARNING: service %s does not get the new %s of its image, because volume %s keeps its earlier files. "+
		"To copy the image's files over those of the same name, run %s on the volume's node, and then %s",
		name, file, m.Source, copyFiles, remedy.For(name, spec.Annotations.Labels).Restart())
}
