// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"satld/internal/util/fault"
	"satld/jail/internal/oci"
)

// literalName matches the names that a rule can hold: devfs(8) splits rules at spaces, expands
// wildcards, and cuts longer patterns.
var literalName = regexp.MustCompile(`^[^\s*?\[\\]{1,199}$`)

// checkDevices returns an error for devices that devfs cannot give to a jail as requested.
func checkDevices(spec oci.Spec) error {
	for _, d := range spec.Devices {
		host := path.Clean(d.Host)
		readWrite := strings.Contains(d.Access, "r") && strings.Contains(d.Access, "w")
		switch {
		case !strings.HasPrefix(host, "/dev/"):
			return fault.Invalid("device %s: it must be below /dev", d.Host)
		case d.Inside != "" && path.Clean(d.Inside) != host:
			return fault.NotSupported("device %s: a jail cannot have it under another name, %s", d.Host, d.Inside)
		case d.Access != "" && !readWrite:
			return fault.NotSupported("device %s: a jail's access cannot be limited to %q: use rw", d.Host, d.Access)
		case host == "/dev/tun" || host == "/dev/tap" || host == "/dev/net/tun":
			return fault.NotSupported("device %s: a jail needs one with a number, such as /dev/%s0", d.Host, path.Base(host))
		case replacesDev(spec):
			return fault.Invalid("device %s: the mount at /dev would hide it", d.Host)
		}
	}
	return nil
}

// replacesDev reports whether a jail has a mount of its own instead of devfs.
func replacesDev(spec oci.Spec) bool {
	return slices.ContainsFunc(spec.Mounts, func(m oci.Mount) bool { return path.Clean(m.Target) == "/dev" })
}

// FindDevices returns an error if the host lacks a device of a jail.
func FindDevices(spec oci.Spec) error {
	_, err := deviceRules(os.DirFS("/dev"), spec)
	return err
}

// deviceRules returns the rules of devfs(8) that show a jail's devices. dev is the host's /dev.
func deviceRules(dev fs.FS, spec oci.Spec) ([]string, error) {
	w := deviceWalk{dev: dev, seen: make(map[string]bool)}
	for _, name := range tunnelsOf(spec) { // they do not exist yet
		w.seen[name] = true
		w.unhide(name, "")
	}
	for _, d := range spec.Devices {
		if err := w.show(strings.TrimPrefix(path.Clean(d.Host), "/dev/")); err != nil {
			return nil, fmt.Errorf("device %s: %w", d.Host, err)
		}
	}
	return w.rules, nil
}

// deviceWalk collects rules. Its names are relative to /dev.
type deviceWalk struct {
	dev   fs.FS
	seen  map[string]bool
	rules []string
}

// unhide adds a rule, with further actions, unless it is a duplicate.
func (w *deviceWalk) unhide(pattern, actions string) {
	if rule := "path " + pattern + " unhide" + actions; !slices.Contains(w.rules, rule) {
		w.rules = append(w.rules, rule)
	}
}

// show adds the rules for a device, a link with its target, or a directory with its contents.
func (w *deviceWalk) show(name string) error {
	if w.seen[name] {
		return nil
	}
	w.seen[name] = true
	if !literalName.MatchString(name) {
		return fault.Invalid("the name %q is too long, or has spaces or wildcards", name)
	}
	info, err := w.find(name)
	if err != nil {
		return err
	}
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		w.unhide(dir, "")
	}
	switch {
	case info.IsDir():
		return w.showDir(name)
	case info.Mode()&fs.ModeSymlink != 0:
		return w.showLink(name)
	case info.Mode()&fs.ModeDevice == 0:
		return fault.Invalid("/dev/%s is not a device", name)
	}
	// A new devfs has the driver's permissions, and not those that the host has set.
	owner := info.Sys().(*syscall.Stat_t)
	w.unhide(name, fmt.Sprintf(" user %d group %d mode %o", owner.Uid, owner.Gid, info.Mode().Perm()))
	return nil
}

func (w *deviceWalk) showDir(name string) error {
	entries, err := fs.ReadDir(w.dev, name)
	if err != nil {
		return err
	}
	w.unhide(name, "")
	for _, e := range entries {
		if err := w.show(path.Join(name, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// showLink also shows the target, because links such as dri/card0 lead to another directory.
func (w *deviceWalk) showLink(name string) error {
	target, err := fs.ReadLink(w.dev, name)
	if err != nil {
		return err
	}
	if !path.IsAbs(target) {
		target = path.Join("/dev", path.Dir(name), target)
	}
	below, ok := strings.CutPrefix(path.Clean(target), "/dev/")
	if !ok {
		return fault.Invalid("/dev/%s is a link to %s, which is not below /dev", name, target)
	}
	w.unhide(name, "")
	return w.show(below)
}

// find looks for a name in the listings of its directories. In devfs, stat(2) of a missing name can create a device.
func (w *deviceWalk) find(name string) (fs.FileInfo, error) {
	dir := path.Dir(name)
	if dir != "." {
		parent, err := w.find(dir)
		if err != nil {
			return nil, err
		}
		if !parent.IsDir() {
			return nil, fault.Invalid("/dev/%s is not a directory", dir)
		}
	}
	entries, err := fs.ReadDir(w.dev, dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if e.Name() == path.Base(name) {
			return e.Info()
		}
	}
	return nil, fault.Invalid("the host has no /dev/%s: check the name, and that its driver is loaded", name)
}
