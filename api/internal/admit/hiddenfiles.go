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
)

// hiddenFileWarnings names the volumes in a service's working directory that hide files which its new image adds or changes.
// Only an empty volume is filled from the image. Without both images on this node there is no warning.
func (c *Change) hiddenFileWarnings() (warnings []string) {
	after, before := c.Next.Task.GetContainer(), c.Current.Spec.Task.GetContainer()
	if after.Image == before.Image {
		return nil
	}
	config, _ := imageConfig(after.Image, c.k.Images)
	workDir := path.Join("/", cmp.Or(after.Dir, config.WorkingDir))
	newFiles, newErr := c.k.Images.Layers(after.Image)
	oldFiles, oldErr := c.k.Images.Layers(before.Image)
	if newErr != nil || oldErr != nil {
		return nil
	}
	warnings = c.hiddenByUnnamed(newFiles, oldFiles)
	for _, m := range after.Mounts {
		target := path.Clean(m.Target)
		hasCode := workDir != "/" && (mounttable.IsBelow(workDir, target) || mounttable.IsBelow(target, workDir))
		wasMounted := slices.ContainsFunc(before.Mounts, func(old api.Mount) bool { return old.Source == m.Source })
		if !isFilledVolume(m) || !hasCode || !wasMounted {
			continue
		}
		file, err := newFiles.FirstNew(oldFiles, target)
		if err != nil {
			warnings = append(warnings, fmt.Sprintf("service %s: cannot check whether volume %s hides new files of its image: %v", c.spec.Name, m.Source, err))
		} else if file != "" {
			warnings = append(warnings, hiddenFileWarning(c.Next, m, file))
		}
	}
	return warnings
}

// hiddenByUnnamed is hiddenFileWarnings for the unnamed volumes of a Compose service. Only their nodes know whether they have
// been written to. Outside a project, these refuse the update instead.
func (c *Change) hiddenByUnnamed(newFiles, oldFiles fstree.Stack) (warnings []string) {
	if !facts.OfCompose(c.Next.Annotations.Labels) {
		return nil
	}
	for _, data := range c.traitsAfter().Data {
		if data.Kind != traits.Unnamed {
			continue
		}
		file, err := newFiles.FirstNew(oldFiles, data.Mount.Target)
		if err != nil {
			warnings = append(warnings, fmt.Sprintf("service %s: cannot check whether %s hides new files of its image: %v", c.spec.Name, data, err))
		} else if file != "" {
			warnings = append(warnings, fmt.Sprintf("if service %s has written to %s, it does not get the new %s of its image. "+
				"To start with the image's files and without the written ones, deploy with --renew-anon-volumes", c.spec.Name, data, file))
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
	return fmt.Sprintf("service %s does not get the new %s of its image, because volume %s keeps its earlier files. "+
		"To copy the image's files over those of the same name, run %s on the volume's node, and then %s",
		name, file, m.Source, copyFiles, remedy.For(name, spec.Annotations.Labels).Restart())
}
