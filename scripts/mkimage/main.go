// SPDX-License-Identifier: BSD-2-Clause

// Command mkimage creates an image from a directory, or from a tar archive of one, as an archive for `docker
// load` and `satl load`:
//
//	go run ./scripts/mkimage -root DIR -tag web:1 -cmd '["/bin/server"]' -o OUT.tar
//
// It needs neither Docker nor root. All files of a directory belong to root in the image, not
// to their owner on this machine. An archive becomes the image's layer as it is.
package main

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

func main() {
	root := flag.String("root", "", "`directory` or archive that becomes the image's root file system")
	tag := flag.String("tag", "", "name of the image, `name:tag`")
	out := flag.String("o", "", "`file` to write")
	platform := flag.String("platform", "", "`OS/architecture` of the image (default: that of its programs)")
	var c v1.Config
	flag.Func("cmd", "command, as a JSON `array`", jsonArray(&c.Cmd))
	flag.Func("entrypoint", "entrypoint, as a JSON `array`", jsonArray(&c.Entrypoint))
	flag.Func("env", "environment, `NAME=value`; may be repeated", func(s string) error {
		if !strings.Contains(s, "=") {
			return errors.New("want NAME=value")
		}
		c.Env = append(c.Env, s)
		return nil
	})
	flag.Func("expose", "`port/protocol` it listens on; may be repeated", func(s string) error {
		if c.ExposedPorts == nil {
			c.ExposedPorts = map[string]struct{}{}
		}
		c.ExposedPorts[s] = struct{}{}
		return nil
	})
	flag.StringVar(&c.User, "user", "", "`user` it runs as")
	flag.StringVar(&c.WorkingDir, "workdir", "", "working `directory`")
	flag.StringVar(&c.StopSignal, "stop-signal", "", "`signal` that stops it")
	flag.Parse()
	if *root == "" || *tag == "" || *out == "" || flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "usage: mkimage -root DIR -tag NAME:TAG -o OUT.tar [-cmd '[\"...\"]'] ...")
		flag.PrintDefaults()
		os.Exit(2)
	}
	if err := run(*root, *tag, *out, *platform, c); err != nil {
		fmt.Fprintln(os.Stderr, "mkimage:", err)
		os.Exit(1)
	}
}

func jsonArray(into *[]string) func(string) error {
	return func(s string) error { return json.Unmarshal([]byte(s), into) }
}

// run writes the image atomically. If platform is empty, it is derived from the
// programs below root, which is then a directory.
func run(root, tag, out, platform string, c v1.Config) error {
	ref, err := name.NewTag(tag)
	if err != nil {
		return err
	}
	runsOn, err := v1.ParsePlatform(platform)
	if err != nil {
		return fmt.Errorf("-platform: %w", err)
	}
	if platform == "" {
		var found v1.Platform
		if found, err = platformOf(root); err != nil {
			return err
		}
		runsOn = &found
	}
	archive := root
	if info, err := os.Stat(root); err != nil {
		return err
	} else if info.IsDir() {
		layerFile, err := os.CreateTemp(filepath.Dir(out), ".mkimage-layer-")
		if err != nil {
			return err
		}
		defer os.Remove(layerFile.Name())
		defer layerFile.Close()
		if err := writeLayer(root, layerFile); err != nil {
			return err
		}
		archive = layerFile.Name()
	}
	// Compressing would take longer than all other steps.
	layer, err := tarball.LayerFromFile(archive, tarball.WithCompressionLevel(gzip.NoCompression))
	if err != nil {
		return err
	}
	img, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: runsOn.OS, Architecture: runsOn.Architecture, Variant: runsOn.Variant, Created: v1.Time{Time: time.Now().UTC()}, Config: c, RootFS: v1.RootFS{Type: "layers"},
	})
	if err != nil {
		return err
	}
	if img, err = mutate.Append(img, mutate.Addendum{Layer: layer, History: v1.History{CreatedBy: "scripts/mkimage"}}); err != nil {
		return err
	}
	part := out + ".part"
	defer os.Remove(part)
	if err := tarball.WriteToFile(part, ref, img); err != nil {
		return err
	}
	return os.Rename(part, out)
}

// writeLayer archives everything below root, sorted by name.
func writeLayer(root string, w io.Writer) error {
	tw := tar.NewWriter(w)
	links := map[file]string{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, path)
		if err != nil || rel == "." {
			return err
		}
		return writeEntry(tw, path, filepath.ToSlash(rel), d, links)
	})
	if err != nil {
		return err
	}
	return tw.Close()
}

// file identifies a file that may have several names.
type file struct{ dev, inode uint64 }

// writeEntry adds a file. links has the first name of each file with several names.
func writeEntry(tw *tar.Writer, path, name string, d fs.DirEntry, links map[file]string) error {
	info, err := d.Info()
	if err != nil {
		return err
	}
	if info.Mode()&(os.ModeSocket|os.ModeNamedPipe|os.ModeDevice) != 0 {
		return fmt.Errorf("%s: devices, pipes and sockets cannot be part of an image", path)
	}
	target := ""
	if info.Mode()&os.ModeSymlink != 0 {
		if target, err = os.Readlink(path); err != nil {
			return err
		}
	}
	hdr, err := tar.FileInfoHeader(info, target)
	if err != nil {
		return err
	}
	hdr.Name, hdr.Uid, hdr.Gid, hdr.Uname, hdr.Gname = name, 0, 0, "", ""
	hdr.ModTime = hdr.ModTime.Truncate(time.Second) // sub-second times need larger headers
	hdr.AccessTime, hdr.ChangeTime = time.Time{}, time.Time{}
	if d.IsDir() {
		hdr.Name += "/"
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && st.Nlink > 1 && info.Mode().IsRegular() {
		id := file{uint64(st.Dev), uint64(st.Ino)}
		if first, ok := links[id]; ok {
			hdr.Typeflag, hdr.Linkname, hdr.Size = tar.TypeLink, first, 0
			return tw.WriteHeader(hdr)
		}
		links[id] = name
	}
	if err := tw.WriteHeader(hdr); err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(tw, f)
	return err
}
