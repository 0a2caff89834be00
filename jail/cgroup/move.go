// SPDX-License-Identifier: BSD-2-Clause

package cgroup

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
)

var preparing atomic.Bool

// PrepareMove lets the next move of a process to a cgroup skip a wait. After a pause, the first
// move on the machine waits for a grace period of RCU, about 10 ms, and those that follow at once
// do not (cgroup_threadgroup_rwsem in Linux's kernel/cgroup/cgroup.c). PrepareMove takes that wait
// on itself, by moving this process to where it is.
func PrepareMove() error {
	if preparing.Swap(true) {
		return nil
	}
	defer preparing.Store(false)
	groups, err := Of(os.Getpid())
	i := slices.IndexFunc(groups, Group.V2) // in v1, our threads may be in different groups
	if i < 0 {
		return err
	}
	f, err := os.OpenFile(filepath.Join(groups[i].Dir, "cgroup.procs"), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString("0") // the writer
	return errors.Join(err, f.Close())
}
