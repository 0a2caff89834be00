// SPDX-License-Identifier: BSD-2-Clause

// Package mounts resolves and checks the mounts that a container asks for, with Docker's rules.
package mounts

import (
	"maps"
	"path"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"satld/internal/model/replica"
	"satld/internal/model/traits"
	"satld/jail"
	"satld/volume"
)

// MountPoint is a mount of a container, as the container's creation resolved it: anonymous
// volumes have names, and the mounts of --volumes-from are the container's own.
type MountPoint struct {
	// MountPoint is what inspect shows. The Source of a volume is the path of its data.
	container.MountPoint
	Spec mount.Mount // as requested; its options are in effect

	CreateSource bool // a missing directory of the host is created, as `run -v` does; but see Host.Available
	Anonymous    bool // the volume was created for the container, and may be removed with it
	// Unfilled means that the volume may not exist yet, or still has to be filled from the
	// image. The container is not started before that is done.
	Unfilled bool
	External bool `json:",omitempty"` // the volume is never created; see facts.Record.External

	// Claim is set instead of Anonymous on an unnamed volume with the data of a replica.
	Claim    replica.Claim `json:",omitzero"`
	Pristine []string      `json:",omitempty"` // see NotePristine
}

// Kept reports whether it is an unnamed volume that outlasts the container.
func (m MountPoint) Kept() bool { return m.Claim.Replica != "" }

// MayBindData reports whether it is a bind mount whose source may have an application's data.
func (m MountPoint) MayBindData() bool { return m.Type == mount.TypeBind && !traits.System(m.Source) }

// WritableSources returns the paths of the host in which a container with these mounts may keep data.
func WritableSources(all []MountPoint) (sources []string) {
	for _, m := range all {
		if m.RW && m.MayBindData() {
			sources = append(sources, path.Clean(m.Source))
		}
	}
	return sources
}

// JailMount returns the mount for the runtime.
func (m MountPoint) JailMount() jail.Mount {
	out := jail.Mount{Type: "bind", Source: m.Source, Target: m.Destination, ReadOnly: !m.RW}
	if m.Type == mount.TypeTmpfs {
		out.Type, out.Source, out.Options = "tmpfs", "tmpfs", tmpfsOptions(m.Spec.TmpfsOptions)
		return out
	}
	if m.Propagation != "" {
		out.Options = append(out.Options, string(m.Propagation))
	}
	if b := m.Spec.BindOptions; b != nil && m.Type == mount.TypeBind {
		if b.NonRecursive {
			out.Options = append(out.Options, "bind")
		}
		out.WritableBelow, out.ReadOnlyBelow = b.ReadOnlyNonRecursive, b.ReadOnlyForceRecursive
	}
	return out
}

// tmpfsOptions translates the options of a tmpfs mount to those of mount(8).
func tmpfsOptions(t *mount.TmpfsOptions) (options []string) {
	if t == nil {
		return nil
	}
	if t.SizeBytes > 0 {
		options = append(options, "size="+strconv.FormatInt(t.SizeBytes, 10))
	}
	if t.Mode != 0 {
		options = append(options, "mode="+strconv.FormatUint(uint64(t.Mode&0o7777), 8))
	}
	for _, o := range t.Options {
		options = append(options, strings.Join(o, "="))
	}
	return options
}

// VolumeSpec describes the volume of a mount, which may not exist yet.
func (m MountPoint) VolumeSpec() volume.Spec {
	spec := volume.Spec{Name: m.Name, Labels: map[string]string{}, MustExist: m.External}
	if o := m.Spec.VolumeOptions; o != nil {
		maps.Copy(spec.Labels, o.Labels)
		if d := o.DriverConfig; d != nil {
			spec.Driver, spec.Options = d.Name, d.Options
		}
	}
	if m.Kept() {
		spec.Labels[replica.Label] = m.Claim.String()
	}
	if m.Anonymous || m.Kept() {
		spec.Labels[volume.AnonymousLabel] = ""
	}
	return spec
}
