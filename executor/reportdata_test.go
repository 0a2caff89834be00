// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"
)

func TestReportOfNewDataOutlastsOnlyAReconnection(t *testing.T) {
	for outage, reported := range map[time.Duration]bool{3 * time.Second: true, 7 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			leader := &fakeLeader{err: errors.New("no connection")}
			time.AfterFunc(outage, func() {
				leader.mu.Lock()
				defer leader.mu.Unlock()
				leader.err = nil
			})
			v := containerVolumes{leader: leader}
			if err := v.reportNewData(t.Context()); (err == nil) != reported {
				t.Errorf("outage of %v: %v", outage, err)
			}
		})
	}
}

// A change of the node's address replaces the agent, which may still be reporting a new volume.
func TestTwoAgentsPrepareOneContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, withLeader, withImageFiles)
		defer b.close()
		b.leader.err = errors.New("no connection")
		task := webTask(nil)
		task.Spec.GetContainer().Mounts = []api.Mount{{Type: api.MountTypeVolume, Source: "data", Target: "/data"}}
		prepare := func() (exec.Controller, error) {
			c, err := b.node.taskExecutor.Controller(task)
			if err != nil {
				return nil, err
			}
			return c, c.Prepare(t.Context())
		}
		first := make(chan error)
		go func() { _, err := prepare(); first <- err }()
		synctest.Wait()
		second, err := prepare()
		if !errors.Is(err, exec.ErrTaskPrepared) {
			t.Fatalf("the second agent: %v", err)
		}
		b.leader.set(true, nil)
		if err := errors.Join(second.Start(t.Context()), <-first); err != nil {
			t.Fatal(err)
		}
		if all := b.node.List(); len(all) != 1 || !all[0].Condition.Passed() {
			t.Errorf("containers: %+v", all)
		}
	})
}
