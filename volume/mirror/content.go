// SPDX-License-Identifier: BSD-2-Clause

package mirror

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"os"

	"github.com/cespare/xxhash/v2"

	"satld/internal/host/fstree"
)

// entry writes a message about a file.
func (p *pass) entry(e entry) error {
	data, err := json.Marshal(e)
	if err != nil {
		return err
	}
	return p.message(msgEntry, data, nil)
}

// message writes a message of two parts, of which the second may be large.
func (p *pass) message(kind message, data, more []byte) error {
	head := binary.AppendUvarint([]byte{byte(kind)}, uint64(len(data)+len(more)))
	if _, err := p.w.Write(append(head, data...)); err != nil {
		return err
	}
	if len(more) == 0 {
		return nil
	}
	_, err := p.w.Write(more)
	return err
}

// dataMessage and holeMessage write a part of a file's content.
func (p *pass) dataMessage(at int64, data []byte) error {
	return p.message(msgData, binary.LittleEndian.AppendUint64(nil, uint64(at)), data)
}

func (p *pass) holeMessage(at, n int64) error {
	return p.message(msgHole, binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, uint64(at)), uint64(n)), nil)
}

var zeros [blockSize]byte

// hashOf returns the hash of a block. It is never 0, and leaves room for blockSent.
func hashOf(block []byte) uint64 { return max(2, xxhash.Sum64(block)&^blockSent) }

// content sends the blocks of a file that the copy does not have, and remembers all of them. It skips
// what is a hole on both sides: a file of some bytes can claim to have exabytes.
func (p *pass) content(f *seen, file *os.File) error {
	old := f.old.blocks
	stored := &extents{file: file, size: f.size}
	for at := int64(0); ; at += blockSize {
		start, _ := stored.next(at)
		if len(old) > 0 {
			start = min(start, old[0].n*blockSize)
		}
		if start >= f.size {
			return nil
		}
		b := block{n: start / blockSize}
		if len(old) > 0 && old[0].n == b.n {
			b, old = old[0], old[1:]
		}
		at = b.n * blockSize
		err := p.ctx.Err()
		if err == nil {
			b.hash, err = p.block(stored, at, min(blockSize, f.size-at), b.hash, f.isNew)
		}
		f.blocks = append(f.blocks, b)
		if err != nil {
			f.blocks = append(f.blocks, within(old, f.size)...) // the copy still has these
			return err
		}
	}
}

// within returns what is known of blocks after the file may have got a new size.
func within(blocks []block, size int64) []block {
	for i, b := range blocks {
		if b.n*blockSize >= size {
			return blocks[:i]
		}
		if (b.n+1)*blockSize > size {
			blocks[i].hash = 0
		}
	}
	return blocks
}

// block sends the n bytes at an offset, unless their hash is has. It returns the hash of exactly what
// the copy then has, even if the file changes at this moment: 0, which is unknown, after an error.
func (p *pass) block(stored *extents, at, n int64, has uint64, isNew bool) (uint64, error) {
	data := p.buf[:n]
	start, _ := stored.next(at)
	if start >= at+n {
		data = zeros[:n]
	} else {
		read, err := stored.file.ReadAt(data, at)
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		clear(data[read:]) // the file became shorter
	}
	now := hashOf(data)
	if has&^blockSent == now {
		return has, nil
	}
	for pos := at; pos < at+n; {
		start, end := stored.next(pos)
		start, end = min(start, at+n), min(end, at+n)
		if start > pos && bytes.Equal(data[pos-at:start-at], zeros[:start-pos]) {
			if !isNew {
				if err := p.holeMessage(pos, start-pos); err != nil {
					return 0, err
				}
			}
			pos = start
			continue
		}
		if err := p.dataMessage(pos, data[pos-at:end-at]); err != nil {
			return 0, err
		}
		pos = end
	}
	return now | blockSent, nil
}

// extents finds the parts of a file for which something is stored.
type extents struct {
	file       *os.File
	size       int64
	start, end int64 // the last one found
}

// next returns the part at an offset, or the next one after it. It is empty and at the end of the file
// if there is none.
func (e *extents) next(at int64) (start, end int64) {
	if at < e.end && e.end > e.start {
		return max(e.start, at), e.end
	}
	e.start, e.end = fstree.NextData(e.file, at, e.size)
	return e.start, e.end
}
