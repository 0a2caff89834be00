// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"archive/tar"
	"compress/bzip2"
	"compress/flate"
	"compress/gzip"
	"errors"
	"fmt"

	"github.com/containerd/errdefs"
	"github.com/klauspost/compress/zstd"
	"github.com/vbatts/tar-split/tar/storage"
)

// The messages of these errors are complete, like Docker's: they do not name the
// class.

func errInvalid(format string, args ...any) error {
	return errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf(format, args...))
}

func errNotFound(format string, args ...any) error {
	return errdefs.ErrNotFound.WithMessage(fmt.Sprintf(format, args...))
}

func errConflict(format string, args ...any) error {
	return errdefs.ErrConflict.WithMessage(fmt.Sprintf(format, args...))
}

func errNotSupported(format string, args ...any) error {
	return errdefs.ErrNotImplemented.WithMessage(fmt.Sprintf(format, args...))
}

func errUnauthenticated(format string, args ...any) error {
	return errdefs.ErrUnauthenticated.WithMessage(fmt.Sprintf(format, args...))
}

// classed adds a class of errdefs to err and keeps its text and chain.
type classed struct{ class, err error }

func (c classed) Error() string   { return c.err.Error() }
func (c classed) Unwrap() []error { return []error{c.err, c.class} }

// asInvalid marks err as the caller's mistake.
func asInvalid(err error) error { return classed{errdefs.ErrInvalidArgument, err} }

// asUnavailable marks err as the failure of a registry.
func asUnavailable(err error) error { return classed{errdefs.ErrUnavailable, err} }

// archiveFault marks faults of the archive itself as ErrInvalidArgument. An early
// end is not one of them, because it may mean that a connection broke.
func archiveFault(err error) error {
	var corrupt flate.CorruptInputError
	var bz bzip2.StructuralError
	for _, fault := range []error{
		storage.ErrDuplicatePath, tar.ErrHeader, gzip.ErrHeader, gzip.ErrChecksum,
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
