// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// noData is a block of zeros.
var noData [128 << 10]byte

// holeWriter writes a new file from its beginning, with holes in place of longer runs of zeros: archives of
// layers contain sparse files in full.
type holeWriter struct {
	file *os.File
	hole int64 // how many zeros at the end are not written
}

// Write implements io.Writer.
func (w *holeWriter) Write(p []byte) (int, error) {
	if len(p) >= 4096 && len(p) <= len(noData) && bytes.Equal(p, noData[:len(p)]) {
		w.hole += int64(len(p))
		return len(p), nil
	}
	if w.hole > 0 {
		if _, err := w.file.Seek(w.hole, io.SeekCurrent); err != nil {
			return 0, err
		}
		w.hole = 0
	}
	return w.file.Write(p)
}

// finish gives the file its size.
func (w *holeWriter) finish() error {
	if w.hole == 0 {
		return nil
	}
	size, err := w.file.Seek(w.hole, io.SeekCurrent)
	if err != nil {
		return err
	}
	return w.file.Truncate(size)
}

// NextData returns the first part of a file at or after an offset for which something is stored. It is empty
// and at size if there is none.
func NextData(file *os.File, at, size int64) (start, end int64) {
	start, err := file.Seek(at, unix.SEEK_DATA)
	if errors.Is(err, unix.ENXIO) {
		return size, size
	}
	if err == nil {
		end, err = file.Seek(start, unix.SEEK_HOLE)
	}
	if err != nil || end <= start { // the file system does not know
		return at, size
	}
	return start, end
}

// copyContent copies the first size bytes of a file. Holes stay holes.
func copyContent(ctx context.Context, dst, src *os.File, size int64) error {
	if cloneFile(dst, src) == nil {
		return nil
	}
	for at := int64(0); at < size; {
		start, end := NextData(src, at, size)
		if at = start; at >= size {
			break
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		end = min(end, size, at+64<<20) // to notice the end of ctx
		_, srcErr := src.Seek(at, io.SeekStart)
		_, dstErr := dst.Seek(at, io.SeekStart)
		if err := errors.Join(srcErr, dstErr); err != nil {
			return err
		}
		// This uses copy_file_range(2) where there is one.
		if _, err := io.CopyN(dst, src, end-at); err != nil && !errors.Is(err, io.EOF) { // the file became shorter
			return err
		}
		at = end
	}
	return dst.Truncate(size)
}

// SharesBlocks reports whether copies of files in a directory take no space until they are changed.
func SharesBlocks(dir string) bool {
	src, err := os.CreateTemp(dir, ".clone-")
	if err != nil {
		return false
	}
	defer src.Close()
	defer os.Remove(src.Name())
	dst, err := os.CreateTemp(dir, ".clone-")
	if err != nil {
		return false
	}
	defer dst.Close()
	defer os.Remove(dst.Name())
	return cloneFile(dst, src) == nil
}
