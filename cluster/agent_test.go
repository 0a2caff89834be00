// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/util/loop"
)

// changingExecutor has a version that the test changes.
type changingExecutor struct {
	*fakeExecutor
	version atomic.Int32
}

func (e *changingExecutor) Describe(ctx context.Context) (*api.NodeDescription, error) {
	d, err := e.fakeExecutor.Describe(ctx)
	d.Engine.EngineVersion = fmt.Sprint(e.version.Load())
	return d, err
}

// The agent's own period of 20 s would allow only three changes in a minute.
func TestRedescribe(t *testing.T) {
	t.Parallel()
	e, changed := &changingExecutor{fakeExecutor: newFake()}, make(chan struct{}, 1)
	n := startNode(t, stateDir(t), e, func(c *Config) { c.Redescribe = changed })
	eventually(t, time.Minute, "the store follows ten descriptions", func() string {
		r, err := n.Control().GetNode(t.Context(), &api.GetNodeRequest{NodeID: n.NodeID()})
		if err != nil {
			return err.Error()
		}
		d := r.Node.Description
		if d != nil && d.Engine.EngineVersion == fmt.Sprint(e.version.Load()) && e.version.Add(1) > 10 && d.TLSInfo != nil {
			return ""
		}
		loop.Nudge(changed)
		return fmt.Sprint("the description is ", d)
	})
}
