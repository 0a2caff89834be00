// SPDX-License-Identifier: BSD-2-Clause

package hostdir

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"syscall"
)

// maxDigested is the size of the largest file that nodes compare.
const maxDigested = 16 << 20

// fileVersion is a state of a file, with its digest once that is known.
type fileVersion struct {
	stamp  fileStamp
	digest string
}

type fileStamp struct {
	inode          string
	size, modified int64
}

// Survey is like Inspect, but for repeated calls whose results are compared between nodes.
func (in *Inspector) Survey(ctx context.Context, paths []string) map[string]Info {
	return in.each(ctx, paths, func(source string) Info {
		info := inspect(source)
		if info.LocalFile() {
			info.Digest = in.digest(source, info.Inode)
		}
		return info
	})
}

// digest returns Info.Digest. A file that keeps changing is not read, and so causes no writes to the store. One that
// cannot be read equals no other.
func (in *Inspector) digest(source, inode string) string {
	f, err := os.OpenFile(source, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return ""
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil || st.Size() > maxDigested {
		return ""
	}
	stamp := fileStamp{inode, st.Size(), st.ModTime().UnixNano()}
	stored, _ := in.files.LoadOrStore(source, fileVersion{stamp: stamp})
	last := stored.(fileVersion)
	if last.stamp != stamp {
		in.files.Store(source, fileVersion{stamp: stamp})
		return ""
	}
	if last.digest != "" {
		return last.digest
	}
	sum := sha256.New()
	if _, err := io.CopyN(sum, f, st.Size()); err != nil {
		return ""
	}
	last.digest = hex.EncodeToString(sum.Sum(nil)[:16])
	in.files.Store(source, last)
	return last.digest
}
