// SPDX-License-Identifier: BSD-2-Clause

// Package raftlog reads the raft log of a daemon under test. It is not part of the
// harness, so that only the tests that need it link the daemon's code.
package raftlog

import (
	"fmt"
	"strings"
	"time"

	hraft "github.com/hashicorp/raft"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster"
	"satld/test/e2e/internal/harness"
)

// Entry is an entry of the raft log.
type Entry struct {
	At    time.Time
	What  string
	Tasks []*api.Task // tasks that it writes
}

// Read reads the raft log of a daemon that is not running.
func Read(d *harness.Daemon) (list []Entry) {
	d.T.Helper()
	err := cluster.ReadLog(d.State, func(l *hraft.Log) {
		e := Entry{At: l.AppendedAt, What: l.Type.String()}
		var req api.InternalRaftRequest
		if l.Type == hraft.LogCommand && req.Unmarshal(l.Data) == nil {
			for _, a := range req.Action {
				e.What += fmt.Sprintf(" %v %T", a.Action, a.Target)
				if x := a.GetTask(); x != nil {
					e.Tasks = append(e.Tasks, x)
				}
			}
		}
		e.What = strings.ToLower(e.What)
		list = append(list, e)
	})
	if err != nil {
		d.T.Fatal(err)
	}
	return list
}
