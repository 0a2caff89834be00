// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// mergedDir is a directory of an image: the directories of its layers that make it up,
// uppermost first. nil is a directory that does not exist. It understands both formats
// of deletions.
type mergedDir []string

// mergedFile is a file in a mergedDir.
type mergedFile struct {
	unix.Stat_t
	path string    // in the uppermost layer that has it
	dir  mergedDir // its content if it is a directory
}

// file returns the file called name, or ok = false if there is none.
func (d mergedDir) file(name string) (found mergedFile, ok bool, err error) {
	for _, layer := range d {
		p := filepath.Join(layer, name)
		var st unix.Stat_t
		err := unix.Lstat(p, &st)
		switch {
		case errors.Is(err, unix.ENOENT):
			if exists(filepath.Join(layer, WhiteoutPrefix+name)) {
				return found, ok, nil
			}
			continue
		case err != nil:
			return found, false, &os.PathError{Op: "lstat", Path: p, Err: err}
		case isWhiteout(&st):
			return found, ok, nil
		case st.Mode&unix.S_IFMT != unix.S_IFDIR:
			if !ok {
				found, ok = mergedFile{Stat_t: st, path: p}, true
			}
			return found, ok, nil // it hides what is below
		}
		if !ok {
			found.Stat_t, found.path, ok = st, p, true
		}
		found.dir = append(found.dir, p)
		if isOpaque(p) || exists(filepath.Join(p, whiteoutOpaque)) || exists(filepath.Join(layer, WhiteoutPrefix+name)) {
			return found, ok, nil
		}
	}
	return found, ok, nil
}

// lookup returns the file with a path relative to the directory, or ok = false if there is none.
func (d mergedDir) lookup(name string) (found mergedFile, ok bool, err error) {
	for base := range strings.SplitSeq(name, "/") {
		if found, ok, err = d.file(base); !ok || err != nil {
			return found, false, err
		}
		d = found.dir
	}
	return found, ok, nil
}

// names returns the names in all layers, including deleted ones, and for each the layers that have or delete it.
func (d mergedDir) names() (all []string, layers map[string]mergedDir, err error) {
	layers = map[string]mergedDir{}
	for _, layer := range d {
		entries, err := os.ReadDir(layer)
		if err != nil {
			return nil, nil, err
		}
		for _, e := range entries {
			name, deletes := strings.CutPrefix(e.Name(), WhiteoutPrefix)
			layers[name] = append(layers[name], layer)
			if !deletes {
				all = append(all, name)
			}
		}
	}
	return all, layers, nil
}

func exists(path string) bool {
	var st unix.Stat_t
	return unix.Lstat(path, &st) == nil
}
