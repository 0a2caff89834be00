// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/reason"
)

// exitError is the failure of a task. Its text becomes Status.Err.
type exitError struct {
	code   int
	cause  error
	status *api.ContainerStatus
}

// errMachineRestarted is the cause if the task ended with its machine.
var errMachineRestarted = errors.New(reason.MachineRestarted.String())

// Error returns the cause and the exit code, worded as in Docker. It leaves out the exit code if
// the task was told to stop, because it was unhealthy or the machine was shut down.
func (e *exitError) Error() string {
	if errors.Is(e.cause, errUnhealthy) || errors.Is(e.cause, errMachineRestarted) {
		return e.cause.Error()
	}
	if e.cause != nil {
		return fmt.Sprintf("task: non-zero exit (%d): %v", e.code, e.cause)
	}
	return fmt.Sprintf("task: non-zero exit (%d)", e.code)
}

func (e *exitError) Unwrap() error { return e.cause }

// ExitCode implements SwarmKit's exec.ExitCoder.
func (e *exitError) ExitCode() int { return e.code }

// ContainerStatus implements SwarmKit's exec.ContainerStatuser.
func (e *exitError) ContainerStatus(context.Context) (*api.ContainerStatus, error) {
	return e.status, nil
}

// trimUnhealthy removes the word "unhealthy", which the text of errUnhealthy repeats.
func trimUnhealthy(why string) string { return strings.TrimPrefix(why, reason.Unhealthy.String()) }
