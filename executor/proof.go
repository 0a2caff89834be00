// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"time"

	"satld/healthcheck"
)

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
			r.FirstPass = time.Now() // or else it has failed, and so has struggled
		} else {
			r.Unconfirmed--
			r.Confirming = time.Since(r.FirstPass)
		}
	})
}

// noteStruggle records that a new task has had trouble, which gives its predecessor its traffic back.
func (r *run) noteStruggle(rec Record) {
	if rec.BeginsToStruggle() {
		r.records.updateAsync(r.c, func(rec *Record) { rec.Struggled = true })
		r.bg.Go(func() { r.backends.updateStanding(r.ctx, r.c) })
	}
}
