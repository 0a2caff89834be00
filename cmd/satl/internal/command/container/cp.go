// SPDX-License-Identifier: BSD-2-Clause

// Package container adapts docker's commands for containers: `cp` and the flag --device.
package container

import (
	"context"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/go-units"
	"github.com/moby/go-archive"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/untar"
)

// ConfineCopy makes cp extract with package untar. docker's command uses a release of go-archive that follows
// the links in an archive (CVE-2026-17106), and does not compile with a later one.
func ConfineCopy(root *cobra.Command, docker command.Cli) {
	for _, name := range []string{"cp", "container cp"} {
		c := cmdtree.Find(root, name)
		inner := c.RunE
		c.RunE = func(cmd *cobra.Command, args []string) error {
			container, from := SplitContainer(args[0])
			other, to := SplitContainer(args[1])
			if container == "" || other != "" || args[1] == "" || to == "-" { // nothing is extracted here
				return inner(cmd, args)
			}
			abs, err := filepath.Abs(to)
			if err != nil {
				return err
			}
			to = archive.PreserveTrailingDotOrSeparator(abs, to)
			size, err := copyOut(cmd.Context(), docker, container, from, to, cmdtree.IsSet(cmd, "follow-link"))
			if err == nil && !cmdtree.IsSet(cmd, "quiet") && (cmd.Flag("quiet").Changed || docker.Out().IsTerminal()) {
				output.PrintLine(docker.Err(), "Successfully copied %s to %s", units.HumanSizeWithPrecision(float64(size), 3), to)
			}
			return err
		}
	}
}

// SplitContainer splits CONTAINER:PATH as docker does. A local path may have a colon if it is absolute or begins with a dot.
func SplitContainer(arg string) (container, file string) {
	container, file, found := strings.Cut(arg, ":")
	if !found || strings.HasPrefix(arg, ".") || filepath.IsAbs(arg) || strings.HasPrefix(arg, string(filepath.Separator)) {
		return "", arg
	}
	return container, file
}

// copyOut copies a file or directory out of a container by the rules of `docker cp`, and returns its size in bytes.
func copyOut(ctx context.Context, docker command.Cli, container, from, to string, followLink bool) (size int64, err error) {
	if err := command.ValidateOutputPath(to); err != nil {
		return 0, err
	}
	dest, err := archive.CopyInfoDestinationPath(to)
	if err != nil {
		return 0, err
	}
	name := topName(from)
	if followLink {
		// The copy reports a missing file.
		if stat, err := docker.Client().ContainerStatPath(ctx, container, from); err == nil && stat.Mode&fs.ModeSymlink != 0 {
			if path.IsAbs(stat.LinkTarget) {
				from = stat.LinkTarget
			} else {
				from = path.Join(path.Dir(path.Clean(from)), stat.LinkTarget)
			}
		}
	}
	content, stat, err := docker.Client().CopyFromContainer(ctx, container, from)
	if err != nil {
		return 0, err
	}
	defer content.Close()
	dir := filepath.Clean(dest.Path)
	switch {
	case dest.IsDir:
	case dest.Exists && stat.Mode.IsDir():
		return 0, archive.ErrCannotCopyDir
	case !stat.Mode.IsDir() && strings.HasSuffix(dest.Path, string(filepath.Separator)):
		return 0, archive.ErrDirNotExists
	default:
		dir, name = filepath.Dir(dir), filepath.Base(dir)
	}
	if size, err = untar.Extract(content, dir, name, topName(from) != "."); err != nil {
		return 0, fmt.Errorf("copy to %s: %w", to, err)
	}
	return size, nil
}

// topName returns the name with which all names begin in the archive of a container's path. It is "." if
// the path stands for the content of a directory.
func topName(file string) string {
	if name := path.Base(path.Clean("/" + file)); name != "/" && path.Base(file) != "." {
		return name
	}
	return "."
}
