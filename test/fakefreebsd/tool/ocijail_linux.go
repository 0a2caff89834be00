// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"satld/test/fakefreebsd/world"
)

// What follows behaves as ocijail 0.6 (https://github.com/dfr/ocijail), except
// that it refuses to unmount a mount that is in use, where the real one unmounts
// by force. That is harder on the caller.

// container is the state that ocijail keeps of a container in its --root.
type container struct {
	PID     int      `json:"pid"`
	Root    string   `json:"root_path"`
	Created bool     // and not started
	Mounted []string // mount points that delete unmounts
	Made    []string // files and directories that were created for them
}

// path returns the path of a file in a container's state directory.
func (c *call) path(file string) string { return filepath.Join(c.arg["ROOT"], c.arg["ID"], file) }

func exists(path string) bool { _, err := os.Lstat(path); return err == nil }

func readJSON(file string, into any) error {
	data, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	return err
}

func (c *call) saveContainer(k container) error {
	data, err := json.Marshal(k)
	if err != nil {
		return err
	}
	return os.WriteFile(c.path("state.json"), data, 0o600)
}

func (c *call) container() (k container, err error) {
	if !exists(c.path("")) {
		return k, errors.New("opening state lock: No such file or directory")
	}
	if err := readJSON(c.path("state.json"), &k); err != nil {
		return k, fmt.Errorf("container %s not found", c.arg["ID"])
	}
	return k, nil
}

// ocijailError formats an error as ocijail does with --log-format json.
func ocijailError(err error) string {
	text, _ := json.Marshal(map[string]string{"level": "error", "msg": err.Error(), "time": time.Now().UTC().Format(time.RFC3339)})
	return string(text)
}

func ocijailVersion(c *call) error {
	c.printf("ocijail version 0.6.0\n")
	return nil
}

// awaitStateLock waits until no other process holds the lock of a container's state, if it has one.
func (c *call) awaitStateLock() error {
	lock, err := os.Open(c.path("state.lock"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer lock.Close()
	for err = unix.EINTR; err == unix.EINTR; {
		err = unix.Flock(int(lock.Fd()), unix.LOCK_EX)
	}
	return err
}

func create(c *call) error {
	if exists(c.path("state.json")) {
		return fmt.Errorf("container %s exists", c.arg["ID"])
	}
	var config specs.Spec
	if err := readJSON(filepath.Join(c.arg["BUNDLE"], "config.json"), &config); err != nil {
		return fmt.Errorf("create: malformed config: %w", err)
	}
	if !regexp.MustCompile(supported).MatchString(config.Version) {
		return fmt.Errorf("create: unsupported OCI version %s", config.Version)
	}
	if err := c.checkProcess(config.Process); err != nil {
		return err
	}
	j := &world.Jail{Name: c.arg["ID"], Path: config.Root.Path, Hostname: config.Hostname, VNET: config.Annotations["org.freebsd.jail.vnet"] == "new"}
	for key, value := range config.Annotations {
		if name, ok := strings.CutPrefix(key, "org.freebsd.jail."); ok && !regexp.MustCompile(annotation).MatchString(name+"="+value) {
			return fmt.Errorf("bad value for %s: %s", key, value)
		}
	}
	if err := os.MkdirAll(c.path(""), 0o700); err != nil {
		return opError("create state directory", err)
	}
	if err := os.WriteFile(c.path("state.lock"), nil, 0o600); err != nil {
		return opError("opening state lock", err)
	}
	k := container{Created: true}
	if err := c.mountAll(&k, j, config); err != nil {
		return errors.Join(err, c.unmountAll(k))
	}
	if err := c.jailSet(j); err != nil {
		return err
	}
	if c.fault.Crash {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL) // leaves the jail and the mounts, but no state
	}
	if err := unix.Mkfifo(c.path("start_wait"), 0o600); err != nil {
		return opError("error creating start fifo", err)
	}
	pid, err := c.fork(entrance{Process: config.Process, Jail: *j, Fifo: c.path("start_wait")})
	k.PID, k.Root = pid, j.Path
	if err != nil {
		return errors.Join(err, c.removeJail(j), c.unmountAll(k), os.RemoveAll(c.path("")))
	}
	return c.saveContainer(k)
}

// The versions of the OCI specification and the annotations that ocijail
// accepts.
const (
	supported  = `^1\.[0-3]\.\d+$`
	annotation = `^(vnet=(new|inherit)|sysv(msg|sem|shm)=(new|inherit|disable)|allow\.[a-z_.]+=\w+|ip4\.addr=.*)$`
)

// checkProcess validates a process document as ocijail does.
func (c *call) checkProcess(p *specs.Process) error {
	switch {
	case p == nil || p.Cwd == "" || len(p.Args) == 0:
		return errors.New("create: malformed config: no process, process.cwd or process.args")
	case p.Terminal != (c.arg["CONSOLE"] != ""):
		return errors.New("--console-socket is required if process.terminal is true, and only then")
	}
	return nil
}

// jailSet implements jail_set(2). It creates a jail without processes.
func (c *call) jailSet(j *world.Jail) error {
	if c.w.Jail(j.Name) != nil {
		return fmt.Errorf("error calling jail_set: jail %s already exists: File exists", j.Name)
	}
	c.w.NextJID++
	j.JID = c.w.NextJID
	if j.VNET {
		c.w.Links = append(c.w.Links, &world.Link{Name: "lo0", Kind: "lo", Jail: j.Name, MTU: 16384})
		j.NetNS = filepath.Join(c.dir, fmt.Sprintf("netns-%d", j.JID))
	}
	c.w.Jails = append(c.w.Jails, j)
	return c.w.Save()
}

func start(c *call) error {
	k, err := c.container()
	if err != nil {
		return err
	}
	if !k.Created {
		return errors.New(`start: container not in "created" state`)
	}
	k.Created = false
	if err := c.saveContainer(k); err != nil {
		return err
	}
	// O_RDWR, because ocijail does not check for a reader.
	fifo, err := os.OpenFile(c.path("start_wait"), os.O_RDWR, 0)
	if err != nil {
		return opError("open start fifo", err)
	}
	defer fifo.Close()
	_, err = fifo.Write([]byte{0})
	return err
}

// remove deletes a container. An unknown ID is no error.
func remove(c *call) error {
	if !exists(c.path("state.json")) {
		return os.RemoveAll(c.path(""))
	}
	k, err := c.container()
	if err != nil {
		return err
	}
	if !k.Created && !world.Ended(k.PID) { // like ocijail, do not notice a reused PID
		return errors.New(`delete: container not in "stopped" or "created" state (currently "running")`)
	}
	if j := c.w.Jail(c.arg["ID"]); j != nil && !j.Dying {
		err = c.removeJail(j)
	}
	if err == nil {
		err = c.unmountAll(k)
	}
	if err != nil {
		return err
	}
	return os.RemoveAll(c.path(""))
}

// entranceForExec returns how the process of --process enters the container.
func (c *call) entranceForExec() (e entrance, err error) {
	if _, err := c.container(); err != nil {
		return e, err
	}
	if err := readJSON(c.arg["PROCESS"], &e.Process); err != nil {
		return e, fmt.Errorf("--process: %w", err)
	}
	if err := c.checkProcess(e.Process); err != nil {
		return e, err
	}
	j, err := c.liveJail(c.arg["ID"])
	if err == nil {
		e.Jail = *j
	}
	return e, err
}

// execute runs a command in a container: this process itself becomes the
// command, in a new session.
func execute(c *call) error {
	e, err := c.entranceForExec()
	if err != nil {
		return err
	}
	if err := e.newSession(); err != nil {
		return err
	}
	path, err := e.enter()
	if err != nil {
		return err
	}
	return e.become(path)
}

func executeDetached(c *call) error {
	e, err := c.entranceForExec()
	if err == nil {
		_, err = c.fork(e)
	}
	return err
}

// mountAll makes the mounts of a bundle. If the root is to be read-only, it
// mounts a read-only alias of it first, which becomes the jail's path.
func (c *call) mountAll(k *container, j *world.Jail, config specs.Spec) error {
	for i, m := range config.Mounts {
		if m.Type == "" || m.Type == "bind" {
			config.Mounts[i].Type = "nullfs"
		}
		if err := k.makePoint(j.Path, config.Mounts[i]); err != nil {
			return err
		}
	}
	mount := func(kind, from, onto string, options []string) error {
		err := c.mountOne(kind, from, onto, options)
		if err != nil {
			return opError("mounting "+onto, err)
		}
		k.Mounted = append(k.Mounted, onto)
		return nil
	}
	if config.Root.Readonly {
		alias := c.path("readonly_root")
		if err := os.Mkdir(alias, 0o700); err != nil {
			return err
		}
		if err := mount("nullfs", j.Path, alias, []string{"ro"}); err != nil {
			return err
		}
		j.Path = alias
	}
	for _, m := range config.Mounts {
		if err := mount(m.Type, m.Source, resolve(j.Path, m.Destination), m.Options); err != nil {
			return err
		}
	}
	return nil
}

// makePoint creates the mount point of m, a file or a directory.
func (k *container) makePoint(root string, m specs.Mount) error {
	onto := resolve(root, m.Destination)
	dir, file := onto, false
	if m.Type == "nullfs" {
		if st, err := os.Stat(m.Source); err == nil && st.Mode().IsRegular() {
			dir, file = filepath.Dir(onto), true
		}
	}
	switch st, err := os.Stat(onto); {
	case err != nil:
	case file && !st.Mode().IsRegular():
		return errors.New("destination for file mount exists and is not a file")
	case !file && !st.IsDir():
		return errors.New("destination for non-file mount exists and is not a directory")
	default:
		return nil
	}
	for p := onto; p != root && !exists(p); p = filepath.Dir(p) {
		k.Made = append(k.Made, p)
	}
	err := os.MkdirAll(dir, 0o755)
	if err == nil && file {
		err = os.WriteFile(onto, nil, 0o644)
	}
	return err
}

// unmountAll undoes mountAll. It continues after an error.
func (c *call) unmountAll(k container) (err error) {
	for _, onto := range slices.Backward(k.Mounted) {
		if uerr := c.unmountOne(onto); uerr != nil && uerr != syscall.EINVAL {
			err = errors.Join(err, opError("unmounting "+onto, uerr))
		}
	}
	if err != nil {
		return err
	}
	slices.Sort(k.Made)
	for _, path := range slices.Backward(k.Made) {
		_ = os.Remove(path) // fails for a directory that has content by now
	}
	return nil
}

// resolve returns the real path of a path inside root, which symbolic links
// cannot leave. The path need not exist.
func resolve(root, path string) string {
	dir, err := os.Open(root)
	if err != nil {
		return filepath.Join(root, path)
	}
	defer dir.Close()
	for at, rest := path, ""; ; at, rest = filepath.Dir(at), filepath.Join(filepath.Base(at), rest) {
		fd, err := unix.Openat2(int(dir.Fd()), at, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT})
		if err == nil {
			defer unix.Close(fd)
			real, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", fd))
			if err != nil {
				return filepath.Join(root, path)
			}
			return filepath.Join(real, rest)
		}
		if at == "/" || at == "." {
			return filepath.Join(root, path)
		}
	}
}
