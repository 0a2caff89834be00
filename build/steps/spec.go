// SPDX-License-Identifier: BSD-2-Clause

package steps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/continuity/fs"
	"github.com/containerd/errdefs"
	"github.com/moby/buildkit/executor"
	"github.com/moby/buildkit/solver/pb"

	"satld/build/request"
	"satld/jail"
)

// hostname is the name that Docker gives all steps, so that it does not change their results.
const hostname = "buildkitsandbox"

// sshSocket is the name of the socket for RUN --mount=type=ssh. Each has a directory of its own.
const sshSocket = "ssh_auth_sock"

// fill sets what depends on the step's settings.
func fill(s *jail.Spec, p executor.ProcessInfo) error {
	m := p.Meta
	if len(m.CDIDevices) > 0 {
		return errdefs.ErrNotImplemented.WithMessage("devices are not supported in builds")
	}
	if m.Proxy != nil {
		return errdefs.ErrNotImplemented.WithMessage("BuildKit's network proxy is not supported in builds")
	}
	s.Args, s.Env, s.Cwd, s.User, s.TTY = m.Args, m.Env, m.Cwd, m.User, m.Tty
	s.ReadOnly, s.OpenStdin, s.Hostname = m.ReadonlyRootFS, p.Stdin != nil, cmp.Or(m.Hostname, hostname)
	s.Privileged = m.SecurityMode == pb.SecurityMode_INSECURE
	cgroup, err := request.DecodeCgroup(m.CgroupParent)
	if err != nil {
		return err
	}
	s.CgroupParent, s.Limits = cgroup.Parent, cgroup.Limits
	if r := m.LinuxResources; r != nil { // from buildx; the limits of other clients are in the cgroup parent
		l := &s.Limits
		l.MemoryBytes, l.MemorySwap, l.CPUs, l.MemoryNodes = r.Memory, r.MemorySwap, r.CpusetCpus, r.CpusetMems
		l.CPUShares, l.CPUPeriod, l.CPUQuota = r.CpuShares, r.CpuPeriod, r.CpuQuota
	}
	for _, u := range m.Ulimit {
		s.Ulimits = append(s.Ulimits, jail.Ulimit{Name: u.Name, Soft: uint64(u.Soft), Hard: uint64(u.Hard)})
	}
	return nil
}

// targets returns all places where something is mounted in a step. The runtime creates files and
// directories for those that are missing, which must not become part of the image.
func targets(mounts []executor.Mount, files []jail.File) []executor.Mount {
	all := append(slices.Clone(mounts), executor.Mount{Dest: "/etc/hostname"}) // BuildKit adds the other files of /etc
	for _, dir := range []string{"/proc", "/sys", "/dev"} {
		all = append(all, executor.Mount{Dest: dir})
	}
	for _, f := range files {
		all = append(all, executor.Mount{Dest: f.Target})
	}
	return all
}

// places are the snapshots and other mounts that a step uses.
type places struct{ used []func() error }

func (u *places) release() (err error) {
	for i := len(u.used) - 1; i >= 0; i-- {
		err = errors.Join(err, u.used[i]())
	}
	return err
}

// root mounts the step's root and returns its path.
func (u *places) root(ctx context.Context, m executor.Mount) (string, error) {
	at, err := u.mount(ctx, m)
	if err == nil && at.Type != "bind" {
		err = fmt.Errorf("the root of a build step cannot be a %s", at.Type)
	}
	return at.Source, err
}

func (u *places) mounts(ctx context.Context, all []executor.Mount) (mounts []jail.Mount, err error) {
	for _, m := range all {
		at, err := u.mount(ctx, m)
		if err != nil {
			return nil, fmt.Errorf("mount %s of build step: %w", m.Dest, err)
		}
		mounts = append(mounts, at)
	}
	return mounts, nil
}

// mount makes one of BuildKit's mounts available and describes it for the container.
func (u *places) mount(ctx context.Context, m executor.Mount) (out jail.Mount, err error) {
	ref, err := m.Src.Mount(ctx, m.Readonly)
	if err != nil {
		return out, err
	}
	list, release, err := ref.Mount()
	if err != nil {
		return out, err
	}
	if len(list) == 1 && filepath.Base(list[0].Source) == sshSocket { // BuildKit leaves its directory behind
		u.used = append(u.used, func() error { return os.Remove(filepath.Dir(list[0].Source)) })
	}
	if release != nil {
		u.used = append(u.used, release)
	}
	if len(list) != 1 {
		return out, fmt.Errorf("%d mounts for one place", len(list))
	}
	at := list[0]
	out = jail.Mount{Target: m.Dest, ReadOnly: m.Readonly}
	switch at.Type {
	case "tmpfs":
		out.Type = "tmpfs"
		for _, o := range at.Options {
			if strings.HasPrefix(o, "size=") || strings.HasPrefix(o, "mode=") {
				out.Options = append(out.Options, o)
			}
		}
		return out, nil
	case "bind", "rbind", "nullfs":
		out.Type = "bind"
		out.Source, err = fs.RootPath(at.Source, filepath.Join("/", m.Selector))
		if m.Selector == "" || m.Selector == "/" {
			out.Source = at.Source // may be a file, or a symbolic link of the host
		}
		return out, err
	}
	return out, fmt.Errorf("mounts of type %s are not supported", at.Type)
}

func writer(w io.WriteCloser) io.Writer {
	if w == nil {
		return io.Discard
	}
	return w
}
