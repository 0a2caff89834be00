// SPDX-License-Identifier: BSD-2-Clause

// Package jail runs containers, with runc on Linux and as jails with ocijail on
// FreeBSD. It writes bundles, runs the runtime's commands, and provides logs, exec
// and probes. A separate process, the shim, keeps output and exit statuses, also
// while the daemon is not running. The package knows nothing about tasks, health or
// traffic.
//
// The code for each runtime is in internal/ocijail and internal/runc. Package platform selects it.
package jail

import (
	"context"
	"io"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/internal/host/activity"
	"satld/internal/model/resources"
	"satld/jail/shim"
)

// Exit is how a container's first process ended.
type Exit = shim.Exit

// OutputFrom is a place in a container's output.
type OutputFrom int

// The places where an attach can begin.
const (
	FromNow   OutputFrom = iota // only new output
	FromStart                   // the container's own output
	FromLog                     // the log of Spec.Log, with the output of earlier containers
)

// Runtime is the interface through which executor uses a Manager.
//
// All methods are safe for concurrent use and return soon after their context is
// done. A container that hangs does not delay calls for others.
type Runtime interface {
	// Create writes the bundle and creates the container. Its first process exists but does
	// not run yet, and the shim holds its output. Create first removes remains of an earlier
	// container with the same ID. ErrCreateInterrupted means that the container is not the
	// cause of the failure, and nothing of it is left.
	Create(ctx context.Context, spec Spec) (pid int, err error)
	// Start lets the first process run and returns the time. If the container was started
	// before, it returns that earlier time.
	Start(ctx context.Context, id string) (time.Time, error)
	// Wait blocks until the first process has ended, even if an earlier daemon
	// started it. It can be called any number of times.
	Wait(ctx context.Context, id string) (Exit, error)
	// AwaitGone returns nil when the first process is gone. Wait may return much later on a
	// slow disk, because it needs the recorded exit status.
	AwaitGone(ctx context.Context, id string) error
	// Running reports whether the container runs, and the first process's host pid.
	Running(ctx context.Context, id string) (pid int, running bool, err error)
	// Kill signals the first process. It is no error if the container has ended.
	Kill(ctx context.Context, id string, sig int) error
	// Delete kills all processes of the container, unmounts its file systems and
	// removes the runtime's state. The logs and the exit status remain until
	// Forget. Delete is idempotent and can resume after a crash at any step.
	Delete(ctx context.Context, id string) error
	// Forget removes the exit status, and the log unless Spec.Log named it.
	Forget(ctx context.Context, id string) error
	// ForgetLog removes a log that Spec.Log named.
	ForgetLog(ctx context.Context, name string) error
	// List returns the IDs of all containers that are not completely deleted.
	List(ctx context.Context) ([]string, error)
	// Pause freezes all processes of the container, and Resume thaws them. Both do nothing if
	// that is done. If the daemon dies during Pause, some processes may stay frozen until Resume.
	Pause(ctx context.Context, id string) error
	Resume(ctx context.Context, id string) error
	// Exec starts another command in a running container. The error is a
	// *StartError if the command cannot be started.
	Exec(ctx context.Context, id string, spec ExecSpec) (Process, error)
	// Attach copies the container's output to stdout and stderr (all of it to stdout with a
	// terminal), beginning at from, and stdin, if not nil, to the container, until the
	// container has ended or ctx is done.
	Attach(ctx context.Context, id string, from OutputFrom, stdin io.Reader, stdout, stderr io.Writer) error
	// Resize sets the size of the container's terminal in characters.
	Resize(ctx context.Context, id string, width, height uint16) error
	// Logs calls each for every selected line in order.
	Logs(ctx context.Context, id string, q LogQuery, each func(LogLine) error) error
	// Update replaces the limits of a running container.
	Update(ctx context.Context, id string, l resources.Limits) error
	// Usage returns what a running container has used, in the form of Docker's API. It leaves
	// out the names and the earlier reading.
	Usage(ctx context.Context, id string) (container.StatsResponse, error)
	// Pids returns the host pids of the container's processes.
	Pids(ctx context.Context, id string) ([]int, error)
	// Activity returns how a running container has used CPUs and disks. Only Linux tells.
	Activity(ctx context.Context, id string) (activity.Sample, error)
	// RunsLinux returns nil if containers can run programs for Linux. Otherwise the error says
	// why not, with the type ErrNotImplemented if that is certain.
	RunsLinux(ctx context.Context) error
	// RunProbe implements probe.Runner.
	RunProbe(kill context.Context, id string, argv []string, out io.Writer, started func()) (exitCode int, err error)
}
