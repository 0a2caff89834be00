// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/moby/buildkit/cache"
	"github.com/moby/buildkit/cache/contenthash"
	"github.com/opencontainers/go-digest"
	"github.com/tonistiigi/fsutil"
)

// keyModes has the digest of a context's directories and their modes, in the metadata of its cache record.
const keyModes = "satl.directory-modes"

// contextDir is a directory in a context.
type contextDir struct {
	path string // on this host
	mode fs.FileMode
}

// rehashDirectories renews the checksums of a context's directories if their modes may have changed. A transfer
// changes the mode of a directory without its checksum (moby/buildkit#7176), so COPY would return the old layer.
func rehashDirectories(ctx context.Context, ref cache.RefMetadata, root string, dirs []contextDir) error {
	if lasting, ok := ref.GetEqualMutable(); ok { // the next transfer reuses that
		ref = lasting
	}
	modes := digest.SHA256.Digester()
	for _, d := range dirs {
		fmt.Fprintf(modes.Hash(), "%q %o\n", d.path, d.mode)
	}
	if ref.GetString(keyModes) == modes.Digest().String() {
		return nil
	}
	checksums, err := contenthash.GetCacheContext(ctx, ref)
	if err != nil {
		return err
	}
	for _, d := range dirs {
		if err := rehash(checksums, root, d.path); err != nil {
			return err
		}
	}
	if err := contenthash.SetCacheContext(ctx, ref, checksums); err != nil {
		return err
	}
	return ref.SetString(keyModes, modes.Digest().String(), "")
}

func rehash(checksums contenthash.CacheContext, root, dir string) error {
	name, err := filepath.Rel(root, dir)
	if err != nil {
		return err
	}
	stat, err := fsutil.Stat(dir)
	if err != nil {
		return err
	}
	header, err := contenthash.NewFromStat(stat)
	if err != nil {
		return err
	}
	return checksums.HandleChange(fsutil.ChangeKindModify, name, hashedInfo{&fsutil.StatInfo{Stat: stat}, digest.NewDigest(digest.SHA256, header)}, nil)
}

// hashedInfo implements contenthash.Hashed.
type hashedInfo struct {
	fs.FileInfo
	digest digest.Digest
}

func (h hashedInfo) Digest() digest.Digest { return h.digest }
