// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"flag"
	"time"

	"satld/test/testutil"
)

// electionBound is the longest time from a leader's death to the next leader.
// On an idle machine it is 5 s; where tests overload the machine, elections
// take longer.
var electionBound = flag.Duration("election", testutil.Stretched(20*time.Second), "longest election allowed")
