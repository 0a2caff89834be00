// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"bufio"
	"compress/bzip2"
	"context"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/moby/go-archive/compression"

	"satld/internal/host/priority"
)

// Decompress returns the archive without its compression, if any, until ctx is done. gzip, bzip2
// and zstd are handled in this process, xz by the program of that name. The library
// would run unpigz for gzip if it is installed, whose errors callers could not classify.
func Decompress(ctx context.Context, archive io.Reader) (io.ReadCloser, error) {
	buffered := bufio.NewReaderSize(&bulkReader{ctx: ctx, r: archive}, 64<<10)
	head, err := buffered.Peek(10)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	switch compression.Detect(head) {
	case compression.None:
		return io.NopCloser(buffered), nil
	case compression.Gzip:
		return gzip.NewReader(buffered)
	case compression.Bzip2:
		return io.NopCloser(bzip2.NewReader(buffered)), nil
	case compression.Zstd:
		z, err := zstd.NewReader(buffered, zstd.WithDecoderMaxMemory(256<<20))
		if err != nil {
			return nil, err
		}
		return z.IOReadCloser(), nil
	}
	return compression.DecompressStream(buffered)
}

// bulkReader leaves CPU time to the tasks, and fails with the context's error once the context is done.
type bulkReader struct {
	pace priority.Bulk
	ctx  context.Context
	r    io.Reader
}

func (c *bulkReader) Read(p []byte) (int, error) {
	c.pace.Pause()
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}
