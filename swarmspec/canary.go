// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/traffic"
)

// Service labels of an update that begins with canaries, see traits.LabelCanaries.
const (
	// LabelCanaryTraffic is a CanaryTraffic.
	LabelCanaryTraffic = "satl.update.canary-traffic"
	// LabelPromoteAfter is how long the canaries must stay healthy for the update to continue by itself.
	LabelPromoteAfter = "satl.update.promote-after"
)

// CanariesLabel is an engine label of the nodes whose release knows canaries.
const CanariesLabel = "satl.canaries"

// CanaryTraffic says whether canaries get the traffic of their service.
type CanaryTraffic string

// The kinds of canaries.
const (
	NoCanary      CanaryTraffic = ""
	CanaryShares  CanaryTraffic = "share" // like any other task
	CanaryStandby CanaryTraffic = "none"  // only under the canaries' own name
)

// Mark turns the backend of an ordinary task into that of a canary of this kind.
func (c CanaryTraffic) Mark(b *traffic.Backend) {
	if b.Canary = c != NoCanary; c == CanaryStandby {
		*b = b.AsStandby()
	}
}

// AllSlots is the Canaries.Count that gives each slot a canary.
const AllSlots = math.MaxInt32

// Canaries is how the updates of a service use canaries.
type Canaries struct {
	Count        int // 0 if they use none
	Traffic      CanaryTraffic
	PromoteAfter time.Duration // 0 waits for an operator
}

// CanariesOf reads the labels of a service. Invalid ones give no canaries and an error.
func CanariesOf(labels map[string]string) (Canaries, error) {
	count, ok := labels[traits.LabelCanaries]
	if !ok {
		for _, name := range []string{LabelCanaryTraffic, LabelPromoteAfter} {
			if _, set := labels[name]; set {
				return Canaries{}, fmt.Errorf("label %s needs %s", name, traits.LabelCanaries)
			}
		}
		return Canaries{}, nil
	}
	c := Canaries{Count: AllSlots, Traffic: CanaryShares}
	if count != "all" {
		n, err := strconv.ParseUint(count, 10, 31)
		if err != nil {
			return Canaries{}, fmt.Errorf("label %s must be a number of tasks or all, not %q", traits.LabelCanaries, count)
		}
		c.Count = int(n)
	}
	if value, set := labels[LabelCanaryTraffic]; set {
		if c.Traffic = CanaryTraffic(value); c.Traffic != CanaryShares && c.Traffic != CanaryStandby {
			return Canaries{}, fmt.Errorf("label %s must be %s or %s, not %q", LabelCanaryTraffic, CanaryShares, CanaryStandby, value)
		}
	}
	if value, set := labels[LabelPromoteAfter]; set {
		var err error
		if c.PromoteAfter, err = time.ParseDuration(value); err != nil || c.PromoteAfter <= 0 {
			return Canaries{}, fmt.Errorf("label %s must be a duration such as 10m, longer than 0, not %q", LabelPromoteAfter, value)
		}
	}
	return c, nil
}

// CanaryOf returns the kind of canary that a task is.
func CanaryOf(t *api.Task) CanaryTraffic {
	return CanaryTraffic(t.Annotations.Labels[taskstate.LabelCanary])
}
