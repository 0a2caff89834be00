// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/cespare/xxhash/v2"

	"satld/internal/util/fault"
)

// A pass of a move is a sequence of parts. The first is a passHeader, and each of the others has the
// data of a snapshot. A part consists of chunks with their length before them. An empty chunk and a
// checksum end it, so that a connection that breaks is never taken for the end.

const maxChunk = 256 << 10

// passHeader begins a pass. The parts that follow have the snapshots in Steps, in this order.
type passHeader struct {
	Format string
	Number int   // of the pass, from 1
	Base   int   // the pass that it continues; 0 if the other node has nothing yet
	Space  int64 // bytes that the data takes on the disk; only in the first pass
	Record record
	Steps  []string // "" is the data itself, without a snapshot
	Keep   []string // the snapshots that the volume has after the pass
}

// partWriter writes parts.
type partWriter struct {
	w     io.Writer
	chunk []byte // begins with room for the length
	sum   hash.Hash64
	total int64 // bytes written
}

func newPartWriter(w io.Writer) *partWriter {
	return &partWriter{w: w, chunk: make([]byte, 4, 4+maxChunk), sum: xxhash.New()}
}

func (p *partWriter) Write(b []byte) (int, error) {
	written := 0
	for len(b) > 0 {
		n := min(len(b), cap(p.chunk)-len(p.chunk))
		p.chunk = append(p.chunk, b[:n]...)
		b, written = b[n:], written+n
		if len(p.chunk) == cap(p.chunk) {
			if err := p.flush(); err != nil {
				return written, err
			}
		}
	}
	return written, nil
}

func (p *partWriter) flush() error {
	if len(p.chunk) == 4 {
		return nil
	}
	_, _ = p.sum.Write(p.chunk[4:]) // never fails
	binary.BigEndian.PutUint32(p.chunk, uint32(len(p.chunk)-4))
	n, err := p.w.Write(p.chunk)
	p.total += int64(n)
	p.chunk = p.chunk[:4]
	return err
}

// end completes a part.
func (p *partWriter) end() error {
	if err := p.flush(); err != nil {
		return err
	}
	n, err := p.w.Write(binary.BigEndian.AppendUint64(make([]byte, 4), p.sum.Sum64()))
	p.total += int64(n)
	p.sum.Reset()
	return err
}

// partReader reads parts. It returns io.EOF only at the end of a complete one.
type partReader struct {
	r    io.Reader
	left int // bytes of the chunk
	sum  hash.Hash64
	done bool
}

func newPartReader(r io.Reader) *partReader { return &partReader{r: r, sum: xxhash.New()} }

func (p *partReader) Read(b []byte) (int, error) {
	for p.left == 0 {
		if p.done {
			return 0, io.EOF
		}
		if err := p.next(); err != nil {
			return 0, err
		}
	}
	n, err := p.r.Read(b[:min(len(b), p.left)])
	_, _ = p.sum.Write(b[:n]) // never fails
	if p.left -= n; p.left > 0 || err != io.EOF {
		return n, truncated(err)
	}
	return n, nil
}

// next reads the length of a chunk, or the checksum after the last one.
func (p *partReader) next() error {
	var b [8]byte
	if _, err := io.ReadFull(p.r, b[:4]); err != nil {
		return truncated(err)
	}
	n := binary.BigEndian.Uint32(b[:4])
	if n > maxChunk {
		return fault.Invalid("invalid data of a volume: a chunk has %d bytes", n)
	}
	p.left = int(n)
	if n > 0 {
		return nil
	}
	if _, err := io.ReadFull(p.r, b[:]); err != nil {
		return truncated(err)
	}
	if binary.BigEndian.Uint64(b[:]) != p.sum.Sum64() {
		return fault.Invalid("invalid data of a volume: it was damaged on the way")
	}
	p.done = true
	return nil
}

func truncated(err error) error {
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("the data of the volume is incomplete: %w", io.ErrUnexpectedEOF)
	}
	return err
}

// end reads the rest of a part, and prepares for the next one.
func (p *partReader) end() error {
	_, err := io.Copy(io.Discard, p)
	p.sum.Reset()
	p.done = false
	return err
}

// maxHeader limits the length of a passHeader.
const maxHeader = 16 << 20

func (p *partReader) header() (h passHeader, err error) {
	if err := json.NewDecoder(io.LimitReader(p, maxHeader)).Decode(&h); err != nil {
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return h, truncated(io.EOF)
		}
		return h, fault.Invalid("invalid data of a volume: %v", err)
	}
	return h, p.end()
}
