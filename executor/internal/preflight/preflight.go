// SPDX-License-Identifier: BSD-2-Clause

// Package preflight finds the mounts and programs with which a container could not start. It only reads, and
// passes what it cannot judge.
package preflight

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"satld/internal/host/mounttable"
	"satld/internal/host/platform"
	"satld/internal/host/program"
	"satld/jail"
)

// Check returns an error for a mount that cannot be made, or else the defect of the program, or nil. A missing source
// counts as a directory that the start creates, and the source "" as one of unknown content.
func Check(spec jail.Spec) (*program.Defect, error) {
	v, err := viewOf(spec)
	if err != nil || len(spec.Args) == 0 {
		return nil, err
	}
	if _, err := v.Mode(spec.Cwd + "/x"); errors.Is(err, syscall.ENOTDIR) {
		return nil, fmt.Errorf("the working directory %s is not a directory", spec.Cwd)
	}
	c := program.Container{Files: v, Env: spec.Env, Dir: spec.Cwd, OS: platform.OS, Arch: runtime.GOARCH}
	return c.PredictProgram(spec.Args), nil
}

func viewOf(spec jail.Spec) (view, error) {
	var layers []layer
	for _, m := range spec.Mounts {
		l, err := layerOf(m)
		if err != nil {
			return nil, err
		}
		layers = append(layers, l)
	}
	for _, f := range spec.Files {
		layers = append(layers, layer{target: f.Target, mode: f.Mode.Perm(), data: f.Data})
	}
	v := view{{target: "/", mode: fs.ModeDir, source: spec.Rootfs}}
	for _, dir := range []string{"/dev", "/proc", "/sys"} {
		v = append(v, layer{target: dir, mode: fs.ModeDir})
	}
	for _, l := range layers {
		target, err := v.mountPoint(l, spec.Mounts)
		if err != nil {
			return nil, fmt.Errorf("cannot mount %s: %w", strings.TrimSpace(l.name+" at "+l.target), err)
		}
		l.target = target
		v = append(v, l)
	}
	return v, nil
}

func layerOf(m jail.Mount) (layer, error) {
	l := layer{target: m.Target, mode: fs.ModeDir, readOnly: m.ReadOnly}
	if m.Type != "bind" || m.Source == "" {
		return l, nil
	}
	l.name = m.Source
	st, err := os.Stat(m.Source)
	if err == nil {
		l.mode, l.source = st.Mode(), m.Source
		return l, nil
	}
	for dir := m.Source; errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir); {
		dir = filepath.Dir(dir)
		err = unix.Access(dir, unix.W_OK)
	}
	if err != nil {
		return l, fmt.Errorf("cannot create mount source path %s: %w", m.Source, err)
	}
	return l, nil
}

// mountPoint returns the target of a layer without links, or why it cannot be mounted there.
func (v view) mountPoint(l layer, all []jail.Mount) (string, error) {
	target, err := v.resolve(l.target)
	if err != nil {
		return "", err
	}
	covered, _, err := v.lstat(target)
	if errors.Is(err, fs.ErrNotExist) {
		parent, inside := v.at(target)
		onHost := filepath.Join(parent.source, inside)
		createdAsSource := slices.ContainsFunc(all, func(m jail.Mount) bool { return mounttable.IsBelow(onHost, m.Source) })
		if parent.readOnly && !createdAsSource {
			return "", fmt.Errorf("the mount at %s is read-only, and lacks the mount point: create %s", parent.target, onHost)
		}
	}
	switch {
	case err != nil, covered.IsDir() == l.mode.IsDir():
		return target, nil
	case covered.IsDir():
		return "", errors.New("the target is a directory, but the source is a file")
	}
	return "", errors.New("the target is a file, but the source is missing or a directory: check its path")
}
