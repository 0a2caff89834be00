// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/moby/buildkit/frontend/dockerui"
	gateway "github.com/moby/buildkit/frontend/gateway/client"
)

// Podman's names for Dockerfile and .dockerignore, which the sources of FreeBSD images use.
const (
	containerfile   = "Containerfile"
	containerignore = ".containerignore"
)

// fallbacks returns the files that stand in for a missing build file or ignore file, in order of preference.
func fallbacks(name string) []string {
	if dir, base := path.Split(name); base == dockerui.DefaultDockerfileName {
		return []string{dir + "dockerfile", dir + containerfile}
	}
	if buildFile, ok := strings.CutSuffix(name, dockerui.DefaultDockerignoreName); ok {
		return []string{buildFile + containerignore}
	}
	return nil
}

// withFallbacks returns the names of files to transfer, with all that may be read instead.
func withFallbacks(names []string) []string {
	all := slices.Clone(names)
	for _, name := range names {
		all = append(all, fallbacks(name)...)
		if dir, base := path.Split(name); base == dockerui.DefaultDockerfileName {
			all = append(all, dir+containerfile+dockerui.DefaultDockerignoreName, dir+containerfile+containerignore)
		}
	}
	return all
}

// readFallbacks returns a frontend that reads the fallbacks of missing files.
func readFallbacks(build gateway.BuildFunc) gateway.BuildFunc {
	return func(ctx context.Context, c gateway.Client) (*gateway.Result, error) {
		return build(ctx, fallbackClient{c})
	}
}

type fallbackClient struct{ gateway.Client }

// Solve implements gateway.Client. The result of the steps, which have a source, must keep BuildKit's own type.
func (c fallbackClient) Solve(ctx context.Context, req gateway.SolveRequest) (*gateway.Result, error) {
	res, err := c.Client.Solve(ctx, req)
	if err == nil && res.Ref != nil && len(req.Definition.GetSource().GetInfos()) == 0 && req.Frontend == "" {
		res.Ref = &fallbackReader{Reference: res.Ref}
	}
	return res, err
}

type fallbackReader struct {
	gateway.Reference
	buildFile string // the Containerfile, once it was read instead of a Dockerfile
}

// ReadFile implements gateway.Reference.
func (r *fallbackReader) ReadFile(ctx context.Context, req gateway.ReadRequest) ([]byte, error) {
	if r.buildFile != "" && path.Base(req.Filename) == dockerui.DefaultDockerfileName+dockerui.DefaultDockerignoreName {
		req.Filename = r.buildFile + dockerui.DefaultDockerignoreName
	}
	text, err := r.Reference.ReadFile(ctx, req)
	if !errors.Is(err, fs.ErrNotExist) {
		return text, err
	}
	for _, name := range fallbacks(req.Filename) {
		text, err := r.Reference.ReadFile(ctx, gateway.ReadRequest{Filename: name, Range: req.Range})
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if path.Base(name) == containerfile {
			r.buildFile = name
		}
		return text, err
	}
	return nil, err
}
