// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// ClampTimes adds a copy of a layer in which no file is newer than latest, and returns its diff ID.
// The copy is kept until release is called. A layer without newer files may be its own copy.
func (s *Store) ClampTimes(ctx context.Context, diffID string, latest time.Time) (clamped string, release func(), err error) {
	original := func(w io.Writer) error { return writeLayer(s.layers.path(diffID), w) }
	err = piped(func(w io.Writer) error {
		return piped(original, func(r io.Reader) error { return clampTimes(w, r, latest) })
	}, func(archive io.Reader) (err error) {
		clamped, err = s.layers.unpack(ctx, archive)
		return err
	})
	if err != nil {
		return "", nil, fmt.Errorf("changing times of layer %s: %w", diffID, err)
	}
	return clamped, func() { s.release([]string{clamped}) }, nil
}

// clampTimes copies an archive.
func clampTimes(w io.Writer, archive io.Reader, latest time.Time) error {
	out := tar.NewWriter(w)
	for r := tar.NewReader(archive); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			_, err := io.Copy(io.Discard, archive) // what pads it
			return errors.Join(err, out.Close())
		}
		if err != nil {
			return err
		}
		if h.ModTime.After(latest) {
			h.ModTime = latest
		}
		if err := out.WriteHeader(h); err != nil {
			return err
		}
		if _, err := io.Copy(out, r); err != nil {
			return err
		}
	}
}
