// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"context"
	"time"

	"satld/cmd/satl/internal/exit"
	"satld/internal/util/loop"
)

const (
	// OutageLimit is how long a command waits for a daemon that does not answer. That covers a restart or an election.
	OutageLimit = time.Minute
	// outagePolls is how many polls in a row must fail too. A daemon that is only slow lets each of them time
	// out, and so gets 10 minutes.
	outagePolls = 20
)

// The pause between two polls grows with the wait, so that it adds about one percent to it.
const (
	shortestPause = 100 * time.Millisecond
	longestPause  = 500 * time.Millisecond
	pauseShare    = 100
)

// Polls paces the polls of a wait, and decides when the daemon is lost.
type Polls struct {
	began, answered time.Time
	failures        int // in a row
}

// NewPolls returns the Polls of a wait that begins now.
func NewPolls() *Polls { return &Polls{began: time.Now(), answered: time.Now()} }

// Note records how a poll has ended. It returns a warning for the first failure of a series, or else "".
func (p *Polls) Note(err error) (warning string) {
	if err == nil {
		p.answered, p.failures = time.Now(), 0
		return ""
	}
	if p.failures++; p.failures > 1 {
		return ""
	}
	return "WARNING: cannot read the state of the services, and will retry: " + exit.ErrorText(err)
}

// Lost reports whether polls have failed for so long that the wait should end.
func (p *Polls) Lost() bool {
	return p.failures >= outagePolls && time.Since(p.answered) > OutageLimit
}

// Pause waits until the next poll is due, or ctx is done.
func (p *Polls) Pause(ctx context.Context) {
	loop.Sleep(ctx, min(max(time.Since(p.began)/pauseShare, shortestPause), longestPause))
}
