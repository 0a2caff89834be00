// SPDX-License-Identifier: BSD-2-Clause

package traits

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/replica"
	"satld/internal/model/volumeapi"
)

// Data is a mount that outlasts a task.
type Data struct {
	Mount   api.Mount // an unnamed volume has its generated name as the source
	Kind    Kind
	Place   Place
	Sharing Sharing
}

// Kind is the kind of Data.
type Kind int

// The kinds of data.
const (
	Volume  Kind = iota
	Unnamed      // a volume that a replica keeps
	Path         // the source of a bind mount
	File         // a Path that its node knows to be no directory
)

// Place says whether Data keeps its tasks on a node.
type Place int

// The places.
const (
	OnNode    Place = iota
	Undecided       // no node has reported that the path is data of its own
	Anywhere        // it is on a file server or in memory, or a label lets tasks leave it
)

// Sharing says which replicas of a service have the same Data.
type Sharing int

// The kinds of sharing.
const (
	PerNode Sharing = iota // those on one node
	Own                    // none: its name has a template, or it has no name
	Shared                 // all
)

func dataOf(spec Spec, seen Seen) (all []Data) {
	for _, m := range spec.Mounts {
		switch {
		case m.Type == api.MountTypeVolume && m.Source != "":
			all = append(all, volumeData(m, spec.Labels))
		case m.Type == api.MountTypeBind && !System(m.Source) && !endsWithTask(m.Source):
			all = append(all, bindData(m, spec.Labels, seen))
		}
	}
	if len(seen.Unnamed) == 0 {
		return all
	}
	for _, target := range slices.Sorted(maps.Keys(seen.Unnamed)) {
		m, listed := first(spec.Mounts, func(m api.Mount) bool { return path.Clean(m.Target) == target })
		if listed && !isUnnamed(m) {
			continue // the spec now has another mount there
		}
		m.Type, m.Source, m.Target = api.MountTypeVolume, seen.Unnamed[target], target
		all = append(all, Data{Mount: m, Kind: Unnamed, Place: OnNode, Sharing: Own})
	}
	return all
}

func scratchOf(spec Spec, seen Seen) (targets []string) {
	for _, target := range seen.ImageVolumes {
		targets = append(targets, path.Join("/", target))
	}
	for _, m := range spec.Mounts {
		targets = slices.DeleteFunc(targets, func(target string) bool { return target == path.Clean(m.Target) })
		if isUnnamed(m) {
			targets = append(targets, path.Clean(m.Target))
		}
	}
	slices.Sort(targets)
	id := replica.In(spec.Labels)
	return slices.DeleteFunc(targets, func(target string) bool { return seen.Unnamed[target] != "" || !id.Keeps(target) })
}

// isUnnamed reports whether a mount is a volume without a name that has files of its own.
func isUnnamed(m api.Mount) bool {
	return m.Type == api.MountTypeVolume && m.Source == "" && volumeapi.HasOwnFiles(Data{Mount: m}.driverOptions())
}

func volumeData(m api.Mount, service map[string]string) Data {
	d := Data{Mount: m, Kind: Volume}
	if m.VolumeOptions != nil && !volumeapi.HoldsTasks(m.VolumeOptions.Labels, d.driverOptions()) {
		d.Place = Anywhere
	}
	if isTemplate(m.Source) {
		d.Sharing = Own
	} else if service[volumeapi.LabelShared] == "true" || d.OnFileServer() {
		d.Sharing = Shared
	}
	return d
}

func bindData(m api.Mount, service map[string]string, seen Seen) Data {
	source := path.Clean(m.Source)
	d := Data{Mount: m, Kind: Path, Place: Undecided}
	if slices.Contains(seen.Files, source) {
		d.Kind = File
	}
	if isTemplate(source) {
		d.Sharing = Own
	}
	fixed, _, _ := strings.Cut(source, "{{")
	expandsToHome := isTemplate(source) && seen.Home != "" && strings.HasPrefix(seen.Home, fixed)
	if source == seen.Home || expandsToHome {
		d.Place = OnNode
	} else if LeavesDirectories(service) {
		d.Place = Anywhere
	}
	return d
}

func isTemplate(source string) bool { return strings.Contains(source, "{{") }

func endsWithTask(source string) bool {
	return strings.Contains(source, ".Task.ID") || strings.Contains(source, ".Task.Name")
}

// LeavesDirectories reports whether a service with these labels may run without the data in its bind mounts.
func LeavesDirectories(labels map[string]string) bool {
	return labels[LabelBindPlacement] == volumeapi.PlaceAnywhere
}

// System reports whether a path belongs to the operating system, so that it is no application's data.
func System(source string) bool {
	source = path.Clean(source)
	if below(source, "/dev/shm", "/run/media") {
		return false
	}
	return source == "/" || SystemOwns(source) || below(source, "/dev", "/sys", "/run", "/var/run", "/etc/ssl/certs")
}

func below(source string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return strings.HasPrefix(source+"/", strings.TrimSuffix(dir, "/")+"/") })
}

// IsVolume reports whether it is a volume, with or without a name.
func (d Data) IsVolume() bool { return d.Kind == Volume || d.Kind == Unnamed }

// Writable reports whether the task can change it.
func (d Data) Writable() bool { return !d.Mount.ReadOnly }

// Exclusive reports whether a second writer could damage it. Paths that tasks may leave are logs or caches.
func (d Data) Exclusive() bool { return d.Writable() && (d.IsVolume() || d.Place != Anywhere) }

// OnFileServer reports whether it is a volume that is the same on all nodes.
func (d Data) OnFileServer() bool {
	options := d.driverOptions()
	return volumeapi.Elsewhere(options) && options["type"] != "tmpfs"
}

// Device returns the directory, disk or export that a volume's options mount, or "".
func (d Data) Device() string { return d.driverOptions()["device"] }

func (d Data) driverOptions() map[string]string {
	if o := d.Mount.VolumeOptions; o != nil && o.DriverConfig != nil {
		return o.DriverConfig.Options
	}
	return nil
}

// Volumes returns the mounts of the volumes that keep a task on its node.
func (d Description) Volumes() []api.Mount {
	return d.mounts(func(data Data) bool { return data.IsVolume() && data.Place == OnNode })
}

// Binds returns the bind mounts that may have data.
func (d Description) Binds() []api.Mount {
	return d.mounts(func(data Data) bool { return !data.IsVolume() })
}

func (d Description) mounts(fits func(Data) bool) (mounts []api.Mount) {
	for _, data := range d.Data {
		if fits(data) {
			mounts = append(mounts, data.Mount)
		}
	}
	return mounts
}
