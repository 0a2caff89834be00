// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/internal/finding"
)

// host does what containers need from the system besides the runtime's commands, such as
// cgroups on Linux and the removal of jails on FreeBSD.
type host interface {
	// mountMemory mounts an empty tmpfs at dir for files of size bytes. Only root can read it.
	mountMemory(ctx context.Context, dir string, size int64) error
	// sealMemory is called when the files in dir are written and mounted in the container. It
	// unmounts dir if those mounts are enough. Otherwise cleanUp does that.
	sealMemory(ctx context.Context, dir string) error
	// prepare is called before a container is created. It returns an error for options that
	// the system does not support, and records what cleanUp needs.
	prepare(ctx context.Context, spec Spec) error
	// creating is called before the runtime's create command, and done after it, even after a
	// failure.
	creating() (done func())
	// created is called when the container exists and its first process waits to be
	// started.
	created(ctx context.Context, spec Spec) error
	// cleanUp is called when the first process is gone. It returns when no process of
	// the container is left, and removes what the runtime created. It can be repeated
	// after a failure or a crash at any step.
	cleanUp(ctx context.Context, id string) error
	// update replaces the limits of a running container.
	update(ctx context.Context, id string, l Limits) error
	// usage returns what a running container has used. pid is its first process.
	usage(ctx context.Context, id string, pid int) (container.StatsResponse, error)
	// pids returns the container's processes.
	pids(ctx context.Context, id string) ([]int, error)
	// frozen reports whether a container is paused or being paused.
	frozen(id string) bool
	// thaw resumes a container if it is paused or being paused.
	thaw(id string) error
	jailRemains(ctx context.Context, id string) (bool, error) // see Manager.JailRemains
	dying(ctx context.Context) ([]DyingJail, error)
	runsLinux(ctx context.Context) error // see Runtime.RunsLinux
	findings() []finding.Finding
	securityOptions() []string
	// reconcile removes remains of a crash that belong to no container. It is called once,
	// before any container is created.
	reconcile(ctx context.Context)
	// work runs background tasks until ctx is done.
	work(ctx context.Context)
	close()
}

// DyingJail is a removed jail that the kernel still keeps, because of an open
// connection, a process or another reference. It keeps its root in use.
type DyingJail struct {
	Name  string
	Since time.Time // when its removal began
}

// JailRemains reports whether a jail with this name exists, alive or dying, or mounts of its
// run remain below its root. Until then the root can be neither unmounted nor destroyed.
// JailRemains also retries the outstanding cleanup. It can be called after Forget. On Linux it
// returns false.
func (m *Manager) JailRemains(ctx context.Context, id string) (bool, error) {
	if err := checkID(id); err != nil {
		return false, err
	}
	return m.host.jailRemains(ctx, id)
}

// Dying returns the jails of deleted containers that the kernel still keeps.
func (m *Manager) Dying(ctx context.Context) ([]DyingJail, error) { return m.host.dying(ctx) }

// RunsLinux implements Runtime.
func (m *Manager) RunsLinux(ctx context.Context) error { return m.host.runsLinux(ctx) }

// SecurityOptions returns what confines containers by default, in the format of
// `docker info`: "name=seccomp,profile=builtin".
func (m *Manager) SecurityOptions() []string { return m.host.securityOptions() }

// JailName returns the name of a container's jail, or "" where containers are not
// jails.
func (m *Manager) JailName(id string) string {
	if _, ok := m.host.(*freebsdHost); ok {
		return id
	}
	return ""
}
