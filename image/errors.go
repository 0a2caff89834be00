// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"archive/tar"
	"compress/bzip2"
	"compress/flate"
	"compress/gzip"
	"errors"
	"fmt"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/klauspost/compress/zstd"
	"github.com/vbatts/tar-split/tar/storage"

	"satld/internal/util/fault"
)

// The messages of these errors are complete, like Docker's: they do not name the
// class.

func errUnauthenticated(format string, args ...any) error {
	return errdefs.ErrUnauthenticated.WithMessage(fmt.Sprintf(format, args...))
}

// archiveFault marks faults of the archive itself as ErrInvalidArgument. An early
// end is not one of them, because it may mean that a connection broke.
func archiveFault(err error) error {
	known := []error{
		storage.ErrDuplicatePath, tar.ErrHeader, gzip.ErrHeader, gzip.ErrChecksum,
		zstd.ErrMagicMismatch, zstd.ErrCRCMismatch, zstd.ErrReservedBlockType, zstd.ErrWindowSizeExceeded,
		zstd.ErrDecoderSizeExceeded, zstd.ErrCompressedSizeTooBig, zstd.ErrBlockTooSmall, zstd.ErrUnexpectedBlockSize,
	}
	if slices.ContainsFunc(known, func(k error) bool { return errors.Is(err, k) }) ||
		errors.As(err, new(flate.CorruptInputError)) || errors.As(err, new(bzip2.StructuralError)) {
		return fault.AsInvalid(fmt.Errorf("reading archive: %w", err))
	}
	return err
}
