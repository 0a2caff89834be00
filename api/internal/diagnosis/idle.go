// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"satld/api/satl"
	"satld/internal/model/facts"
)

// idle returns satl.Diagnosis.Idle. d.Desired still counts the running tasks of a job.
func (in Input) idle(d satl.Diagnosis, completed uint64) satl.Idle {
	switch {
	case !d.State.Settled(), d.Desired > 0:
		return ""
	case facts.Stopped(&in.Service.Spec):
		return satl.IdleStopped
	case d.State == satl.Exited:
		return satl.IdleExited
	case completed > 0:
		return satl.IdleFinished
	case in.followsSchedule():
		return satl.IdleScheduled
	}
	return satl.IdleStopped
}
