// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"io/fs"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor"
)

// FuzzMounts checks that the mount of a service is refused as the client's error, or else stored
// without the loss of an option, so that it is admitted again with the next update.
func FuzzMounts(f *testing.F) {
	f.Add("bind", "/a", "/b", "rslave", "", int64(0), uint8(0b10_0011))
	f.Add("bind", "/a", "/b", "", "", int64(0), uint8(0b01_0101))
	f.Add("bind", "/a", "/b", "", "", int64(0), uint8(0b00_1001))
	f.Add("volume", "v{{.Task.Slot}}", "/v", "a/b", "size=1m", int64(0), uint8(0b11))
	f.Add("volume", "", "/v", "", "", int64(0), uint8(0))
	f.Add("tmpfs", "", "/t", "exec", "", int64(4096), uint8(0))
	f.Add("image", "a", "/", "", "", int64(0), uint8(0))
	f.Fuzz(func(t *testing.T, kind, source, target, option, driverOption string, size int64, flags uint8) {
		set := func(bit int) bool { return flags>>bit&1 == 1 }
		asked := mount.Mount{Type: mount.Type(kind), Source: source, Target: target, ReadOnly: set(0)}
		if set(5) {
			asked.Consistency = mount.ConsistencyCached
		}
		switch asked.Type {
		case mount.TypeBind:
			asked.BindOptions = &mount.BindOptions{Propagation: mount.Propagation(option),
				NonRecursive: set(1), CreateMountpoint: set(2), ReadOnlyNonRecursive: set(3), ReadOnlyForceRecursive: set(4)}
		case mount.TypeVolume:
			key, value, _ := strings.Cut(driverOption, "=")
			asked.VolumeOptions = &mount.VolumeOptions{NoCopy: set(1), Subpath: option, DriverConfig: &mount.Driver{Options: map[string]string{key: value}}}
		default:
			asked.TmpfsOptions = &mount.TmpfsOptions{SizeBytes: size, Mode: fs.FileMode(flags), Options: [][]string{strings.Split(option, "=")}}
		}
		text := mustJSON(t, asked)
		spec := specOf(t, minimal)
		spec.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{asked}
		var stored *api.ServiceSpec
		_, err := Spec(spec, nil)
		if err == nil {
			stored, err = storedSpec(spec)
		}
		if err != nil {
			if !errdefs.IsInvalidArgument(err) && !errdefs.IsNotImplemented(err) {
				t.Errorf("%s: %v is not the client's error", text, err)
			}
			return
		}
		shown, err := convert.ServiceFromGRPC(api.Service{Spec: *stored})
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		got := &shown.Spec.TaskTemplate.ContainerSpec.Mounts[0]
		got.Consistency = executor.MountConsistency(stored.Task.GetContainer().Mounts[0])
		if got, want := withDefaults(t, *got), withDefaults(t, asked); got != want {
			t.Errorf("stored as\n%s, want\n%s", got, want)
		}
		if _, err := Spec(&swarm.ServiceSpec{TaskTemplate: shown.Spec.TaskTemplate}, nil); err != nil {
			t.Errorf("%s is refused once it is stored: %v", text, err)
		}
	})
}

// withDefaults returns a mount as a text that does not depend on whether defaults were written out.
func withDefaults(t *testing.T, m mount.Mount) string {
	t.Helper()
	bind := *cmp.Or(m.BindOptions, &mount.BindOptions{})
	bind.Propagation = cmp.Or(bind.Propagation, mount.PropagationRPrivate)
	m.BindOptions = &bind
	return mustJSON(t, m)
}
