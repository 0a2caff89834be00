// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"io/fs"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"satld/jail/internal/oci"
)

func TestDeviceRules(t *testing.T) {
	device := &fstest.MapFile{Mode: fs.ModeDevice | 0o660, Sys: &syscall.Stat_t{Gid: 44}}
	link := func(to string) *fstest.MapFile { return &fstest.MapFile{Mode: fs.ModeSymlink, Data: []byte(to)} }
	dev := fstest.MapFS{"drm/0": device, "drm/1": device, "dri/card0": link("../drm/0"), "log": link("/var/run/log"), "file": {}}
	const card = "path dri unhide; path dri/card0 unhide; path drm unhide; path drm/0 unhide user 0 group 44 mode 660"
	for name, want := range map[string]string{
		"/dev/dri/": card, "/dev/dri/card0": card, "/dev/tun0": "path tun0 unhide",
	} {
		rules, err := deviceRules(dev, oci.Spec{Devices: []oci.Device{{Host: name}}})
		if got := strings.Join(rules, "; "); err != nil || got != want {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, want)
		}
	}
	for name, want := range map[string]string{
		"/dev/tun0": "has no /dev/tun0", "/dev/drm/*": "wildcards", "/dev/a b": "spaces", "/dev/" + strings.Repeat("a", 200): "too long",
		"/dev/log": "not below /dev", "/dev/file": "not a device", "/dev/log/x": "not a directory",
	} {
		if _, err := deviceRules(dev, oci.Spec{HostNetwork: true, Devices: []oci.Device{{Host: name}}}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

func TestRefusedDevices(t *testing.T) {
	for want, spec := range map[string]oci.Spec{
		"below /dev":    {Devices: []oci.Device{{Host: "/dev/../etc"}}},
		"another name":  {Devices: []oci.Device{{Host: "/dev/a", Inside: "/dev/b"}}},
		"/dev/tun0":     {Devices: []oci.Device{{Host: "/dev/net/tun"}}},
		"use rw":        {Devices: []oci.Device{{Host: "/dev/a", Access: "r"}}},
		"mount at /dev": {Devices: []oci.Device{{Host: "/dev/a"}}, Mounts: []oci.Mount{{Type: "tmpfs", Target: "/dev/"}}},
	} {
		if _, err := (ocijail{}).Config(spec, oci.Identity{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
