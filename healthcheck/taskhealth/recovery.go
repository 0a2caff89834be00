// SPDX-License-Identifier: BSD-2-Clause

package taskhealth

// Recovery is the evidence on which a failing task with data keeps or loses its time to recover. The API shows the values.
type Recovery string

// The kinds of evidence. All but Idle let the task keep that time.
const (
	UsesCPU    Recovery = "cpu"         // or it waits for one
	UsesDisk   Recovery = "disk"        // likewise
	ClosedPort Recovery = "closed_port" // as a database has while it replays its log
	Undecided  Recovery = "undecided"   // it has shown none of these, but has not been watched for long
	Unreadable Recovery = "unreadable"  // its node cannot tell
	Idle       Recovery = "idle"
)

// Works reports whether the task has been seen to work.
func (r Recovery) Works() bool { return r == UsesCPU || r == UsesDisk }
