// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/vbatts/tar-split/tar/asm"
	"github.com/vbatts/tar-split/tar/storage"
	"golang.org/x/sys/unix"

	"satld/internal/host/atomicfile"
	"satld/internal/host/fstree"
	"satld/internal/util/fault"
)

// layer is an unpacked layer, stored once for all images. On disk it is a
// directory layers/<hex of the diff ID> with
//
//	diff/              the files
//	tar-split.json.gz  the archive without the content of the files, so that
//	                   Save can restore it byte for byte
//	layer.json         this struct
type layer struct {
	DiffID string        `json:"diffID"` // "sha256:<hex>" of the uncompressed archive
	Size   int64         `json:"size"`   // bytes of its regular files
	Format fstree.Format `json:"format"`
	// Blobs are compressed forms in which registries have the layer, so that a push need not upload it.
	Blobs []v1.Descriptor `json:"blobs,omitempty"`
}

const (
	layerDiff  = "diff"
	layerSplit = "tar-split.json.gz"
	layerMeta  = "layer.json"
)

// unpackLayer unpacks archive, which may be compressed, into a new directory
// below tmp. want is the expected diff ID, or "" if it is unknown; other
// content is ErrInvalidArgument. Nothing is left after an error.
func unpackLayer(ctx context.Context, tmp, want string, format fstree.Format, archive io.Reader) (string, layer, error) {
	dir, err := os.MkdirTemp(tmp, "layer-")
	if err != nil {
		return "", layer{}, fmt.Errorf("unpacking layer: %w", err)
	}
	l, err := unpackInto(ctx, dir, want, format, archive)
	if err != nil {
		return "", layer{}, errors.Join(err, fstree.Remove(dir))
	}
	return dir, l, nil
}

// unpackInto writes the files of a layer and its records to dir.
func unpackInto(ctx context.Context, dir, want string, format fstree.Format, archive io.Reader) (layer, error) {
	diff := filepath.Join(dir, layerDiff)
	if err := errors.Join(os.Mkdir(diff, 0o755), os.Chmod(diff, 0o755)); err != nil {
		return layer{}, fmt.Errorf("unpacking layer: %w", err)
	}
	split, err := os.Create(filepath.Join(dir, layerSplit))
	if err != nil {
		return layer{}, fmt.Errorf("unpacking layer: %w", err)
	}
	defer split.Close()
	sum, size, err := splitLayer(ctx, split, archive, func(r io.Reader) (int64, error) { return fstree.Unpack(diff, r, format) })
	if err != nil {
		return layer{}, err
	}
	l := layer{DiffID: "sha256:" + hex.EncodeToString(sum), Size: size, Format: format}
	if want != "" && want != l.DiffID {
		return layer{}, fault.Invalid("invalid layer: its digest is %s, the image names %s", l.DiffID, want)
	}
	if err := l.write(dir); err != nil {
		return layer{}, fmt.Errorf("unpacking layer: %w", err)
	}
	return l, nil
}

// write writes the layer's record. layerStore.sync makes it durable, and a damaged
// record can be rebuilt.
func (l layer) write(dir string) error {
	data, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, layerMeta), data, fileMode)
}

// splitLayer passes the uncompressed archive to unpack, writes the archive's headers to split,
// and returns the digest of the uncompressed archive.
func splitLayer(ctx context.Context, split io.Writer, archive io.Reader, unpack func(io.Reader) (int64, error)) (sum []byte, size int64, err error) {
	plain, err := fstree.Decompress(ctx, archive)
	if err != nil {
		return nil, 0, archiveFault(err)
	}
	defer plain.Close()
	source := &hashReader{r: plain, sum: sha256.New()}
	record := newArchiveRecord(split)
	stream, w := io.Pipe()
	record.archive = w
	go func() { w.CloseWithError(record.copy(source)) }() // ends once stream was read to its end or to an error
	size, err = unpack(stream)
	if err != nil {
		source.stop(err)
	}
	_, restErr := io.Copy(io.Discard, stream)
	err = cmp.Or(err, restErr)
	if ctx.Err() != nil {
		return nil, 0, ctx.Err()
	}
	if err != nil {
		return nil, 0, archiveFault(err)
	}
	return source.sum.Sum(nil), size, nil
}

// writeLayer writes the layer's archive exactly as it was unpacked.
func writeLayer(dir string, w io.Writer) error {
	split, err := os.Open(filepath.Join(dir, layerSplit))
	if err != nil {
		return err
	}
	defer split.Close()
	unzip, err := gzip.NewReader(split)
	if err != nil {
		return fmt.Errorf("reading %s: %w", split.Name(), err)
	}
	root, err := os.OpenRoot(filepath.Join(dir, layerDiff))
	if err != nil {
		return err
	}
	defer root.Close()
	return asm.WriteOutputTarStream(rootGetter{root}, storage.NewJSONUnpacker(unzip), w)
}

// writeCheckedLayer is like writeLayer, but returns an error at the end if the archive does not have
// the digest diffID.
func writeCheckedLayer(dir, diffID string, w io.Writer) error {
	sum := sha256.New()
	if err := writeLayer(dir, io.MultiWriter(w, sum)); err != nil {
		return err
	}
	if got := "sha256:" + hex.EncodeToString(sum.Sum(nil)); got != diffID {
		return fmt.Errorf("its files were changed, or an earlier satld unpacked its sparse files: the digest is %s now; "+
			"remove the images with this layer, and pull or load them again", got)
	}
	return nil
}

// rootGetter opens a layer's files for asm.
type rootGetter struct{ root *os.Root }

func (g rootGetter) Get(name string) (io.ReadCloser, error) {
	clean, err := fstree.EntryName(name)
	if err != nil {
		return nil, err
	}
	f, err := g.root.OpenFile(clean, os.O_RDONLY|unix.O_NONBLOCK, 0) // do not block on a FIFO
	if err != nil {
		return nil, err
	}
	if st, err := f.Stat(); err != nil || !st.Mode().IsRegular() {
		f.Close()
		return nil, errors.Join(err, fmt.Errorf("%s is not a regular file", clean))
	}
	return f, nil
}

// hashReader hashes what is read through it. After stop, which another
// goroutine may call, every read fails.
type hashReader struct {
	r   io.Reader
	sum hash.Hash
	end atomic.Pointer[error]
}

func (h *hashReader) stop(err error) { h.end.Store(&err) }

func (h *hashReader) Read(p []byte) (int, error) {
	if err := h.end.Load(); err != nil {
		return 0, *err
	}
	n, err := h.r.Read(p)
	h.sum.Write(p[:n])
	return n, err
}
