// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"satld/test/fakefreebsd/world"
)

// File systems of FreeBSD are real mounts of the closest Linux kind: nullfs is
// a bind mount, devfs, fdescfs and linsysfs are tmpfs, linprocfs is procfs. So
// code that wrongly crosses a mount point destroys files that a test can check.

// mountFlags are the options common to all file systems, and mountKeys those of
// each. Any other option is EINVAL.
var (
	mountFlags = map[string]uintptr{"ro": unix.MS_RDONLY, "nosuid": unix.MS_NOSUID, "noexec": unix.MS_NOEXEC, "noatime": unix.MS_NOATIME}
	mountKeys  = map[string][]string{
		"devfs": {"ruleset", "rule"}, "fdescfs": {"linrdlnk"}, "nullfs": {}, "linprocfs": {}, "linsysfs": {}, "tmpfs": {"size", "mode", "uid", "gid", "inodes"},
	}
)

// mountOne implements nmount(2).
func (c *call) mountOne(kind, from, onto string, options []string) error {
	keys, ok := mountKeys[kind]
	if !ok {
		return syscall.ENODEV
	}
	var flags uintptr
	var data []string
	var ruleset int
	for _, opt := range options {
		key, value, _ := strings.Cut(opt, "=")
		if n, err := strconv.Atoi(value); err == nil && key == "ruleset" {
			ruleset = n
		}
		if flag, ok := mountFlags[key]; ok {
			flags |= flag
		} else if slices.Contains(keys, key) {
			data = append(data, opt)
		} else {
			return fmt.Errorf("mount option <%s> is unknown: %w", key, syscall.EINVAL)
		}
	}
	if kind == "devfs" && ruleset == 0 {
		c.w.Wrong("devfs on %s without a ruleset shows every device of the host", onto)
	}
	if kind != "nullfs" {
		from = kind
	} else if err := c.checkNullfs(from, onto); err != nil {
		return err
	}
	return c.recordMount(world.Mount{From: from, On: onto, Type: kind, Options: shownOptions(flags)}, func() error {
		switch kind {
		case "nullfs":
			err := unix.Mount(from, onto, "", unix.MS_BIND, "")
			if err == nil && flags != 0 {
				err = unix.Mount("", onto, "", unix.MS_BIND|unix.MS_REMOUNT|flags, "")
			}
			return err
		case "linprocfs":
			return unix.Mount("proc", onto, "proc", flags, "")
		case "tmpfs":
			return unix.Mount("tmpfs", onto, "tmpfs", flags, strings.ReplaceAll(strings.Join(data, ","), "inodes=", "nr_inodes="))
		}
		err := unix.Mount(kind, onto, "tmpfs", flags, "mode=755")
		if err == nil && kind == "devfs" {
			err = c.fillDevfs(onto, ruleset, slices.Contains(data, "rule=path shm unhide"))
		}
		return err
	})
}

// shownOptions returns the flags of a mount as `mount -p` prints them.
func shownOptions(flags uintptr) string {
	shown := "rw"
	if flags&unix.MS_RDONLY != 0 {
		shown = "ro"
	}
	for _, name := range []string{"noexec", "nosuid", "noatime"} {
		if flags&mountFlags[name] != 0 {
			shown += "," + name
		}
	}
	return shown
}

// checkNullfs refuses what Linux can bind and nullfs(5) cannot mount.
func (c *call) checkNullfs(from, onto string) error {
	var source, covered unix.Stat_t
	if err := errors.Join(unix.Stat(from, &source), unix.Stat(onto, &covered)); err != nil {
		return err
	}
	switch kind := covered.Mode & unix.S_IFMT; {
	case kind == unix.S_IFREG && c.mountPointOf(onto) == onto:
		return syscall.EBUSY
	case kind != source.Mode&unix.S_IFMT, kind != unix.S_IFDIR && (kind != unix.S_IFREG || covered.Nlink != 1):
		return syscall.EINVAL
	}
	return nil
}

// recordMount adds an entry to the mount table, then mounts. The entry is
// removed if that fails.
func (c *call) recordMount(m world.Mount, mount func() error) error {
	c.w.Mounts = append(c.w.Mounts, m)
	err := c.w.Save()
	if err == nil {
		err = mount()
	}
	if err != nil {
		c.w.DropMount(m.On)
	}
	return err
}

// fillDevfs creates the devices that devfs shows with a ruleset, and the
// directory of the Linuxulator.
func (c *call) fillDevfs(dir string, ruleset int, shm bool) error {
	for name := range hostDevices {
		if !c.showsDevice(ruleset, name) {
			continue
		}
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			return err
		}
	}
	for name, minor := range map[string]uint32{"null": 3, "zero": 5, "full": 7, "random": 8, "urandom": 9} {
		file := filepath.Join(dir, name)
		if err := unix.Mknod(file, unix.S_IFCHR, int(unix.Mkdev(1, minor))); err != nil {
			return err
		}
		if err := os.Chmod(file, 0o666); err != nil {
			return err
		}
	}
	if shm {
		if err := os.Mkdir(filepath.Join(dir, "shm"), 0o755); err != nil {
			return err
		}
	}
	if !c.showsDevice(ruleset, "fd") {
		return syscall.EOPNOTSUPP // when ocijail creates the mount point
	}
	return os.Mkdir(filepath.Join(dir, "fd"), 0o755)
}

// releaseTimeout is how long Linux may keep a mount busy after its last user has
// ended: it closes the files of dead processes late, and readers of their /proc
// entries hold them too. FreeBSD does neither.
const releaseTimeout = time.Second

// unmountOne implements unmount(2). It returns EBUSY while a process, a dying
// jail or a nullfs mount uses the mount.
func (c *call) unmountOne(onto string) error {
	used := slices.ContainsFunc(c.w.Jails, func(j *world.Jail) bool { return j.Dying && c.mountPointOf(j.Path) == onto }) ||
		slices.ContainsFunc(c.w.Mounts, func(m world.Mount) bool { return m.Type == "nullfs" && strings.HasPrefix(m.From, onto+"/") })
	if used {
		return syscall.EBUSY
	}
	if !slices.ContainsFunc(c.w.Mounts, func(m world.Mount) bool { return m.On == onto }) {
		return syscall.EINVAL
	}
	err := unix.Unmount(onto, 0)
	for end := time.Now().Add(releaseTimeout); err == unix.EBUSY && time.Now().Before(end); err = unix.Unmount(onto, 0) {
		time.Sleep(2 * time.Millisecond)
	}
	if err == nil || err == unix.EINVAL { // EINVAL: a killed tool recorded the mount, but did not make it
		c.w.DropMount(onto)
		return nil
	}
	return err
}

// mountPointOf returns the mount point of the fake host that a path lies on.
func (c *call) mountPointOf(path string) (best string) {
	for _, m := range c.w.Mounts {
		if (path == m.On || strings.HasPrefix(path, m.On+"/")) && len(m.On) > len(best) {
			best = m.On
		}
	}
	return best
}

func mountTable(c *call) error {
	if root := c.w.Knobs.RootDataset; root != "" {
		c.printf("%s/\t\t\tzfs\trw\t\t0 0\n", column(root))
	} else {
		c.printf("/dev/gpt/rootfs\t\t/\t\t\tufs\trw\t\t1 1\n")
	}
	for _, m := range c.w.Mounts {
		gap := " "
		if len(m.Options) < 8 {
			gap = "\t"
		}
		c.printf("%s%s%s\t%s%s\t0 0\n", column(m.From), column(m.On), m.Type, m.Options, gap)
	}
	return nil
}

// column pads s as getfsent(3)'s writer does: with tabs up to 24 characters, or
// with one space if s is as long.
func column(s string) string {
	if len(s) >= 24 {
		return s + " "
	}
	return s + strings.Repeat("\t", (24-len(s)+7)/8)
}

func mount(c *call) error {
	var options []string
	if o := c.arg["OPTIONS"]; o != "" {
		options = strings.Split(o, ",")
	}
	nullfs := c.arg["TYPE"] == "nullfs"
	if nullfs {
		if err := checkNullfsArguments(c.arg["FROM"], c.arg["DIR"]); err != nil {
			return refuse(64, "mount_nullfs: %v", err) // EX_USAGE
		}
	}
	onto, err := filepath.EvalSymlinks(c.arg["DIR"])
	if err != nil {
		return opError(c.arg["DIR"], err)
	}
	switch err := c.mountOne(c.arg["TYPE"], c.arg["FROM"], onto, options); {
	case err == nil:
		return nil
	case nullfs:
		return refuse(1, "mount_nullfs: %v", opError(c.arg["DIR"], err))
	default:
		detail, _ := strings.CutSuffix(": "+err.Error(), ": "+syscall.EINVAL.Error())
		if !errors.Is(err, syscall.EINVAL) {
			detail = ""
		}
		return opError(c.arg["FROM"]+detail, err)
	}
}

// checkNullfsArguments makes the checks of mount_nullfs(8).
func checkNullfsArguments(from, onto string) error {
	source, err := os.Stat(from)
	if err != nil {
		return opError(from, err)
	}
	covered, err := os.Stat(onto)
	switch {
	case err != nil:
		return opError(onto, err)
	case !source.IsDir() && !source.Mode().IsRegular():
		return fmt.Errorf("%s: must be either a file or directory", from)
	case source.Mode().Type() != covered.Mode().Type():
		return fmt.Errorf("%s: must be same type as %s (file or directory)", onto, from)
	}
	return nil
}

func umount(c *call) error {
	path, err := filepath.EvalSymlinks(c.arg["DIR"])
	if err != nil {
		return fmt.Errorf("%w\numount: %s: unknown file system", opError(c.arg["DIR"]+": statfs", err), c.arg["DIR"])
	}
	if c.mountPointOf(path) != path {
		return fmt.Errorf("%s: not a file system root directory", c.arg["DIR"])
	}
	if err := c.unmountOne(path); err != nil {
		return opError(fmt.Sprintf("unmount of %s failed", c.arg["DIR"]), err)
	}
	return nil
}
