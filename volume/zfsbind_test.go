// SPDX-License-Identifier: BSD-2-Clause

//go:build linux || freebsdhost

package volume

import (
	"os"
	"testing"

	"satld/internal/host/platform"
)

func TestZFSChildrenOfBoundDirectory(t *testing.T) {
	tank := t.TempDir()
	s, root := openOnZFS(t)
	platform.OS = "freebsd"
	t.Cleanup(func() { platform.OS = platform.Native })
	tool(t, "zfs", "create", "-o", "mountpoint="+tank+"/photos", root+"/photos")
	write(t, "kept", tank, "photos", "file")
	try(t, os.Mkdir(tank+"/mail", 0o755))
	write(t, "written by a jail", tank, "mail", "file")
	tool(t, "zfs", "create", "-o", "mountpoint="+tank+"/mail", root+"/mail")
	for option, recursive := range map[string]bool{"bind": false, "rbind": true} {
		create(t, s, Spec{Name: option, Options: map[string]string{"type": "none", "device": tank, "o": option}}, "")
		path, err := s.Mount(t.Context(), option, "container")
		try(t, err)
		if got := content(path, "photos", "file"); (got == "kept") != recursive {
			t.Errorf("%s: the container gets %q", option, got)
		}
		if content(path, "mail", "file") != "written by a jail" {
			t.Errorf("%s: an empty dataset hides a file", option)
		}
		s.Release(option, "container")
		try(t, s.Remove(t.Context(), option))
	}
	if content(tank, "photos", "file") != "kept" {
		t.Error("the host's file is gone")
	}
	tool(t, "zfs", "destroy", root+"/photos")
	tool(t, "zfs", "destroy", root+"/mail")
}
