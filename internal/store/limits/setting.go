// SPDX-License-Identifier: BSD-2-Clause

package limits

import (
	"cmp"
	"sync/atomic"
)

// The default and the range of the setting that scales a manager.
const (
	DefaultWorkload = 48 << 20
	MinWorkload     = 16 << 20
	MaxWorkload     = 64 << 30
)

const workloadFlag = "--workload-limit"

// workloadSetting belongs to the process, like the memory that it stands for. 0 is the default.
var workloadSetting atomic.Int64

// SetWorkload sets Workload, and the limits that follow from it. Call it before a store is loaded.
func SetWorkload(bytes int64) { workloadSetting.Store(bytes) }

// Workload bounds all services with the tasks that they ask for, and all networks.
func Workload() Limit {
	return Limit{Name: "workload", Bytes: cmp.Or(workloadSetting.Load(), DefaultWorkload), flag: workloadFlag}
}

// History bounds the tasks that were replaced. The oldest are deleted.
func History() Limit {
	return Limit{Name: "task history", Bytes: Workload().Bytes / 3, flag: workloadFlag}
}

// Tasks bounds all tasks in the store. Beyond it, large services get no further slots.
func Tasks() Limit {
	return Limit{Name: "stored tasks", Bytes: Workload().Bytes + History().Bytes, flag: workloadFlag}
}
