// SPDX-License-Identifier: BSD-2-Clause

package imagebuild

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/docker/cli/cli/command/image/build"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/session/upload/uploadprovider"
	"github.com/opencontainers/go-digest"
	"github.com/tonistiigi/fsutil"

	"satld/cmd/satl/internal/buildhelp"
)

// Context has the files of a build.
type Context struct {
	remote string // URL that the daemon reads; "" means dirs
	dirs   map[string]fsutil.FS
	key    string // identifies the directory: the daemon keeps its files and asks only for changes
	upload []session.Attachable
	file   string // the build file
	Close  func()
	help   buildhelp.Build
}

// FindContext returns the context that the arguments of `satl build` name. Without a path it is the directory of
// the build file.
func FindContext(path, file string, stdin io.ReadCloser) (*Context, error) {
	c := &Context{file: file, Close: func() {}}
	if path == "" {
		path = "."
		if file != "" && file != "-" {
			path = filepath.Dir(file)
		}
	}
	kind, err := build.DetectContextType(path)
	if err != nil {
		return nil, err
	}
	switch kind {
	case build.ContextTypeLocal:
		if err := c.useDir(path, stdin); err != nil {
			c.Close()
			return nil, err
		}
		return c, nil
	case build.ContextTypeStdin:
		archive, name, err := build.GetContextFromReader(stdin, file)
		if err != nil {
			return nil, fmt.Errorf("reading context from standard input: %w", err)
		}
		up := uploadprovider.New()
		c.remote, c.file, c.upload = up.Add(archive), name, []session.Attachable{up}
		return c, nil
	}
	c.remote = path
	return c, nil
}

// useDir makes a local directory the context.
func (c *Context) useDir(path string, stdin io.Reader) error {
	if c.file == "-" {
		dir, err := os.MkdirTemp("", "satl-build-")
		if err != nil {
			return err
		}
		c.Close = func() { _ = os.RemoveAll(dir) }
		c.file = filepath.Join(dir, "Dockerfile")
		text, err := io.ReadAll(stdin)
		if err == nil {
			err = os.WriteFile(c.file, text, 0o600)
		}
		if err != nil {
			return fmt.Errorf("reading build file from standard input: %w", err)
		}
	}
	if c.file == "" {
		file, err := findBuildFile(path)
		if err != nil {
			return err
		}
		c.file = file
	}
	if _, err := os.Stat(c.file); err != nil {
		return fmt.Errorf("cannot read build file: %w", err)
	}
	place, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	c.help.Context = place
	if c.help.File, err = filepath.Abs(c.file); err != nil {
		return err
	}
	c.key = digest.FromString(place).Encoded()
	files, err := fsutil.NewFS(path)
	if err != nil {
		return fmt.Errorf("cannot read build context: %w", err)
	}
	beside, err := fsutil.NewFS(filepath.Dir(c.file))
	if err != nil {
		return err
	}
	c.dirs = map[string]fsutil.FS{"context": files, "dockerfile": beside}
	c.file = filepath.Base(c.file)
	return nil
}

const buildFiles = "Satlfile, Dockerfile or Containerfile"

// findBuildFile returns the default build file of a directory.
func findBuildFile(dir string) (string, error) {
	for _, name := range []string{"Satlfile", "Dockerfile", "dockerfile", "Containerfile"} {
		file := filepath.Join(dir, name)
		if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) { // useDir reports other errors
			return file, nil
		}
	}
	return "", fmt.Errorf("cannot read build file: %s has no %s: name one with -f", dir, buildFiles)
}
