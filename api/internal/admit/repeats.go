// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"context"
	"slices"

	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/taskopts"
)

// dropRepeats removes the warnings that the service's stored spec would get too, because the request that wrote it has shown them.
// Those about what this request does stay.
func (c *Change) dropRepeats(ctx context.Context) {
	if c.Current == nil || len(c.Warnings) == 0 {
		return
	}
	earlier := c.storedWarnings(ctx)
	c.Warnings = slices.DeleteFunc(c.Warnings, func(w satl.Warning) bool {
		switch w.Kind {
		case satl.WarningLasting:
			return slices.ContainsFunc(earlier, w.Equal)
		case satl.WarningRollout:
			return slices.ContainsFunc(earlier, w.Equal) && !c.startsRollout()
		case satl.WarningIgnored: // the stored spec lacks the setting, and has only its key
			return slices.Contains(taskopts.Ignored(c.Current.Spec.Annotations.Labels), w.Key)
		case satl.WarningChange, satl.WarningLoss:
		}
		return false
	})
}

// storedWarnings returns the warnings about the spec that the service has. If this release would refuse that, all warnings are new.
func (c *Change) storedWarnings(ctx context.Context) Warnings {
	shown, err := convert.ServiceFromGRPC(api.Service{Spec: *c.Current.Spec.Copy()})
	if err != nil {
		return nil
	}
	unchanged, err := c.k.Service(ctx, shown.Spec, c.Current, baseline)
	if err != nil {
		return nil
	}
	return unchanged.Warnings
}

// startsRollout reports whether an update replaces tasks. If it cannot tell, the write reports the error.
func (c *Change) startsRollout() bool {
	preview, err := c.Preview()
	return err == nil && preview.Restarts
}
