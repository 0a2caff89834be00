// SPDX-License-Identifier: BSD-2-Clause

package executor

import "satld/healthcheck"

// proof returns the proof of one of the container's probes, or nil if no rollout waits for the container.
func (c *Container) proof() *healthcheck.Proof {
	if !c.record().InRollout {
		return nil
	}
	return &healthcheck.Proof{Active: func() bool { return c.record().AwaitsProof() }, Unconfirmed: c.countUnconfirmed}
}

// countUnconfirmed records that a probe needs another pass, or has had it.
func (c *Container) countUnconfirmed(unconfirmed bool) {
	c.change(func(r *Record) {
		if unconfirmed {
			r.Unconfirmed++
		} else {
			r.Unconfirmed--
		}
	})
}
