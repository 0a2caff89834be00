// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"satld/test/fakefreebsd/world"
)

// The files of each dataset lie in a tmpfs with its own device number. Mounting
// a dataset bind-mounts them from there, so that it can be busy. Snapshots and
// clones are copies. Unlike on a real host, .zfs is a directory like others:
// it exists once there are snapshots, and is visible.

// cannot returns an error as zfs(8) words it.
func cannot(what, name, why string) error { return fmt.Errorf("cannot %s '%s': %s", what, name, why) }

// dataset returns a dataset that must exist.
func (c *call) dataset(name string) (*world.Dataset, error) {
	if d := c.w.Dataset(name); d != nil {
		return d, nil
	}
	return nil, cannot("open", name, "dataset does not exist")
}

// files returns the directory that holds a dataset's files, whether it is
// mounted or not.
func (c *call) files(d *world.Dataset) string {
	return filepath.Join(c.dir, "zfs", strconv.Itoa(d.Number), "files")
}

// options returns the properties that -o sets, and the arguments after them.
func (c *call) options() (props map[string]string, names []string) {
	props, names = make(map[string]string), c.rest
	for len(names) > 1 && names[0] == "-o" {
		key, value, _ := strings.Cut(names[1], "=")
		props[key], names = value, names[2:]
	}
	return props, names
}

func zfsCreate(c *call) error {
	props, names := c.options()
	if len(names) != 1 {
		return errors.New("missing filesystem argument")
	}
	return c.createDataset(&world.Dataset{Name: names[0], Props: props}, nil)
}

func zfsClone(c *call) error {
	props, names := c.options()
	if len(names) != 2 {
		return errors.New("missing target dataset argument")
	}
	origin, err := c.dataset(names[0])
	if err != nil {
		return err
	}
	return c.createDataset(&world.Dataset{Name: names[1], Origin: names[0], Props: props}, origin)
}

func zfsSnapshot(c *call) error {
	of, _, _ := strings.Cut(c.arg["SNAPSHOT"], "@")
	d, err := c.dataset(of)
	if err != nil {
		return refuse(2, "%v\nusage:", err)
	}
	if c.w.Dataset(c.arg["SNAPSHOT"]) != nil {
		return cannot("create snapshot", c.arg["SNAPSHOT"], "dataset already exists")
	}
	return c.makeDataset(&world.Dataset{Name: c.arg["SNAPSHOT"]}, d)
}

// createDataset creates a file system, and mounts it if its properties say so.
func (c *call) createDataset(d, from *world.Dataset) error {
	if err := c.makeDataset(d, from); err != nil || d.Props["canmount"] != "" || !strings.HasPrefix(d.Props["mountpoint"], "/") {
		return err
	}
	return c.mountDataset(d)
}

// makeDataset creates a dataset with a copy of the files of another one.
func (c *call) makeDataset(d, from *world.Dataset) error {
	switch {
	case c.w.Dataset(d.Name) != nil:
		return cannot("create", d.Name, "dataset already exists")
	case c.w.Dataset(filepath.Dir(d.Name)) == nil:
		return cannot("create", d.Name, "parent does not exist")
	case len(d.Name) > 255 || strings.ContainsAny(d.Name, " ,"):
		return cannot("create", d.Name, "invalid character in name")
	case c.poolFree() == 0:
		return cannot("create", d.Name, "out of space")
	}
	for d.Number = 1; exists(filepath.Dir(c.files(d))); d.Number++ {
	}
	home := filepath.Dir(c.files(d))
	if err := os.MkdirAll(home, 0o755); err != nil {
		return err
	}
	if err := unix.Mount("tmpfs", home, "tmpfs", 0, "mode=755"); err != nil {
		return err
	}
	if err := os.Mkdir(c.files(d), 0o755); err != nil {
		return err
	}
	if from != nil {
		if err := c.replaceFiles(d, from); err != nil {
			return err
		}
	}
	if link := c.visible(d); link != "" {
		if err := errors.Join(os.MkdirAll(filepath.Dir(link), 0o755), os.Symlink(c.files(d), link)); err != nil {
			return err
		}
	}
	d.GUID, d.Created = cmp.Or(d.GUID, rand.Text()), time.Now()
	c.w.Datasets = append(c.w.Datasets, d)
	return nil
}

// visible returns where a snapshot appears in its file system, or "".
func (c *call) visible(d *world.Dataset) string {
	of, snapshot, ok := strings.Cut(d.Name, "@")
	if !ok {
		return ""
	}
	return filepath.Join(c.files(c.w.Dataset(of)), ".zfs", "snapshot", snapshot)
}

// replaceFiles replaces the files of a dataset by those of another one.
func (c *call) replaceFiles(d, from *world.Dataset) error {
	script := `find "$0" -mindepth 1 -maxdepth 1 ! -name .zfs -exec rm -rf {} + && tar -C "$1" --exclude=./.zfs -cf - . | tar -C "$0" -xpf -`
	if out, err := exec.Command("/bin/sh", "-c", script, c.files(d), c.files(from)).CombinedOutput(); err != nil {
		return fmt.Errorf("copy a dataset: %w: %s", err, out)
	}
	return nil
}

func zfsMount(c *call) error {
	d, err := c.dataset(c.arg["NAME"])
	switch {
	case err != nil:
		return err
	case d.Mounted != "":
		return cannot("mount", d.Name, "filesystem already mounted")
	case !strings.HasPrefix(d.Props["mountpoint"], "/") || d.Props["canmount"] == "off":
		return cannot("mount", d.Name, "no mountpoint set, or 'canmount' is off")
	}
	return c.mountDataset(d)
}

func (c *call) mountDataset(d *world.Dataset) error {
	point := d.Props["mountpoint"]
	if err := os.MkdirAll(point, 0o755); err != nil {
		return err
	}
	d.Mounted = point
	err := c.recordMount(world.Mount{From: d.Name, On: point, Type: "zfs", Options: "rw"}, func() error { return unix.Mount(c.files(d), point, "", unix.MS_BIND, "") })
	if err != nil {
		d.Mounted = ""
		return opError("cannot mount '"+d.Name+"'", err)
	}
	return nil
}

func zfsUnmount(c *call) error {
	d, err := c.dataset(c.arg["NAME"])
	switch {
	case err != nil:
		return err
	case d.Mounted == "":
		return cannot("unmount", d.Name, "not currently mounted")
	}
	return c.unmountDataset(d)
}

func (c *call) unmountDataset(d *world.Dataset) error {
	err := c.unmountOne(d.Mounted)
	if errors.Is(err, unix.EBUSY) {
		return cannot("unmount", d.Mounted, "pool or dataset is busy")
	}
	if err != nil {
		return opError("cannot unmount '"+d.Mounted+"'", err)
	}
	d.Mounted = ""
	return nil
}

// clonesOf returns the names of a snapshot's clones.
func (c *call) clonesOf(snapshot string) (names []string) {
	for _, d := range c.w.Datasets {
		if d.Origin == snapshot {
			names = append(names, d.Name)
		}
	}
	return names
}

// zfsDestroy destroys a file system without children, or snapshots: DATASET@A,B.
func zfsDestroy(c *call) error {
	name := c.arg["NAME"]
	if strings.Contains(name, "@") {
		if err := c.eachSnapshot(name, c.checkNotHeld); err != nil { // all or none are destroyed
			return err
		}
		return c.eachSnapshot(name, func(s *world.Dataset) error {
			if clones := c.clonesOf(s.Name); len(clones) > 0 {
				return cannot("destroy", s.Name, "snapshot has dependent clones\nuse '-R' to destroy the following datasets:\n"+strings.Join(clones, "\n"))
			}
			return c.destroy(s)
		})
	}
	d, err := c.dataset(name)
	if err != nil {
		return err
	}
	var children string
	for _, o := range c.w.Datasets {
		if below(o.Name, name) {
			children += "\n" + o.Name
		}
	}
	if children != "" {
		return cannot("destroy", name, "filesystem has children\nuse '-r' to destroy the following datasets:"+children)
	}
	return c.destroy(d)
}

// zfsDestroyAll destroys a file system with its children and snapshots.
func zfsDestroyAll(c *call) error {
	d, err := c.dataset(c.arg["NAME"])
	if err != nil {
		return err
	}
	all := slices.DeleteFunc(slices.Clone(c.w.Datasets), func(o *world.Dataset) bool { return !below(o.Name, d.Name) })
	for _, o := range all { // nothing is destroyed if one of them cannot be
		if clones := c.clonesOf(o.Name); len(clones) > 0 {
			return cannot("destroy", d.Name, "filesystem has dependent clones\nuse '-R' to destroy the following datasets:\n"+strings.Join(clones, "\n"))
		}
		if err := c.checkNotHeld(o); err != nil {
			return err
		}
	}
	for _, o := range slices.Backward(append([]*world.Dataset{d}, all...)) {
		if err := c.destroy(o); err != nil {
			return err
		}
	}
	return nil
}

// zfsHold adds or releases a hold.
func zfsHold(c *call) error {
	s, err := c.dataset(c.arg["SNAPSHOT"])
	if err != nil {
		return err
	}
	if c.Args[0] == "hold" {
		s.Holds = append(s.Holds, c.arg["TAG"])
		return nil
	}
	s.Holds = slices.DeleteFunc(s.Holds, func(tag string) bool { return tag == c.arg["TAG"] })
	if s.Deferred && len(c.clonesOf(s.Name))+len(s.Holds) == 0 {
		return c.destroy(s)
	}
	return nil
}

// checkNotHeld returns the error of zfs destroy for a held snapshot.
func (c *call) checkNotHeld(s *world.Dataset) error {
	if len(s.Holds) == 0 {
		return nil
	}
	why := "dataset is busy"
	if c.w.Knobs.Release >= 15 {
		why = "it's being held. Run 'zfs holds -r " + s.Name + "' to see holders."
	}
	return fmt.Errorf("cannot destroy snapshot %s: %s", s.Name, why)
}

// eachSnapshot calls do for those of the snapshots DATASET@A,B that exist.
func (c *call) eachSnapshot(names string, do func(*world.Dataset) error) error {
	of, list, _ := strings.Cut(names, "@")
	if _, err := c.dataset(of); err != nil {
		return err
	}
	found := false
	for name := range strings.SplitSeq(list, ",") {
		if s := c.w.Dataset(of + "@" + name); s != nil {
			found = true
			if err := do(s); err != nil {
				return err
			}
		}
	}
	if !found {
		return errors.New("could not find any snapshots to destroy; check snapshot names.") //nolint:staticcheck // as zfs(8) prints it
	}
	return nil
}

// below reports whether a dataset is a snapshot, a bookmark or a child of another one.
func below(name, of string) bool {
	return strings.HasPrefix(name, of+"/") || strings.HasPrefix(name, of+"@") || strings.HasPrefix(name, of+"#")
}

// zfsDestroySnapshot destroys a snapshot, or marks it for that if it has
// clones.
func zfsDestroySnapshot(c *call) error {
	return c.eachSnapshot(c.arg["SNAPSHOT"], func(s *world.Dataset) error {
		if len(c.clonesOf(s.Name))+len(s.Holds) > 0 {
			s.Deferred = true
			return nil
		}
		return c.destroy(s)
	})
}

func (c *call) destroy(d *world.Dataset) error {
	if d.Mounted != "" {
		if err := c.unmountDataset(d); err != nil {
			return err
		}
	}
	if link := c.visible(d); link != "" {
		if err := os.Remove(link); err != nil {
			return err
		}
	}
	home := filepath.Dir(c.files(d))
	if err := unix.Unmount(home, unix.MNT_DETACH); err != nil {
		return opError("cannot destroy '"+d.Name+"'", err)
	}
	c.w.Datasets = slices.DeleteFunc(c.w.Datasets, func(o *world.Dataset) bool { return o == d })
	if origin := c.w.Dataset(d.Origin); origin != nil && origin.Deferred && len(c.clonesOf(origin.Name))+len(origin.Holds) == 0 {
		return c.destroy(origin)
	}
	return nil
}

func zfsBookmark(c *call) error {
	s, err := c.dataset(c.arg["SNAPSHOT"])
	if err != nil {
		return err
	}
	bookmark := &world.Dataset{Name: c.arg["BOOKMARK"]}
	err = c.makeDataset(bookmark, nil)
	bookmark.Created = s.Created
	return err
}

// zfsRename renames a file system without clones.
func zfsRename(c *call) error {
	old := c.arg["NAME"]
	if _, err := c.dataset(old); err != nil {
		return err
	}
	for _, d := range c.w.Datasets {
		if d.Name == old || below(d.Name, old) {
			d.Name = c.arg["NEW"] + strings.TrimPrefix(d.Name, old)
		}
	}
	return nil
}
