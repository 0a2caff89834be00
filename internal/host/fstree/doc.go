// SPDX-License-Identifier: BSD-2-Clause

// Package fstree walks, copies, packs, extracts and removes trees of files.
//
// The trees belong to images and containers, which are not trusted and may change them meanwhile. So files
// are reached name by name, relative to open directories, and no link leads out of a tree.
//
//	Walk, List, Size       read a tree
//	Copy, CopyFiles        copy it with owners, times, extended attributes, hard links and holes
//	Remove                 deletes it despite file flags, but nothing behind a mount point
//	Files                  archives and extracts below a container's root (docker cp)
//	Unpack, Apply, Compare turn an archive into a layer, layers into a root, and a root's changes into an archive
package fstree
