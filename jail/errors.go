// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"errors"
	"fmt"

	"github.com/containerd/errdefs"
)

// ErrCreateInterrupted is returned by Create if the shim died during the call and nothing of
// the container is left. The caller can try again, with another ID if an ID can be used only
// once.
var ErrCreateInterrupted = errors.New("the shim died while it created the container")

// ErrOutputLost is returned by Attach and Logs if the caller has not received all output.
var ErrOutputLost = errors.New("the output is incomplete")

var errRotated = fmt.Errorf("%w: the container's log was rotated before all of it was read", ErrOutputLost)

// errShimLost means that the shim died during a request. It may have done what was
// requested.
var errShimLost = errors.New("the shim died")

// errPaused has Docker's text.
func errPaused(id string) error {
	return errdefs.ErrConflict.WithMessage("Container " + id + " is paused, unpause the container before exec")
}
