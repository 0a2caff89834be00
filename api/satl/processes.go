// SPDX-License-Identifier: BSD-2-Clause

package satl

import "time"

// Processes is the response to GET /tasks/{task}/top.
type Processes struct {
	Titles []string   // of the columns
	Rows   [][]string // one for each process
}

// TaskSignal is the body of POST /tasks/{task}/signal.
type TaskSignal struct {
	Signal string // its name or number
}

// StopOverride is the body of POST /tasks/{task}/stop-override. It changes how a task is stopped, but does not stop it.
type StopOverride struct {
	Grace time.Duration // replaces the stop grace period; negative: the task is never killed
	Kill  bool          // the task gets SIGKILL at once, without a drain
	For   time.Duration // how long the override lasts, at most a minute; 0 ends it
}
