// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"encoding/json"
	"strings"

	"github.com/docker/docker/api/types/mount"
	"github.com/moby/swarmkit/v2/api"
)

// taskMount translates a mount of a service to one of `run`.
func taskMount(m api.Mount) mount.Mount {
	out := mount.Mount{Type: mount.Type(strings.ToLower(m.Type.String())), Source: m.Source, Target: m.Target, ReadOnly: m.ReadOnly, Consistency: MountConsistency(m)}
	if b := m.BindOptions; b != nil {
		out.BindOptions = &mount.BindOptions{
			Propagation:            mount.Propagation(strings.ToLower(b.Propagation.String())),
			NonRecursive:           b.NonRecursive,
			CreateMountpoint:       b.CreateMountpoint,
			ReadOnlyNonRecursive:   b.ReadOnlyNonRecursive,
			ReadOnlyForceRecursive: b.ReadOnlyForceRecursive,
		}
	}
	if t := m.TmpfsOptions; t != nil {
		out.TmpfsOptions = &mount.TmpfsOptions{SizeBytes: t.SizeBytes, Mode: t.Mode}
		// The API stores the options as JSON.
		if t.Options != "" && json.Unmarshal([]byte(t.Options), &out.TmpfsOptions.Options) != nil {
			out.TmpfsOptions.Options = [][]string{{t.Options}} // which is refused
		}
	}
	if v := m.VolumeOptions; v != nil {
		out.VolumeOptions = &mount.VolumeOptions{NoCopy: v.NoCopy, Labels: v.Labels, Subpath: v.Subpath}
		if d := v.DriverConfig; d != nil {
			out.VolumeOptions.DriverConfig = &mount.Driver{Name: d.Name, Options: d.Options}
		}
	}
	return out
}

// MountConsistency returns the consistency of a service's mount in Docker's form, "" for the default.
func MountConsistency(m api.Mount) mount.Consistency {
	if m.Consistency == api.MountConsistencyDefault {
		return ""
	}
	return mount.Consistency(strings.ToLower(m.Consistency.String()))
}
