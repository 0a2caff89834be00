// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"bytes"
	"os"
	"strings"

	"github.com/moby/sys/user"

	"satld/internal/host/fstree"
	"satld/internal/util/fault"
	"satld/jail/internal/oci"
)

// lookupUser resolves a user and additional groups, written as in an image's config, with the
// container's /etc/passwd and /etc/group. Numeric IDs need no entry there.
//
// As in Docker, the primary group is also the first supplementary one. Otherwise a process
// could drop it by running a set-gid program, and then open files that deny access to that
// group (CVE-2022-36109).
func lookupUser(rootfs, spec string, groups []string) (oci.Identity, error) {
	root, err := os.Open(rootfs)
	if err != nil {
		return oci.Identity{}, err
	}
	files, err := fstree.OpenFiles(root, false, nil)
	if err != nil {
		return oci.Identity{}, err
	}
	defer files.Close()
	passwd, group, err := files.UserTables()
	if err != nil {
		return oci.Identity{}, err
	}
	u, err := user.GetExecUser(spec, &user.ExecUser{Home: "/"}, bytes.NewReader(passwd), bytes.NewReader(group))
	if err != nil {
		return oci.Identity{}, fault.Invalid("%v", err) // as in Docker, for example: unable to find user web
	}
	who := oci.Identity{UID: uint32(u.Uid), GID: uint32(u.Gid), Groups: []uint32{uint32(u.Gid)}, Home: u.Home}
	gids := u.Sgids
	if len(groups) > 0 {
		more, err := user.GetAdditionalGroups(groups, bytes.NewReader(group))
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
