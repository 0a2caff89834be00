// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// writeImage copies the programs that are installed on the host.
func (freeBSD) writeImage(kind, tag, path string) error {
	if kind != "postgres" {
		return fmt.Errorf("%w: the image %s is made of Debian's", errNoPackages, tag)
	}
	if _, err := os.Stat("/usr/local/bin/postgres"); err != nil {
		return fmt.Errorf("%w (pkg install postgresql17-server): %w", errNoPackages, err)
	}
	img, err := imageOf(addPostgres, v1.Config{
		Entrypoint: []string{"postgres-entrypoint"},
		Cmd:        []string{"postgres"},
		Env:        []string{"PATH=/bin:/usr/bin:/usr/sbin:/usr/local/bin", "PGDATA=/var/lib/postgresql/data/db"},
		StopSignal: "SIGINT",
	})
	if err != nil {
		return err
	}
	return tarball.WriteToFile(path, Tag(tag), img)
}

func addPostgres(root *imageRoot) error {
	errs := addApp(root)
	for _, name := range []string{
		"usr/bin/mktemp", "usr/sbin/chroot", "usr/local/bin/initdb", "usr/local/bin/pg_isready", "usr/local/bin/postgres", "usr/local/bin/psql",
		"usr/local/lib/postgresql/dict_snowball.so", "usr/local/lib/postgresql/plpgsql.so",
	} {
		errs = errors.Join(errs, addLinked(root, name, "/"+name))
	}
	root.copy("bin/postgres-entrypoint", "../../../examples/images/postgres-entrypoint")
	// The entrypoint runs `su -m -- USER COMMAND`, and the real su(1) needs PAM.
	root.file("bin/su", 0o755, []byte("#!/bin/sh\nuser=$3; shift 3; exec chroot -u $user / \"$@\"\n"))
	return errors.Join(errs, filepath.WalkDir("/usr/local/share/postgresql", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			root.copy(path[1:], path)
		}
		return err
	}))
}
