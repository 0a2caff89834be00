// SPDX-License-Identifier: BSD-2-Clause

package facts

import (
	"time"

	"github.com/docker/docker/api/types/swarm"
	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
)

// BriefRun tells a one-time command from a server, in a service that may complete. A task that exits with 0 sooner has
// completed, as in Docker Compose. One that has run for longer is restarted.
const BriefRun = windowMark

// windowMark is the window of the restart policy of a service that may complete. That is on-failure, without a limit
// of attempts. A window means nothing else without that limit, and no user would choose this value.
const windowMark = time.Minute + time.Millisecond

// MayComplete returns Record.MayComplete for the template of a service or a task.
func MayComplete(template *api.TaskSpec) bool {
	p := template.Restart
	if p == nil || p.Condition != api.RestartOnFailure || p.MaxAttempts != 0 {
		return false
	}
	return p.Window.Equal(gogotypes.DurationProto(windowMark))
}

func hasWindowMark(p *swarm.RestartPolicy) bool {
	return p != nil && p.Window != nil && *p.Window == windowMark
}

// MarkMayComplete gives a spec without a restart policy that of a service that may complete.
func MarkMayComplete(spec *swarm.ServiceSpec) {
	spec.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionOnFailure, Window: new(windowMark)}
}
