// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"math"
	"time"
)

// PullPolicy limits when a deploy asks the registry for a service's image. The zero value leaves that to Resolve.
type PullPolicy struct {
	Never  bool
	Always bool          // like the zero value, but the daemon's node pulls the tag
	Quiet  bool          // a pull prints nothing
	MaxAge time.Duration // how long the node's image or the deployed one is good enough
}

// limits reports whether the policy can keep a deploy from asking the registry.
func (p PullPolicy) limits() bool { return p.Never || p.MaxAge > 0 }

func (p PullPolicy) isSet() bool { return p.Always || p.limits() }

// PullMissing asks only if there is no image yet.
var PullMissing = PullPolicy{MaxAge: math.MaxInt64}

// skipsRegistry reports whether a service does without the registry. Both images may be nil.
func (p PullPolicy) skipsRegistry(node *nodeImage, deployed *deployedImage, now time.Time) bool {
	if p.Never || p.MaxAge == 0 {
		return p.Never
	}
	if node != nil && now.Sub(node.tagged) <= p.MaxAge {
		return true
	}
	return deployed != nil && now.Sub(deployed.since) <= p.MaxAge
}
