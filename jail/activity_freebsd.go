// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"errors"
	"fmt"

	"satld/internal/host/activity"
)

// Activity implements Runtime. CPU time alone would take a recovery on a slow disk for a hang.
func (*Manager) Activity(context.Context, string) (activity.Sample, error) {
	return activity.Sample{}, fmt.Errorf("read how a jail uses its disks: %w", errors.ErrUnsupported)
}
