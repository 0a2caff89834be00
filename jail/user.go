// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/moby/sys/user"

	"satld/internal/fault"
	"satld/jail/internal/oci"
)

// maxUserFile bounds how much is read of an image's /etc/passwd and /etc/group.
const maxUserFile = 4 << 20

// lookupUser resolves a user and additional groups, written as in an image's config, with the
// container's /etc/passwd and /etc/group. Numeric IDs need no entry there.
//
// As in Docker, the primary group is also the first supplementary one. Otherwise a process
// could drop it by running a set-gid program, and then open files that deny access to that
// group (CVE-2022-36109).
func lookupUser(rootfs, spec string, groups []string) (oci.Identity, error) {
	passwd, err := openUserFile(rootfs, "etc/passwd")
	if err != nil {
		return oci.Identity{}, err
	}
	defer passwd.Close()
	group, err := openUserFile(rootfs, "etc/group")
	if err != nil {
		return oci.Identity{}, err
	}
	defer group.Close()
	u, err := user.GetExecUser(spec, &user.ExecUser{Home: "/"}, passwd, group)
	if err != nil {
		return oci.Identity{}, fault.Invalid("%v", err) // as in Docker, for example: unable to find user web
	}
	who := oci.Identity{UID: uint32(u.Uid), GID: uint32(u.Gid), Groups: []uint32{uint32(u.Gid)}, Home: u.Home}
	gids := u.Sgids
	if len(groups) > 0 {
		again, err := openUserFile(rootfs, "etc/group")
		if err != nil {
			return oci.Identity{}, err
		}
		defer again.Close()
		more, err := user.GetAdditionalGroups(groups, again)
		if err != nil {
			return oci.Identity{}, fault.Invalid("groups %s: %v", strings.Join(groups, ","), err)
		}
		gids = append(gids, more...)
	}
	for _, g := range gids {
		who.Groups = append(who.Groups, uint32(g))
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
