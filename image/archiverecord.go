// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"hash"
	"hash/crc64"
	"io"
	"path"
	"strings"

	"github.com/vbatts/tar-split/tar/storage"

	"satld/internal/host/fstree"
)

// archiveRecord records an archive without the content of its files while it is written, in the
// format of tar-split.
type archiveRecord struct {
	archive io.Writer // gets everything

	zip     *gzip.Writer
	entries storage.Packer
	other   []byte // what was written since the last file
	body    *storage.Entry
	left    int64 // bytes of the body that are not written yet
	sum     hash.Hash64
}

func newArchiveRecord(w io.Writer) *archiveRecord {
	zip, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // fails only for an unknown level
	return &archiveRecord{zip: zip, entries: storage.NewJSONPacker(zip), sum: crc64.New(storage.CRCTable)}
}

// maxSegment is the size from which recorded bytes are not kept in memory any longer.
const maxSegment = 1 << 20

// copy passes on and records a whole archive.
func (r *archiveRecord) copy(archive io.Reader) error {
	archive = io.TeeReader(archive, r)
	buf := make([]byte, 128<<10)
	discard := struct{ io.Writer }{io.Discard} // without ReadFrom, which has a small buffer
	for tr := tar.NewReader(archive); ; {
		hdr, err := tr.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if !unpackedAsIs(hdr) {
			hdr.Size = 0 // Next reads its data, which is recorded like a header
		}
		if err := r.file(hdr); err != nil {
			return err
		}
		if _, err := io.CopyBuffer(discard, io.LimitReader(tr, hdr.Size), buf); err != nil {
			return err
		}
	}
	if _, err := io.CopyBuffer(discard, archive, buf); err != nil { // what pads it
		return err
	}
	return r.close()
}

// unpackedAsIs reports whether an entry becomes a file with the same bytes as in the archive. A
// sparse entry does not: it lacks the holes.
func unpackedAsIs(hdr *tar.Header) bool {
	for key := range hdr.PAXRecords {
		if strings.HasPrefix(key, "GNU.sparse.") {
			return false
		}
	}
	return (hdr.Typeflag == tar.TypeReg || hdr.Typeflag == tar.TypeCont) && !strings.HasPrefix(path.Base(hdr.Name), fstree.WhiteoutPrefix)
}

// file must be called between the header of each file and its content.
func (r *archiveRecord) file(hdr *tar.Header) error {
	if err := r.flush(); err != nil {
		return err
	}
	r.body, r.left = &storage.Entry{Type: storage.FileType, Size: hdr.Size}, hdr.Size
	r.body.SetName(hdr.Name)
	r.sum.Reset()
	return r.finishBody()
}

// Write implements io.Writer.
func (r *archiveRecord) Write(b []byte) (int, error) {
	body := b[:min(int64(len(b)), r.left)]
	if len(body) > 0 {
		r.sum.Write(body)
		r.left -= int64(len(body))
		if err := r.finishBody(); err != nil {
			return 0, err
		}
	}
	r.other = append(r.other, b[len(body):]...)
	if len(r.other) >= maxSegment {
		if err := r.flush(); err != nil {
			return 0, err
		}
	}
	return r.archive.Write(b)
}

// finishBody records a file once all of its content is written.
func (r *archiveRecord) finishBody() error {
	if r.left > 0 {
		return nil
	}
	if r.body.Size > 0 {
		r.body.Payload = r.sum.Sum(nil)
	}
	_, err := r.entries.AddEntry(*r.body)
	return err
}

// flush records what is not the content of a file.
func (r *archiveRecord) flush() error {
	_, err := r.entries.AddEntry(storage.Entry{Type: storage.SegmentType, Payload: r.other})
	r.other = r.other[:0]
	return err
}

// close records the end of the archive.
func (r *archiveRecord) close() error {
	if err := r.flush(); err != nil {
		return err
	}
	return r.zip.Close()
}
