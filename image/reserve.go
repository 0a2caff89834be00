// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"crypto/rand"
	"errors"
	"log/slog"
	"os"

	"golang.org/x/sys/unix"

	"satld/internal/host/atomicfile"
)

// reserve is a file that takes a little space, which is freed on a full disk: deleting
// images and build results begins with a write. The content is random, because some file
// systems store compressible data in no space at all.
type reserve struct {
	path string
	size int64 // bytes
	log  *slog.Logger
}

const (
	indexReserve = 128 << 10 // holds an index of a thousand names
	buildReserve = 2 << 20   // holds many transactions of the builder's databases
)

// create creates the reserve unless it exists.
func (r reserve) create() error {
	if st, err := os.Stat(r.path); err == nil && st.Size() == r.size {
		return nil
	}
	// Written durably, so that the space is allocated now.
	data := make([]byte, r.size)
	rand.Read(data)
	return atomicfile.WriteDurably(r.path, data, fileMode)
}

// keep creates the reserve if there is room for it.
func (r reserve) keep() {
	if err := r.create(); err != nil {
		r.log.Warn("cannot reserve space for removing images on a full disk", "err", err)
	}
}

// dropIfFull frees the reserve if the disk has less space than that.
func (r reserve) dropIfFull() {
	var disk unix.Statfs_t
	if unix.Statfs(r.path, &disk) == nil && int64(disk.Bavail)*int64(disk.Bsize) < r.size {
		r.drop()
	}
}

func (r reserve) drop() {
	if err := os.Remove(r.path); err != nil && !errors.Is(err, os.ErrNotExist) {
		r.log.Warn("cannot release the reserved space", "err", err)
	}
}
