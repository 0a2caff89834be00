// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	specs "github.com/opencontainers/runtime-spec/specs-go"
)

// This file contains what the bundles of both runtimes have in common.

// defaultShmSize is Docker's default size of /dev/shm in bytes.
const defaultShmSize = 64 << 20

// shmSize returns the size of /dev/shm in bytes.
func (s Spec) shmSize() int64 {
	if s.ShmSize <= 0 {
		return defaultShmSize
	}
	return s.ShmSize
}

// withoutReplaced returns the standard mounts without those that the spec's mounts replace.
func withoutReplaced(standard []specs.Mount, mounts []Mount) []specs.Mount {
	return slices.DeleteFunc(standard, func(m specs.Mount) bool {
		return slices.ContainsFunc(mounts, func(n Mount) bool { return filepath.Clean(n.Target) == m.Destination })
	})
}

// homeAnnotation marks a bundle whose HOME comes from the user and not from the spec. An exec
// as another user then gets that user's home.
const homeAnnotation = "satl.home"

// groupsAnnotation contains the spec's additional groups, separated by commas, for execs as
// another user.
const groupsAnnotation = "satl.groups"

// addedGroups returns the additional groups of the spec of a bundle.
func addedGroups(config *specs.Spec) []string {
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
		out[homeAnnotation] = "derived"
	}
	if len(spec.Groups) > 0 {
		out[groupsAnnotation] = strings.Join(spec.Groups, ",")
	}
	return out
}

// environment returns env with the variables that Docker and runc add if they are not set
// (package daemon of docker/docker).
func environment(env []string, hostname, home string, tty bool) []string {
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

// mergeEnv returns base with the variables of more added or replaced, or removed if they have no
// "=".
func mergeEnv(base, more []string) []string {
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

// execProcess returns the container's process with the changes for an exec.
func execProcess(container *specs.Process, spec ExecSpec, who *identity) specs.Process {
	p := *container
	p.Terminal = spec.TTY
	p.Args = spec.Args
	p.Env = mergeEnv(container.Env, spec.Env)
	if spec.Cwd != "" {
		p.Cwd = spec.Cwd
	}
	if who != nil {
		p.User = who.user()
	}
	return p
}

// baseConfig returns the part of a bundle's config.json that is the same for both runtimes.
// more has additional annotations.
func baseConfig(spec Spec, who identity, mounts []specs.Mount, more map[string]string) *specs.Spec {
	return &specs.Spec{
		Version: "1.0.2",
		Process: &specs.Process{
			Terminal: spec.TTY,
			User:     who.user(),
			Args:     spec.Args,
			Env:      environment(spec.Env, spec.Hostname, who.home, spec.TTY),
			Cwd:      cmp.Or(spec.Cwd, "/"),
		},
		Root:        &specs.Root{Path: spec.Rootfs, Readonly: spec.ReadOnly},
		Hostname:    spec.Hostname,
		Mounts:      mounts,
		Annotations: annotations(spec, more),
	}
}
