// SPDX-License-Identifier: BSD-2-Clause

package operator

import (
	"context"
	"net/http"

	"satld/swarmspec"
)

// StopContainer stops the container of a task on the operator's own node.
func (o *Operator) StopContainer(ctx context.Context, taskID string) error {
	return o.call(ctx, http.MethodPost, "/containers/"+swarmspec.ContainerID(taskID)+"/stop", nil, nil)
}

// StartContainer undoes StopContainer.
func (o *Operator) StartContainer(ctx context.Context, taskID string) error {
	return o.call(ctx, http.MethodPost, "/containers/"+swarmspec.ContainerID(taskID)+"/start", nil, nil)
}
