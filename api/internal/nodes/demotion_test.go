// SPDX-License-Identifier: BSD-2-Clause

package nodes

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"
)

func TestRemovalWaitsForDemotion(t *testing.T) {
	for name, c := range map[string]struct {
		desired          api.NodeRole
		managesFor, wait time.Duration
	}{
		"a worker":         {api.NodeRoleWorker, 0, 0},
		"a manager":        {api.NodeRoleManager, time.Hour, 0},
		"a demotion":       {api.NodeRoleWorker, time.Second, time.Second},
		"a stuck demotion": {api.NodeRoleWorker, time.Hour, demotionLimit},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			_, err := afterDemotion(t.Context(), func() (*api.Node, error) {
				n := &api.Node{Spec: api.NodeSpec{DesiredRole: c.desired}}
				if time.Since(start) < c.managesFor {
					n.Role = api.NodeRoleManager
				}
				return n, nil
			})
			if waited := time.Since(start); err != nil || waited != c.wait {
				t.Errorf("%s: waited %s, want %s: %v", name, waited, c.wait, err)
			}
		})
	}
}
