// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"

	"github.com/moby/buildkit/frontend/dockerui"
	gateway "github.com/moby/buildkit/frontend/gateway/client"

	"satld/internal/util/textfile"
)

// archiveHead is the size in bytes of the longest extended header that archive/tar reads, and of the blocks around it.
const archiveHead = 1<<20 + 1024

// guardReads returns a frontend that corrects how BuildKit reads the files of a context.
//
// It recognizes a context whose first file has an extended header, as in the archives of Python and bsdtar.
// BuildKit reads only 1024 bytes, finds no file in them, and takes the archive for a Dockerfile.
//
// It also decodes ignore files, and refuses to read named pipes and devices, which could take forever. Such an error
// ends the build, because BuildKit takes a .dockerignore that it cannot read for a missing one.
func guardReads(build gateway.BuildFunc) gateway.BuildFunc {
	return func(ctx context.Context, c gateway.Client) (*gateway.Result, error) {
		guarded := &guardedClient{Client: c}
		res, err := build(ctx, guarded)
		if refused := guarded.refused.Load(); refused != nil {
			return nil, *refused
		}
		return res, err
	}
}

type guardedClient struct {
	gateway.Client
	refused atomic.Pointer[error]
}

// Solve implements gateway.Client. The result of the steps, which have a source, must keep BuildKit's own type.
func (c *guardedClient) Solve(ctx context.Context, req gateway.SolveRequest) (*gateway.Result, error) {
	if refused := c.refused.Load(); refused != nil {
		return nil, *refused
	}
	res, err := c.Client.Solve(ctx, req)
	if err == nil && res.Ref != nil && len(req.Definition.GetSource().GetInfos()) == 0 && req.Frontend == "" {
		res.Ref = guardedReader{res.Ref, c}
	}
	return res, err
}

type guardedReader struct {
	gateway.Reference
	client *guardedClient
}

// ReadFile implements gateway.Reference. BuildKit names a downloaded context "context".
func (r guardedReader) ReadFile(ctx context.Context, req gateway.ReadRequest) ([]byte, error) {
	if stat, err := r.StatFile(ctx, gateway.StatRequest{Path: req.Filename}); err == nil { // ReadFile reports other errors
		if err := checkNotSpecial(req.Filename, fs.FileMode(stat.Mode)); err != nil {
			r.client.refused.Store(&err)
			return nil, err
		}
	}
	if req.Filename == "context" && req.Range != nil && req.Range.Offset == 0 {
		req.Range = &gateway.FileRange{Length: max(req.Range.Length, archiveHead)}
	}
	data, err := r.Reference.ReadFile(ctx, req)
	isCut := req.Range != nil && len(data) >= req.Range.Length // BuildKit refuses it for its size
	if err != nil || isCut || !isIgnoreFile(req.Filename) {
		return data, err
	}
	text, err := textfile.Decode(data)
	if err != nil {
		err = fmt.Errorf("%s: %w", req.Filename, err)
		r.client.refused.Store(&err)
	}
	return text, err
}

func isIgnoreFile(name string) bool {
	return strings.HasSuffix(name, dockerui.DefaultDockerignoreName) || strings.HasSuffix(name, containerignore)
}

// checkNotSpecial returns an error for a file that is neither regular nor a directory.
func checkNotSpecial(name string, mode fs.FileMode) error {
	if mode.IsRegular() || mode.IsDir() {
		return nil
	}
	return fmt.Errorf("cannot read %s: it is a named pipe, socket or device, not a regular file", name)
}
