// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// imageTree is the merged file system of an image's layers, by absolute path.
type imageTree map[string]treeEntry

type treeEntry struct {
	*inode     // shared by hard links
	layer  int // that has this name
}

type inode struct {
	header  *tar.Header
	content string // shortened
}

// apply adds a layer as an overlay would show it.
func (t imageTree) apply(number int, archive io.Reader) error {
	for r := tar.NewReader(archive); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		name := path.Join("/", h.Name)
		dir, base := path.Split(name)
		if base == ".wh..wh..opq" {
			t.remove(path.Clean(dir), number, false)
			continue
		}
		if hidden, ok := strings.CutPrefix(base, ".wh."); ok {
			t.remove(path.Join(dir, hidden), number, true)
			continue
		}
		if h.Typeflag != tar.TypeDir {
			t.remove(name, number, false)
		}
		if h.Typeflag == tar.TypeLink {
			target, ok := t[path.Join("/", h.Linkname)]
			if !ok {
				return fmt.Errorf("layer %d: hard link %s to %s, which does not exist", number, name, h.Linkname)
			}
			t[name] = treeEntry{target.inode, number}
			continue
		}
		content, err := summarize(r, h.Size)
		if err != nil {
			return err
		}
		t[name] = treeEntry{&inode{h, content}, number}
	}
}

// remove removes what lower layers have below name, and name itself if all is set.
func (t imageTree) remove(name string, number int, all bool) {
	maps.DeleteFunc(t, func(other string, e treeEntry) bool {
		return e.layer < number && (strings.HasPrefix(other, strings.TrimSuffix(name, "/")+"/") || all && other == name)
	})
}

// summarize returns a short text as it is, and the size and checksum of others.
func summarize(r io.Reader, size int64) (string, error) {
	if size == 0 {
		return "", nil
	}
	if size <= 60 {
		data, err := io.ReadAll(r)
		if err != nil || utf8.Valid(data) {
			return strconv.Quote(string(data)), err
		}
		return fmt.Sprintf("%x", data), nil
	}
	sum := sha256.New()
	_, err := io.Copy(sum, r)
	busybox, busyboxErr := busyboxSum()
	if err = errors.Join(err, busyboxErr); [sha256.Size]byte(sum.Sum(nil)) == busybox {
		return "busybox", err
	}
	return fmt.Sprintf("%d bytes %.8x", size, sum.Sum(nil)), err
}

// busyboxSum identifies the machine's busybox, which differs between releases of Debian.
var busyboxSum = sync.OnceValues(func() ([sha256.Size]byte, error) {
	path, err := exec.LookPath("busybox")
	if err != nil {
		return [sha256.Size]byte{}, err
	}
	data, err := os.ReadFile(filepath.Clean(path))
	return sha256.Sum256(data), err
})

// lines describes the files by path: type, mode, owner, time, attributes and content. It leaves out
// the times of directories, and those of files written during the build.
func (t imageTree) lines() map[string]string {
	first := map[*inode]string{}
	lines := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(t)) {
		h, content := t[name].header, t[name].content
		kind := map[byte]string{tar.TypeReg: "file", tar.TypeDir: "dir", tar.TypeSymlink: "link", tar.TypeFifo: "pipe",
			tar.TypeChar: "char", tar.TypeBlock: "block"}[h.Typeflag]
		line := fmt.Sprintf("%s %s %04o %d:%d", name, kind, h.Mode&0o7777, h.Uid, h.Gid)
		if h.Typeflag == tar.TypeSymlink {
			line = fmt.Sprintf("%s link %d:%d -> %s", name, h.Uid, h.Gid, h.Linkname)
		}
		if h.Typeflag != tar.TypeDir && time.Since(h.ModTime) > 24*time.Hour {
			line += " " + h.ModTime.UTC().Format("2006-01-02T15:04:05")
		}
		for _, key := range slices.Sorted(maps.Keys(h.PAXRecords)) {
			if attribute, ok := strings.CutPrefix(key, "SCHILY.xattr."); ok {
				line += fmt.Sprintf(" %s=%x", attribute, h.PAXRecords[key])
			}
		}
		if content != "" {
			line += " " + content
		}
		if other, ok := first[t[name].inode]; ok {
			line += " = " + other
		} else {
			first[t[name].inode] = name
		}
		lines[name] = line
	}
	return lines
}

// describe returns an image's settings, and in what its files differ from those of the base
// layers, one line each.
func describe(img v1.Image, isBase map[v1.Hash]bool) ([]string, error) {
	lines, err := describeConfig(img)
	if err != nil {
		return nil, err
	}
	layers, err := img.Layers()
	if err != nil {
		return nil, err
	}
	tree, base := imageTree{}, map[string]string{}
	for i, l := range layers {
		id, err := l.DiffID()
		if err != nil {
			return nil, err
		}
		content, err := l.Uncompressed()
		if err != nil {
			return nil, err
		}
		err = tree.apply(i, content)
		content.Close()
		if err != nil {
			return nil, err
		}
		if isBase[id] {
			base = tree.lines()
		}
	}
	files := tree.lines()
	for _, name := range slices.Sorted(maps.Keys(base)) {
		if _, ok := files[name]; !ok {
			lines = append(lines, name+" removed")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if files[name] != base[name] {
			lines = append(lines, files[name])
		}
	}
	return lines, nil
}

// describeConfig returns the settings that are not empty.
func describeConfig(img v1.Image) (lines []string, err error) {
	file, err := img.ConfigFile()
	if err != nil {
		return nil, err
	}
	raw, err := img.RawConfigFile()
	if err != nil {
		return nil, err
	}
	var all struct{ Config map[string]json.RawMessage }
	if err := json.Unmarshal(raw, &all); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(all.Config)) {
		value := string(all.Config[name])
		if name == "ArgsEscaped" || name == "WorkingDir" && value == `"/"` {
			continue // the former is for Windows, the latter the same as none
		}
		if !slices.Contains([]string{`""`, "null", "false", "[]", "{}"}, value) {
			lines = append(lines, name+": "+value)
		}
	}
	if file.Author != "" {
		lines = append(lines, "author: "+file.Author)
	}
	return append(lines, "os: "+file.OS), nil
}
