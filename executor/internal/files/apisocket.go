// SPDX-License-Identifier: BSD-2-Clause

package files

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path"
	"path/filepath"
	"sync"
	"syscall"

	"satld/jail"
)

const (
	// jailSocketDir is where a jail sees the directory with the API socket.
	jailSocketDir = "/.satl"
	// sharedSocketName is the socket's name in that directory.
	sharedSocketName = "api.sock"
)

// APISocket gives containers that mount the API socket the one of the running daemon. Each daemon
// creates a new socket, and a mount of the earlier one leads nowhere.
//
// On Linux, the daemon replaces these mounts when it starts. FreeBSD cannot mount a socket: a jail
// mounts a directory that holds only a hard link to it, and gets a symbolic link at the requested
// path. In both cases the container sees the socket's own inode, with its owner and mode.
type APISocket struct {
	Path  string
	Jails bool

	mu sync.Mutex // held while the hard link changes
}

// sharedSocketDir returns the directory for jails. A hard link must be on the socket's file system.
func sharedSocketDir(socket string) string { return socket + ".d" }

// isSource reports whether m mounts the socket, under whatever name.
func (a *APISocket) isSource(m jail.Mount) bool {
	return m.Type == "bind" && sameFile(m.Source, a.Path)
}

func sameFile(a, b string) bool {
	one, err1 := os.Stat(a)
	other, err2 := os.Stat(b)
	return err1 == nil && err2 == nil && os.SameFile(one, other)
}

// Share returns the spec of a jail with links in place of its mounts of the socket.
func (a *APISocket) Share(s jail.Spec) (jail.Spec, error) {
	if !a.Jails {
		return s, nil
	}
	var others []jail.Mount
	for _, m := range s.Mounts {
		if a.isSource(m) {
			s.Symlinks = append(s.Symlinks, jail.Symlink{Path: m.Target, To: path.Join(jailSocketDir, sharedSocketName)})
		} else {
			others = append(others, m)
		}
	}
	if len(s.Symlinks) == 0 {
		return s, nil
	}
	// The mount is read-only, so that one jail cannot replace the socket of the others.
	s.Mounts = append(others, jail.Mount{Type: "bind", Source: sharedSocketDir(a.Path), Target: jailSocketDir, ReadOnly: true})
	if err := a.link(); err != nil {
		return s, fmt.Errorf("share socket %s with a jail: %w", a.Path, err)
	}
	return s, nil
}

// link creates the directory for jails if it is missing, and links the socket into it.
func (a *APISocket) link() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	dir := sharedSocketDir(a.Path)
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := checkOwnDir(dir); err != nil {
		return err
	}
	if err := os.Chmod(dir, 0o755); err != nil { // whatever the umask is
		return err
	}
	name := filepath.Join(dir, sharedSocketName)
	if sameFile(name, a.Path) {
		return nil
	}
	if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Link(a.Path, name)
}

// checkOwnDir returns an error unless dir is a directory of the daemon's user. Beside a socket in
// /tmp, any user could have created it.
func checkOwnDir(dir string) error {
	st, err := os.Lstat(dir)
	if err != nil {
		return err
	}
	if !st.IsDir() || int(st.Sys().(*syscall.Stat_t).Uid) != os.Geteuid() {
		return fmt.Errorf("%s is not a directory of satld's user: remove it", dir)
	}
	return nil
}

// Renew gives a container of an earlier daemon the socket of this one, if m mounts it. pid is the
// container's process, and root its root on the host.
func (a *APISocket) Renew(pid int, root string, m jail.Mount) error {
	switch {
	case !a.isSource(m):
		return nil
	case a.Jails:
		return a.link()
	}
	return remountSocket(pid, root, m)
}

// PurgeAPISocket removes what a stopped daemon has created beside its socket for jails.
func PurgeAPISocket(socket string) error {
	dir := sharedSocketDir(socket)
	if checkOwnDir(dir) != nil {
		return nil // missing, or not ours
	}
	name := filepath.Join(dir, sharedSocketName)
	if c, err := net.Dial("unix", socket); err == nil {
		return c.Close() // a daemon with another state directory uses it
	}
	if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Remove(dir)
}
