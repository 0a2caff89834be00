// SPDX-License-Identifier: BSD-2-Clause

// Package oci contains what package jail shares with its runtimes, ocijail and runc: the spec of a
// container, the state directory, and the interfaces that each runtime implements.
package oci

import (
	"context"
	"io"
	"time"

	"github.com/docker/docker/api/types/container"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/host/finding"
	"satld/internal/model/resources"
	"satld/jail/internal/thaw"
)

// Host does what containers need from the system besides the runtime's commands, such as
// cgroups on Linux and the removal of jails on FreeBSD.
type Host interface {
	// MountMemory mounts an empty tmpfs at dir for files of size bytes. Only root can read it.
	MountMemory(ctx context.Context, dir string, size int64) error
	// SealMemory is called when the files in dir are written and mounted in the container. It
	// unmounts dir if those mounts are enough. Otherwise CleanUp does that.
	SealMemory(ctx context.Context, dir string) error
	// Check returns an error if the system lacks something that a container needs. It changes nothing.
	Check(ctx context.Context, spec Spec) error
	// Prepare is called before a container is created. It returns an error for options that
	// the system does not support, and records what CleanUp needs. It may complete config, the bundle.
	Prepare(ctx context.Context, spec Spec, config *specs.Spec) error
	// Creating is called before the runtime's create command, and done after it, even after a
	// failure.
	Creating() (done func())
	// Created is called when the container exists and its first process waits to be
	// started.
	Created(ctx context.Context, spec Spec) error
	// CleanUp is called when the first process is gone. It returns when no process of
	// the container is left, and removes what the runtime created. It can be repeated
	// after a failure or a crash at any step.
	CleanUp(ctx context.Context, id string) error
	// Update replaces the limits of a running container.
	Update(ctx context.Context, id string, l resources.Limits) error
	// Usage returns what a running container has used. pid is its first process.
	Usage(ctx context.Context, id string, pid int) (container.StatsResponse, error)
	// Pids returns the container's processes.
	Pids(ctx context.Context, id string) ([]int, error)
	// Frozen reports whether a container is paused or being paused.
	Frozen(id string) bool
	// ThawSteps returns how to resume a container.
	ThawSteps(id string) (thaw.Steps, error)
	JailRemains(ctx context.Context, id string) (bool, error) // see Manager.JailRemains
	RunsLinux(ctx context.Context) error                      // see Runtime.RunsLinux
	Findings() []finding.Finding
	SecurityOptions() []string
	// Reconcile removes remains of a crash that belong to no container. It is called once,
	// before any container is created.
	Reconcile(ctx context.Context)
	// Work runs background tasks until ctx is done.
	Work(ctx context.Context)
	Close()
}

// Freezer pauses the containers of a runtime that cannot.
type Freezer interface {
	// Freeze returns when all processes of the container are stopped. After a failure, some may be.
	Freeze(ctx context.Context, id string) error
}

// Prober runs probes in containers: satl-init in the container's namespaces on
// Linux, `ocijail exec` on FreeBSD. When a probe ends, all its processes have ended.
type Prober interface {
	// Run implements Runtime.RunProbe. argv is not empty, and started is not nil.
	Run(kill context.Context, id string, argv []string, out io.Writer, started func()) (exitCode int, err error)
	// Forget removes cached data about a container.
	Forget(id string)
	Close()
}

// KillLimit is how long a killed probe may take to end. A process that takes longer hangs in
// the kernel, and the caller must not wait for it.
const KillLimit = 30 * time.Second

// System contains the parts that differ between platforms.
type System struct {
	Driver  Driver
	Host    Host
	Freezer Freezer // nil if the runtime can pause
	Prober  Prober
}

// RuntimeTopic is the topic of findings about the runtime.
const RuntimeTopic finding.Topic = "runtime"
