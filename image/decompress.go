// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"archive/tar"
	"bufio"
	"compress/bzip2"
	"compress/flate"
	stdgzip "compress/gzip"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/moby/go-archive/compression"
	"github.com/vbatts/tar-split/tar/storage"
)

// decompress returns the archive without its compression, if any. gzip, bzip2
// and zstd are handled in this process, xz by the program of that name. The library
// would run unpigz for gzip if it is installed, whose errors archiveFault does not
// know.
func decompress(archive io.Reader) (io.ReadCloser, error) {
	buffered := bufio.NewReaderSize(archive, 64<<10)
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

// archiveFault marks faults of the archive itself as ErrInvalidArgument. An early
// end is not one of them, because it may mean that a connection broke.
func archiveFault(err error) error {
	var corrupt flate.CorruptInputError
	var bz bzip2.StructuralError
	for _, fault := range []error{
		storage.ErrDuplicatePath, tar.ErrHeader, stdgzip.ErrHeader, stdgzip.ErrChecksum,
		zstd.ErrMagicMismatch, zstd.ErrCRCMismatch, zstd.ErrReservedBlockType, zstd.ErrWindowSizeExceeded,
		zstd.ErrDecoderSizeExceeded, zstd.ErrCompressedSizeTooBig, zstd.ErrBlockTooSmall, zstd.ErrUnexpectedBlockSize,
	} {
		if errors.Is(err, fault) {
			return asInvalid(fmt.Errorf("reading archive: %w", err))
		}
	}
	if errors.As(err, &corrupt) || errors.As(err, &bz) {
		return asInvalid(fmt.Errorf("reading archive: %w", err))
	}
	return err
}
