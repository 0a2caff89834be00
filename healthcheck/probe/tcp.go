// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"context"
	"fmt"
)

// TCP opens a connection to a port of the task. It passes if the connection opens.
type TCP struct {
	Target Target
	Port   uint16
}

// Attempt implements Probe. The result is exit code -1 if the connection does
// not open in time, and 1 if it is refused.
func (p *TCP) Attempt(ctx context.Context, o Order) Result {
	return timed(o, func() Result {
		l, failure := p.Target.connect(ctx, p.Port, nil, o.Timeout)
		if failure != nil {
			return *failure
		}
		hangUp(l)
		l.finish()
		return Result{Outcome: "connected", By: p.Target.answerer(), Output: fmt.Sprintf("port %d accepts connections", p.Port)}
	})
}
