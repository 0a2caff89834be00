// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"satld/test/fakefreebsd/world"
)

// nativeProperties are the properties that satld sets, with their defaults as `zfs list -p` prints
// them. Only refquota, refreservation and mountpoint have an effect.
var nativeProperties = map[string]string{
	"mountpoint": "none", "refquota": "0", "refreservation": "0",
	"atime": "on", "compression": "on", "copies": "1", "logbias": "latency", "primarycache": "all", "recordsize": "131072", "sync": "standard",
}

func zfsSet(c *call) error {
	name := c.rest[len(c.rest)-1]
	d, err := c.dataset(name)
	if err != nil {
		return err
	}
	if d.Props == nil {
		d.Props = make(map[string]string)
	}
	for _, arg := range c.rest[:len(c.rest)-1] {
		key, value, ok := strings.Cut(arg, "=")
		if known := nativeProperties[key] != "" || strings.Contains(key, ":"); !known || !ok {
			return refuse(255, "%v", cannot("set property for", name, "invalid property '"+key+"'"))
		}
		if arg == "refquota=0" {
			return refuse(255, "%v", cannot("set property for", name, "use 'none' to disable quota/refquota"))
		}
		if arg == "refquota=none" {
			value = "0"
		}
		d.Props[key] = value
		if key == "mountpoint" && d.Mounted != "" {
			if err := errors.Join(c.unmountDataset(d), c.mountDataset(d)); err != nil {
				return err
			}
		}
	}
	size := d.Props["refquota"]
	if size == "" {
		return nil
	}
	return unix.Mount("", filepath.Dir(c.files(d)), "", unix.MS_REMOUNT, "mode=755,size="+size)
}

// newestSnapshot returns the newest snapshot of a file system, or nil.
func (c *call) newestSnapshot(name string) *world.Dataset {
	for _, d := range slices.Backward(c.w.Datasets) {
		if strings.HasPrefix(d.Name, name+"@") {
			return d
		}
	}
	return nil
}

func zfsRollback(c *call) error {
	s, err := c.dataset(c.arg["SNAPSHOT"])
	if err != nil {
		return err
	}
	of, _, _ := strings.Cut(s.Name, "@")
	for _, last := range slices.Backward(slices.Clone(c.w.Datasets)) {
		if !below(last.Name, of) || strings.HasPrefix(last.Name, of+"/") || !last.Created.After(s.Created) {
			continue
		}
		if c.Args[1] != "-r" {
			return cannot("rollback to", s.Name, "more recent snapshots or bookmarks exist\nuse '-r' to force deletion of the following snapshots and bookmarks:\n"+last.Name)
		}
		if clones := c.clonesOf(last.Name); len(clones) > 0 {
			return cannot("rollback to", s.Name, "clones of previous snapshots exist\nuse '-R' to force deletion of the following clones and dependents:\n"+strings.Join(clones, "\n"))
		}
		if len(last.Holds) > 0 {
			return cannot("destroy", last.Name, "dataset is busy")
		}
		if err := c.destroy(last); err != nil {
			return err
		}
	}
	return c.replaceFiles(c.w.Dataset(of), s)
}

// streamStart begins a stream of one snapshot, like the first record on a real host.
var streamStart = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(make([]byte, 8), 0x2F5bacbac), 1)

// stream is what `zfs send` writes here after that, as JSON: the files that differ from the base, and
// the names of all files.
type stream struct {
	GUID, Base string
	Mountpoint string // with -p
	Names      []string
	Tar        []byte
}

func zfsSend(c *call) error {
	s, err := c.dataset(c.arg["SNAPSHOT"])
	if err != nil {
		return err
	}
	out, base := stream{GUID: s.GUID}, ""
	if c.Args[1] == "-p" {
		out.Mountpoint = c.property(s.Name, "mountpoint")
	}
	if name := c.arg["BASE"]; name != "" {
		of, _, _ := strings.Cut(s.Name, "@")
		b, err := c.dataset(of + name)
		if err != nil {
			return err
		}
		out.Base, base = b.GUID, c.files(b)
	}
	var changed strings.Builder
	err = filepath.WalkDir(c.files(s), func(path string, _ fs.DirEntry, err error) error {
		name, relErr := filepath.Rel(c.files(s), path)
		out.Names = append(out.Names, name)
		if base == "" || !same(path, filepath.Join(base, name)) {
			changed.WriteString(name + "\x00")
		}
		return errors.Join(err, relErr)
	})
	if err != nil {
		return err
	}
	tar := exec.Command("/bin/tar", "-C", c.files(s), "--no-recursion", "--null", "-T", "-", "-cf", "-")
	tar.Stdin = strings.NewReader(changed.String())
	if out.Tar, err = tar.Output(); err != nil {
		return err
	}
	text, err := json.Marshal(out)
	c.out.Write(append(streamStart, text...))
	return err
}

// same reports whether two files have the same mode, size and time.
func same(a, b string) bool {
	x, err := os.Lstat(a)
	if err != nil {
		return false
	}
	y, err := os.Lstat(b)
	return err == nil && x.Mode() == y.Mode() && (x.IsDir() || x.Size() == y.Size()) && x.ModTime().Equal(y.ModTime())
}

// zfsReceive creates or updates a file system, and a snapshot with the name that it is given.
func zfsReceive(c *call) error {
	force := slices.Contains(c.rest, "-F")
	c.rest = slices.DeleteFunc(c.rest, func(arg string) bool { return arg == "-F" })
	props, names := c.options()
	if len(names) != 1 || !strings.Contains(names[0], "@") {
		return errors.New("missing snapshot argument")
	}
	name, _, _ := strings.Cut(names[0], "@")
	var in stream
	text, ok := bytes.CutPrefix(c.stream, streamStart)
	if err := json.Unmarshal(text, &in); err != nil || !ok {
		return errors.New("cannot receive: incomplete stream")
	}
	d, last := c.w.Dataset(name), c.newestSnapshot(name)
	switch {
	case in.Base != "" && d == nil:
		return fmt.Errorf("cannot receive incremental stream: destination '%s' does not exist", name)
	case in.Base != "" && (last == nil || last.GUID != in.Base):
		return fmt.Errorf("cannot receive incremental stream: most recent snapshot of %s does not\nmatch incremental source", name)
	case d != nil && in.Base == "":
		return fmt.Errorf("cannot receive new filesystem stream: destination '%s' exists\nmust specify -F to overwrite it", name)
	case d != nil && !force: // reading a mounted file system is enough to modify it
		return fmt.Errorf("cannot receive incremental stream: destination %s has been modified\nsince most recent snapshot", name)
	case d == nil:
		d = &world.Dataset{Name: name, Props: props, Received: in.Mountpoint != ""}
		props["mountpoint"] = cmp.Or(props["mountpoint"], in.Mountpoint)
		if err := c.makeDataset(d, nil); err != nil {
			return err
		}
	}
	if in.Base != "" { // -F also discards changes since the snapshot
		if err := c.replaceFiles(d, last); err != nil {
			return err
		}
	}
	if err := c.extract(d, in); err != nil {
		return err
	}
	return c.makeDataset(&world.Dataset{Name: names[0], GUID: in.GUID}, d)
}

// extract applies a stream to the files of a dataset.
func (c *call) extract(d *world.Dataset, in stream) error {
	var gone []string
	err := filepath.WalkDir(c.files(d), func(path string, e fs.DirEntry, err error) error {
		name, relErr := filepath.Rel(c.files(d), path)
		if name == ".zfs" {
			return fs.SkipDir
		}
		if !slices.Contains(in.Names, name) {
			gone = append(gone, path)
		}
		return errors.Join(err, relErr)
	})
	for _, path := range gone {
		err = errors.Join(err, os.RemoveAll(path))
	}
	if err != nil {
		return err
	}
	tar := exec.Command("/bin/tar", "-C", c.files(d), "-xpf", "-")
	tar.Stdin = bytes.NewReader(in.Tar)
	if out, err := tar.CombinedOutput(); err != nil {
		return fmt.Errorf("receive a dataset: %w: %s", err, out)
	}
	return nil
}
