// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/agext/levenshtein"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/internal/model/dockerlabel"
)

// imageConfigWarnings warns about a service from a file that seems to misread the configuration of its image.
func imageConfigWarnings(spec *swarm.ServiceSpec, image v1.Config) (warnings []string) {
	if spec.Labels[dockerlabel.Stack] == "" {
		return nil
	}
	c := spec.TaskTemplate.ContainerSpec
	if repeatsEntrypoint(c, image.Entrypoint) {
		warnings = append(warnings, fmt.Sprintf("service %s: its command is appended to the ENTRYPOINT of its image, so it runs %q: remove the first word from the command",
			spec.Name, image.Entrypoint[0]+" "+c.Args[0]+" ..."))
	}
	if target, data, found := missesData(c.Mounts, slices.Sorted(maps.Keys(image.Volumes))); found {
		warnings = append(warnings, fmt.Sprintf("service %s: its image keeps data in %q, which is not in the mount at %q, so the service starts without that data "+
			"once it is removed and deployed again: if the mount is meant for it, change the target to %[2]q", spec.Name, data, target))
	}
	return warnings
}

// repeatsEntrypoint reports whether a command begins with the program that the image's entrypoint is.
func repeatsEntrypoint(c *swarm.ContainerSpec, entrypoint []string) bool {
	return len(c.Command) == 0 && len(c.Args) > 0 && len(entrypoint) == 1 && path.Base(entrypoint[0]) == path.Base(c.Args[0])
}

// transientDirs hold temporary files, so they need no mount even if an image declares them as volumes.
var transientDirs = []string{"/tmp", "/run", "/var/run", "/var/tmp", "/var/cache", "/var/log"}

// missesData finds a mount that was probably meant for a volume of the image, if none of those has a mount.
func missesData(mounts []mount.Mount, ofImage []string) (target, data string, found bool) {
	const maxTypos = 3
	within := func(inner, outer string) bool {
		return strings.HasPrefix(path.Join("/", inner)+"/", path.Join("/", outer)+"/")
	}
	ofImage = slices.DeleteFunc(ofImage, func(dir string) bool {
		return slices.ContainsFunc(transientDirs, func(transient string) bool { return within(dir, transient) })
	})
	for _, m := range mounts {
		if slices.ContainsFunc(ofImage, func(dir string) bool { return within(m.Target, dir) }) {
			return "", "", false
		}
	}
	for _, m := range mounts {
		if m.ReadOnly || m.Source == "" || len(ofImage) == 0 {
			continue
		}
		typos := func(dir string) int { return levenshtein.Distance(m.Target, dir, nil) }
		dir := slices.MinFunc(ofImage, func(a, b string) int { return typos(a) - typos(b) })
		if m.Type == mount.TypeVolume || within(dir, m.Target) || typos(dir) <= min(maxTypos, len(dir)/4) {
			return m.Target, path.Join("/", dir), true
		}
	}
	return "", "", false
}
