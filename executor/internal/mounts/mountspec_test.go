// SPDX-License-Identifier: BSD-2-Clause

package mounts

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
)

// shown formats mounts for comparison: "volume data /data rw z".
func shown(mounts []MountPoint) string {
	var list []string
	for _, m := range mounts {
		name, access := m.Source, "ro"
		if m.Type == mount.TypeVolume {
			name = m.Name
		}
		if m.Anonymous {
			name = "anonymous"
		}
		if m.RW {
			access = "rw"
		}
		list = append(list, strings.TrimSpace(fmt.Sprintf("%s %s %s %s %s", m.Type, name, m.Destination, access, m.Mode)))
	}
	return strings.Join(list, ", ")
}

func TestResolveMounts(t *testing.T) {
	exists := t.TempDir()
	missing := filepath.Join(exists, "missing")
	volume := func(m mount.Mount) mount.Mount { m.Type = mount.TypeVolume; return m }
	from := func(ref string) ([]MountPoint, error) {
		if ref != "other" {
			return nil, cerrdefs.ErrNotFound.WithMessage("No such container: " + ref)
		}
		return []MountPoint{
			newMountPoint(mount.Mount{Type: mount.TypeVolume, Source: "logs", Target: "/logs"}),
			newMountPoint(mount.Mount{Type: mount.TypeBind, Source: "/src", Target: "/data", ReadOnly: true}),
		}, nil
	}
	for _, tc := range []struct {
		name    string
		host    container.HostConfig
		volumes []string // of the image or `run -v /path`
		want    string   // the mounts, or the whole error
	}{
		{"a path", container.HostConfig{Binds: []string{missing + ":/dst:ro,rslave"}}, nil, "bind " + missing + " /dst ro ro,rslave"},
		{"a name", container.HostConfig{Binds: []string{"data:/dst/"}}, nil, "volume data /dst rw z"},
		{"options without effect", container.HostConfig{Binds: []string{"data:/dst:Z,cached,nocopy"}}, nil, "volume data /dst rw Z,cached,nocopy"},
		{"an anonymous volume", container.HostConfig{}, []string{"/b", "/a"}, "volume anonymous /a rw, volume anonymous /b rw"},
		{"a mount over a volume of the image", container.HostConfig{Binds: []string{"data:/a"}}, []string{"/a/"}, "volume data /a rw z"},
		{"a tmpfs over a volume of the image", container.HostConfig{Tmpfs: map[string]string{"/a": ""}}, []string{"/a"}, ""},
		{"from a container", container.HostConfig{VolumesFrom: []string{"other"}, Binds: []string{"data:/data"}}, []string{"/logs"}, "volume logs /logs rw, volume data /data rw z"},
		{"from a container, read-only", container.HostConfig{VolumesFrom: []string{"other:ro"}}, nil, "volume logs /logs ro, bind /src /data ro"},
		{"a mount", container.HostConfig{Mounts: []mount.Mount{volume(mount.Mount{Source: "data", Target: "/a", ReadOnly: true}), {Type: mount.TypeBind, Source: exists, Target: "/b"}}}, nil,
			"volume data /a ro z, bind " + exists + " /b rw"},
		{"a missing source to create", container.HostConfig{Mounts: []mount.Mount{{Type: mount.TypeBind, Source: missing, Target: "/b", BindOptions: &mount.BindOptions{CreateMountpoint: true}}}}, nil, "bind " + missing + " /b rw"},

		{"a missing source", container.HostConfig{Mounts: []mount.Mount{{Type: mount.TypeBind, Source: missing, Target: "/b"}}}, nil,
			`invalid mount config for type "bind": bind source path does not exist: ` + missing},
		{"over the root", container.HostConfig{Binds: []string{"x:/"}}, nil,
			`invalid volume specification: 'x:/': invalid mount config for type "volume": invalid specification: destination can't be '/'`},
		{"a relative target", container.HostConfig{Binds: []string{"data:dst"}}, nil,
			`invalid volume specification: 'data:dst': invalid mount config for type "volume": invalid mount path: 'dst' mount path must be absolute`},
		{"a bad name", container.HostConfig{Binds: []string{"../x:/dst"}}, nil,
			`create ../x: "../x" includes invalid characters for a local volume name, only "[a-zA-Z0-9][a-zA-Z0-9_.-]" are allowed. If you intended to pass a host directory, use absolute path`},
		{"only a mode", container.HostConfig{Binds: []string{"/a:ro"}}, nil, "invalid volume specification: '/a:ro'"},
		{"too many parts", container.HostConfig{Binds: []string{"/a:/b:ro:x"}}, nil, "invalid volume specification: '/a:/b:ro:x'"},
		{"an unknown option", container.HostConfig{Binds: []string{"/a:/b:bogus"}}, nil, "invalid mode: bogus"},
		{"contradicting options", container.HostConfig{Binds: []string{"/a:/b:ro,rw"}}, nil, "invalid mode: ro,rw"},
		{"nocopy of a path", container.HostConfig{Binds: []string{"/a:/b:nocopy"}}, nil,
			`invalid volume specification: '/a:/b:nocopy': invalid mount config for type "bind": field VolumeOptions must not be specified`},
		{"one target twice", container.HostConfig{Binds: []string{"/a:/b", "data:/b/"}}, nil, "Duplicate mount point: /b"},
		{"from no container", container.HostConfig{VolumesFrom: []string{"none"}}, nil, "No such container: none"},
		{"from a container with nocopy", container.HostConfig{VolumesFrom: []string{"other:nocopy"}}, nil, "invalid mode: nocopy"},
		{"an anonymous read-only volume", container.HostConfig{Mounts: []mount.Mount{volume(mount.Mount{Target: "/a", ReadOnly: true})}}, nil,
			`invalid mount config for type "volume": must not set ReadOnly mode when using anonymous volumes`},
		{"a subpath outside", container.HostConfig{Mounts: []mount.Mount{volume(mount.Mount{Source: "data", Target: "/a", VolumeOptions: &mount.VolumeOptions{Subpath: "../x"}})}}, nil,
			`invalid mount config for type "volume": subpath must be a relative path within the volume`},
		{"no type", container.HostConfig{Mounts: []mount.Mount{{Target: "/a"}}}, nil, `invalid mount config for type "": mount type unknown`},
		{"an unknown option of a tmpfs", container.HostConfig{Mounts: []mount.Mount{{Type: mount.TypeTmpfs, Target: "/a", TmpfsOptions: &mount.TmpfsOptions{Options: [][]string{{"uid", "1"}}}}}}, nil,
			`invalid mount config for type "tmpfs": invalid option: uid=1`},
	} {
		c := &container.Config{Volumes: make(map[string]struct{})}
		for _, v := range tc.volumes {
			c.Volumes[v] = struct{}{}
		}
		got, err := Resolve(c, &tc.host, from)
		text := shown(got)
		if err != nil {
			text = err.Error()
			if !cerrdefs.IsInvalidArgument(err) {
				t.Errorf("%s: %v is not the client's mistake", tc.name, err)
			}
		}
		if text != tc.want {
			t.Errorf("%s: got  %s\nwant %s", tc.name, text, tc.want)
		}
	}
}
