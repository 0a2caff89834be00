// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"

	gateway "github.com/moby/buildkit/frontend/gateway/client"
)

// archiveHead is the size in bytes of the longest extended header that archive/tar reads, and of the blocks around it.
const archiveHead = 1<<20 + 1024

// detectArchives returns a frontend that recognizes a context whose first file has an extended header, as in
// the archives of Python and bsdtar. BuildKit reads only 1024 bytes, finds no file in them, and takes the
// archive for a Dockerfile.
func detectArchives(build gateway.BuildFunc) gateway.BuildFunc {
	return func(ctx context.Context, c gateway.Client) (*gateway.Result, error) {
		return build(ctx, headClient{c})
	}
}

type headClient struct{ gateway.Client }

// Solve implements gateway.Client. The result of the steps, which have a source, must keep BuildKit's own type.
func (c headClient) Solve(ctx context.Context, req gateway.SolveRequest) (*gateway.Result, error) {
	res, err := c.Client.Solve(ctx, req)
	if err == nil && res.Ref != nil && len(req.Definition.GetSource().GetInfos()) == 0 && req.Frontend == "" {
		res.Ref = headReader{res.Ref}
	}
	return res, err
}

type headReader struct{ gateway.Reference }

// ReadFile implements gateway.Reference. BuildKit names a downloaded context "context".
func (r headReader) ReadFile(ctx context.Context, req gateway.ReadRequest) ([]byte, error) {
	if req.Filename == "context" && req.Range != nil && req.Range.Offset == 0 {
		req.Range = &gateway.FileRange{Length: max(req.Range.Length, archiveHead)}
	}
	return r.Reference.ReadFile(ctx, req)
}
