// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"context"
	"fmt"

	"github.com/docker/docker/api/types/swarm"

	"satld/cmd/satl/internal/output"
	"satld/internal/model/progress"
	"satld/internal/model/rolloutstate"
)

// reportHold reports whether the update of a service holds until its canaries are promoted, and if so
// prints how to go on.
func (w waiter) reportHold(ctx context.Context, name string) bool {
	service, _, err := w.client.ServiceInspectWithRaw(ctx, name, swarm.ServiceInspectOptions{})
	if err != nil || progress.PhaseOf(&service) != rolloutstate.AwaitingPromotion {
		return false
	}
	fmt.Fprintf(w.Err(), "service %s: %s\n", service.Spec.Name, output.Printable(service.UpdateStatus.Message))
	return true
}
