// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/moby/sys/user"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/fault"
)

// maxUserFile bounds how much is read of an image's /etc/passwd and /etc/group.
const maxUserFile = 4 << 20

// identity is the user and groups of a process in a container.
type identity struct {
	uid, gid uint32
	groups   []uint32 // supplementary, including gid
	home     string
}

func (i identity) user() specs.User {
	return specs.User{UID: i.uid, GID: i.gid, AdditionalGids: i.groups}
}

// lookupUser resolves a user and additional groups, written as in an image's config, with the
// container's /etc/passwd and /etc/group. Numeric IDs need no entry there.
//
// As in Docker, the primary group is also the first supplementary one. Otherwise a process
// could drop it by running a set-gid program, and then open files that deny access to that
// group (CVE-2022-36109).
func lookupUser(rootfs, spec string, groups []string) (identity, error) {
	passwd, err := openUserFile(rootfs, "etc/passwd")
	if err != nil {
		return identity{}, err
	}
	defer passwd.Close()
	group, err := openUserFile(rootfs, "etc/group")
	if err != nil {
		return identity{}, err
	}
	defer group.Close()
	u, err := user.GetExecUser(spec, &user.ExecUser{Home: "/"}, passwd, group)
	if err != nil {
		return identity{}, fault.Invalid("%v", err) // as in Docker, for example: unable to find user web
	}
	who := identity{uid: uint32(u.Uid), gid: uint32(u.Gid), groups: []uint32{uint32(u.Gid)}, home: u.Home}
	gids := u.Sgids
	if len(groups) > 0 {
		again, err := openUserFile(rootfs, "etc/group")
		if err != nil {
			return identity{}, err
		}
		defer again.Close()
		more, err := user.GetAdditionalGroups(groups, again)
		if err != nil {
			return identity{}, fault.Invalid("groups %s: %v", strings.Join(groups, ","), err)
		}
		gids = append(gids, more...)
	}
	for _, g := range gids {
		who.groups = append(who.groups, uint32(g))
	}
	return who, nil
}

// openUserFile opens a file in a container's root. It never follows links out of the root. It
// returns an empty reader for a missing file.
func openUserFile(rootfs, name string) (io.ReadCloser, error) {
	f, err := openInRoot(rootfs, name)
	if errors.Is(err, fs.ErrNotExist) {
		return io.NopCloser(strings.NewReader("")), nil
	}
	if err != nil {
		return nil, fmt.Errorf("open %s in the container's root: %w", name, err)
	}
	if st, err := f.Stat(); err != nil || !st.Mode().IsRegular() {
		f.Close()
		return nil, fault.Invalid("/%s in the container's root is not a regular file", name)
	}
	return struct {
		io.Reader
		io.Closer
	}{io.LimitReader(f, maxUserFile), f}, nil
}
