// SPDX-License-Identifier: BSD-2-Clause

package program

import (
	"errors"
	"io/fs"
	"path"
	"strings"
	"syscall"
)

// maxLinks is how many symbolic links a path may lead through, as in Linux.
const maxLinks = 40

// FollowLinks resolves the links in a path of a container. lstat returns the target of a link whose parents are no
// links, or errors.ErrUnsupported for a file that it cannot know. Such names stay, and so do missing ones: the runtime
// creates those that lead to a mount.
func FollowLinks(name string, lstat func(name string) (mode fs.FileMode, link string, err error)) (string, error) {
	at, todo := "/", strings.Split(name, "/")
	for links := 0; len(todo) > 0; {
		next := path.Join(at, todo[0])
		todo = todo[1:]
		_, link, err := lstat(next)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errors.ErrUnsupported) {
			return "", err
		}
		if link == "" {
			at = next
			continue
		}
		if links++; links > maxLinks {
			return "", syscall.ELOOP
		}
		if path.IsAbs(link) {
			at = "/"
		}
		todo = append(strings.Split(link, "/"), todo...)
	}
	return at, nil
}
