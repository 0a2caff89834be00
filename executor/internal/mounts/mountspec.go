// SPDX-License-Identifier: BSD-2-Clause

package mounts

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"satld/internal/util/fault"
	"satld/volume"
)

// The errors in this file have Docker's texts.

// Resolve returns the mounts of a new container. Those that the request names replace
// those of other containers (--volumes-from), and both replace the volumes of the image. of
// returns the mounts of a container.
func Resolve(c *container.Config, h *container.HostConfig, of func(ref string) ([]MountPoint, error)) ([]MountPoint, error) {
	var out []MountPoint
	set := func(m MountPoint) {
		out = append(slices.DeleteFunc(out, func(o MountPoint) bool { return o.Destination == m.Destination }), m)
	}
	for _, from := range h.VolumesFrom {
		inherited, err := volumesFrom(from, of)
		if err != nil {
			return nil, err
		}
		for _, m := range inherited {
			set(m)
		}
	}
	taken := make(map[string]bool)
	for target := range h.Tmpfs {
		if err := CheckMount(mount.Mount{Type: mount.TypeTmpfs, Target: target}); err != nil {
			return nil, err
		}
		taken[path.Clean(target)] = true
	}
	requested, err := requestedMounts(h)
	if err != nil {
		return nil, err
	}
	for _, m := range requested {
		if taken[m.Destination] {
			return nil, fault.Invalid("Duplicate mount point: %s", m.Destination)
		}
		taken[m.Destination] = true
		set(m)
	}
	for _, m := range out {
		taken[m.Destination] = true
	}
	for _, target := range slices.Sorted(maps.Keys(c.Volumes)) {
		if taken[path.Clean(target)] {
			continue
		}
		m := mount.Mount{Type: mount.TypeVolume, Target: target}
		if h.VolumeDriver != "" {
			m.VolumeOptions = &mount.VolumeOptions{DriverConfig: &mount.Driver{Name: h.VolumeDriver}}
		}
		if err := CheckMount(m); err != nil {
			return nil, err
		}
		anonymous := newMountPoint(m)
		anonymous.Mode = "" // as in Docker
		set(anonymous)
	}
	return out, nil
}

// requestedMounts returns the mounts of `run -v` and `run --mount`.
func requestedMounts(h *container.HostConfig) (out []MountPoint, err error) {
	for _, b := range h.Binds {
		m, err := parseBind(b, h.VolumeDriver)
		if err != nil {
			return nil, err
		}
		out = append(out, m)
	}
	for _, spec := range h.Mounts {
		m, err := parseMount(spec)
		if err != nil {
			return nil, err
		}
		out = append(out, m)
	}
	for _, m := range out {
		if m.Type == mount.TypeVolume {
			if err := volume.CheckName(m.Name); err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}

// volumesFrom returns the mounts that a container gets by --volumes-from CONTAINER[:ro].
func volumesFrom(from string, of func(ref string) ([]MountPoint, error)) ([]MountPoint, error) {
	ref, mode, _ := strings.Cut(from, ":")
	if ref == "" {
		return nil, fault.Invalid("volumes-from specification cannot be an empty string")
	}
	options := strings.Split(mode, ",")
	if checkMode(mode) != nil || slices.ContainsFunc(options, func(o string) bool {
		return o == "nocopy" || slices.Contains(mount.Propagations, mount.Propagation(o))
	}) {
		return nil, fault.Invalid("invalid mode: %s", mode)
	}
	mounts, err := of(ref)
	if err != nil {
		return nil, fault.Invalid("%v", err)
	}
	mounts = slices.Clone(mounts)
	for i := range mounts {
		m := &mounts[i]
		m.RW, m.Mode, m.Unfilled = m.RW && !slices.Contains(options, "ro"), "", false
	}
	return mounts, nil
}

// mountError returns the error for an invalid mount.
func mountError(m mount.Mount, format string, args ...any) error {
	return fault.Invalid("invalid mount config for type %q: %s", m.Type, fmt.Sprintf(format, args...))
}

// parseBind parses an entry of HostConfig.Binds: [SOURCE:]TARGET[:OPTIONS], where the source is a
// path of the host or the name of a volume.
func parseBind(raw, volumeDriver string) (MountPoint, error) {
	parts := strings.Split(raw, ":")
	m, mode := mount.Mount{Type: mount.TypeVolume}, ""
	switch {
	case parts[0] == "" || len(parts) > 3, len(parts) == 2 && checkMode(parts[1]) == nil:
		return MountPoint{}, fault.Invalid("invalid volume specification: '%s'", raw)
	case len(parts) == 1:
		m.Target = parts[0]
	default:
		m.Source, m.Target = parts[0], parts[1]
	}
	if len(parts) == 3 {
		mode = parts[2]
	}
	if err := checkMode(mode); err != nil {
		return MountPoint{}, err
	}
	if path.IsAbs(m.Source) {
		m.Type = mount.TypeBind
	} else if volumeDriver != "" {
		m.VolumeOptions = &mount.VolumeOptions{DriverConfig: &mount.Driver{Name: volumeDriver}}
	}
	for _, o := range strings.Split(mode, ",") {
		switch p := mount.Propagation(o); {
		case o == "ro":
			m.ReadOnly = true
		case o == "nocopy" && m.VolumeOptions != nil:
			m.VolumeOptions.NoCopy = true
		case o == "nocopy":
			m.VolumeOptions = &mount.VolumeOptions{NoCopy: true}
		case slices.Contains(mount.Propagations, p):
			m.BindOptions = &mount.BindOptions{Propagation: p}
		}
	}
	if err := CheckMount(m); err != nil {
		return MountPoint{}, fault.Invalid("invalid volume specification: '%s': %v", raw, err)
	}
	out := newMountPoint(m)
	out.CreateSource = m.Type == mount.TypeBind
	if mode != "" {
		out.Mode = mode
	}
	return out, nil
}

// modes holds the groups of options of `run -v`. Only one of each group can be given. Those for
// SELinux and consistency have no effect, as in Docker on a Linux host without SELinux.
var modes = [][]string{
	{"rw", "ro"}, {"z", "Z"}, {"nocopy"}, {"consistent", "cached", "delegated"},
	{"private", "rprivate", "shared", "rshared", "slave", "rslave"},
}

// checkMode returns an error for invalid options of `run -v`.
func checkMode(mode string) error {
	if mode == "" {
		return nil
	}
	used := make(map[int]bool)
	for _, o := range strings.Split(mode, ",") {
		group := slices.IndexFunc(modes, func(g []string) bool { return slices.Contains(g, o) })
		if group < 0 || used[group] {
			return fault.Invalid("invalid mode: %s", mode)
		}
		used[group] = true
	}
	return nil
}

// Recorded returns the mounts of a container whose record does not list them, because an
// older daemon has created it. It had no volumes.
func Recorded(h *container.HostConfig) (out []MountPoint) {
	for _, b := range h.Binds {
		if m, err := parseBind(b, ""); err == nil {
			out = append(out, m)
		}
	}
	for _, m := range h.Mounts {
		out = append(out, newMountPoint(m))
	}
	return out
}

// parseMount checks a mount in the form of `run --mount`.
func parseMount(m mount.Mount) (MountPoint, error) {
	if err := CheckMount(m); err != nil {
		return MountPoint{}, err
	}
	mayBeMissing := m.BindOptions != nil && m.BindOptions.CreateMountpoint || isZoneFile(path.Clean(m.Source))
	if m.Type == mount.TypeBind && !mayBeMissing {
		if _, err := os.Stat(m.Source); errors.Is(err, fs.ErrNotExist) {
			return MountPoint{}, mountError(m, "bind source path does not exist: %s", m.Source)
		} else if err != nil {
			return MountPoint{}, mountError(m, "%v", err)
		}
	}
	out := newMountPoint(m)
	out.CreateSource = m.BindOptions != nil && m.BindOptions.CreateMountpoint
	return out, nil
}

// newMountPoint returns the mount point for a valid mount.
func newMountPoint(m mount.Mount) MountPoint {
	out := MountPoint{Spec: m}
	out.Type, out.Destination, out.RW = m.Type, path.Clean(m.Target), !m.ReadOnly
	switch m.Type {
	case mount.TypeBind:
		out.Source, out.Propagation = path.Clean(m.Source), mount.PropagationRPrivate
		if m.BindOptions != nil && m.BindOptions.Propagation != "" {
			out.Propagation = m.BindOptions.Propagation
		}
	case mount.TypeVolume:
		out.Name, out.Driver, out.Mode = m.Source, volume.Driver, "z"
		if out.Name == "" {
			out.Name, out.Anonymous = volume.NewName(), true
		}
		out.Unfilled = true
	}
	return out
}

// CheckMount returns an error for an invalid mount. It does not look at the host.
func CheckMount(m mount.Mount) error {
	switch {
	case m.Target == "":
		return mountError(m, "field Target must not be empty")
	case path.Clean(m.Target) == "/":
		return mountError(m, "invalid specification: destination can't be '/'")
	case !path.IsAbs(m.Target):
		return mountError(m, "invalid mount path: '%s' mount path must be absolute", m.Target)
	}
	extra := []struct {
		kind mount.Type
		set  bool
		name string
	}{
		{mount.TypeBind, m.BindOptions != nil, "BindOptions"}, {mount.TypeVolume, m.VolumeOptions != nil, "VolumeOptions"},
		{mount.TypeTmpfs, m.TmpfsOptions != nil, "TmpfsOptions"}, {mount.TypeImage, m.ImageOptions != nil, "ImageOptions"},
	}
	for _, e := range extra {
		if e.set && e.kind != m.Type {
			return mountError(m, "field %s must not be specified", e.name)
		}
	}
	switch m.Type {
	case mount.TypeBind:
		return checkBind(m)
	case mount.TypeVolume:
		return checkVolume(m)
	case mount.TypeTmpfs:
		return checkTmpfs(m)
	case mount.TypeImage, mount.TypeNamedPipe, mount.TypeCluster:
		return fault.NotSupported("mounts of type %s are not supported", m.Type)
	}
	return mountError(m, "mount type unknown")
}

func checkBind(m mount.Mount) error {
	switch b := m.BindOptions; {
	case m.Source == "":
		return mountError(m, "field Source must not be empty")
	case !path.IsAbs(m.Source):
		return mountError(m, "invalid mount path: '%s' mount path must be absolute", m.Source)
	case b == nil:
	case b.Propagation != "" && !slices.Contains(mount.Propagations, b.Propagation):
		return mountError(m, "invalid propagation mode: %s", b.Propagation)
	case !m.ReadOnly && b.ReadOnlyNonRecursive:
		return mountError(m, "mount options conflict: !ReadOnly && BindOptions.ReadOnlyNonRecursive")
	case !m.ReadOnly && b.ReadOnlyForceRecursive:
		return mountError(m, "mount options conflict: !ReadOnly && BindOptions.ReadOnlyForceRecursive")
	case b.ReadOnlyNonRecursive && b.ReadOnlyForceRecursive:
		return mountError(m, "mount options conflict: ReadOnlyNonRecursive && BindOptions.ReadOnlyForceRecursive")
	}
	return nil
}

func checkVolume(m mount.Mount) error {
	v := m.VolumeOptions
	switch {
	case m.Source == "" && m.ReadOnly:
		return mountError(m, "must not set ReadOnly mode when using anonymous volumes")
	case v == nil || v.Subpath == "":
	case m.Source == "":
		return mountError(m, "must not set Subpath when using anonymous volumes")
	case !filepath.IsLocal(v.Subpath):
		return mountError(m, "subpath must be a relative path within the volume")
	}
	return nil
}

func checkTmpfs(m mount.Mount) error {
	t := m.TmpfsOptions
	switch {
	case m.Source != "":
		return mountError(m, "field Source must not be specified")
	case t == nil:
		return nil
	case t.SizeBytes < 0:
		return mountError(m, "size cannot be negative")
	}
	for _, o := range t.Options {
		if len(o) != 1 || o[0] != "exec" && o[0] != "noexec" {
			return mountError(m, "invalid option: %s", strings.Join(o, "="))
		}
	}
	return nil
}
