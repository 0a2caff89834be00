// SPDX-License-Identifier: BSD-2-Clause

package oci

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	specs "github.com/opencontainers/runtime-spec/specs-go"
)

// This file contains what the bundles of both runtimes have in common.

// defaultShmSize is Docker's default size of /dev/shm in bytes.
const defaultShmSize = 64 << 20

// ShmSize returns the size of /dev/shm in bytes.
func ShmSize(s Spec) int64 {
	if s.ShmSize <= 0 {
		return defaultShmSize
	}
	return s.ShmSize
}

// HomeAnnotation marks a bundle whose HOME comes from the user and not from the spec. An exec
// as another user then gets that user's home.
const HomeAnnotation = "satl.home"

// groupsAnnotation contains the spec's additional groups, separated by commas, for execs as
// another user.
const groupsAnnotation = "satl.groups"

// AddedGroups returns the additional groups of the spec of a bundle.
func AddedGroups(config *specs.Spec) []string {
	if list := config.Annotations[groupsAnnotation]; list != "" {
		return strings.Split(list, ",")
	}
	return nil
}

// annotations returns the spec's annotations, those in more, and those that later execs need.
func annotations(spec Spec, more map[string]string) map[string]string {
	out := maps.Clone(spec.Annotations)
	if out == nil {
		out = make(map[string]string)
	}
	maps.Copy(out, more)
	if !slices.ContainsFunc(spec.Env, func(e string) bool { return strings.HasPrefix(e, "HOME=") }) {
		out[HomeAnnotation] = "derived"
	}
	if len(spec.Groups) > 0 {
		out[groupsAnnotation] = strings.Join(spec.Groups, ",")
	}
	return out
}

// Environment returns env with the variables that Docker and runc add if they are not set
// (package daemon of docker/docker).
func Environment(env []string, hostname, home string, tty bool) []string {
	out := make([]string, 0, len(env)+4)
	add := func(name, value string) {
		for _, e := range env {
			if strings.HasPrefix(e, name+"=") {
				return
			}
		}
		out = append(out, name+"="+value)
	}
	add("PATH", defaultPath)
	if hostname != "" {
		add("HOSTNAME", hostname)
	}
	if tty {
		add("TERM", "xterm")
	}
	out = append(out, env...)
	if home != "" {
		add("HOME", home)
	}
	return out
}

// defaultPath is Docker's.
const defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// MergeEnv returns base with the variables of more added or replaced, or removed if they have no
// "=".
func MergeEnv(base, more []string) []string {
	out := slices.Clone(base)
	for _, e := range more {
		name, _, set := strings.Cut(e, "=")
		i := slices.IndexFunc(out, func(o string) bool { return strings.HasPrefix(o, name+"=") })
		switch {
		case !set:
			if i >= 0 {
				out = slices.Delete(out, i, i+1)
			}
		case i >= 0:
			out[i] = e
		default:
			out = append(out, e)
		}
	}
	return out
}

// ExecProcess returns the container's process with the changes for an exec.
func ExecProcess(container *specs.Process, spec ExecSpec, who *Identity) specs.Process {
	p := *container
	p.Terminal = spec.TTY
	p.Args = spec.Args
	p.Env = MergeEnv(container.Env, spec.Env)
	if spec.Cwd != "" {
		p.Cwd = spec.Cwd
	}
	if who != nil {
		p.User = who.user()
	}
	return p
}

// BaseConfig returns the part of a bundle's config.json that is the same for both runtimes.
// more has additional annotations.
func BaseConfig(spec Spec, who Identity, mounts []specs.Mount, more map[string]string) *specs.Spec {
	return &specs.Spec{
		Version: "1.0.2",
		Process: &specs.Process{
			Terminal: spec.TTY,
			User:     who.user(),
			Args:     spec.Args,
			Env:      Environment(spec.Env, spec.Hostname, who.Home, spec.TTY),
			Cwd:      cmp.Or(spec.Cwd, "/"),
		},
		Root:        &specs.Root{Path: spec.Rootfs, Readonly: spec.ReadOnly},
		Hostname:    spec.Hostname,
		Mounts:      mounts,
		Annotations: annotations(spec, more),
	}
}

// Identity is the user and groups of a process in a container.
type Identity struct {
	UID, GID uint32
	Groups   []uint32 // supplementary, including gid
	Home     string
}

func (i Identity) user() specs.User {
	return specs.User{UID: i.UID, GID: i.GID, AdditionalGids: i.Groups}
}

// MemoryPaths returns the paths of a container's files in its tmpfs.
func MemoryPaths(dir string, files []File) []string {
	paths := make([]string, len(files))
	for i := range files {
		paths[i] = filepath.Join(dir, strconv.Itoa(i))
	}
	return paths
}
