// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/moby/swarmkit/v2/ca"

	"satld/cluster/internal/keys"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
)

// errRoleChanged ends a membership. The next one has the new role.
var errRoleChanged = errors.New("this node's role changed")

// certRenewer keeps this node's certificate valid. The certificate also carries
// the node's role, so a change of role is a renewal.
type certRenewer struct {
	*ca.TLSRenewer
	id    *keys.Identity
	local *localManager
	log   *slog.Logger

	failures fault.Streak
}

// run renews the certificate when it is due or asked to, until ctx is done. It
// returns errRoleChanged after a renewal with another role.
func (r *certRenewer) run(ctx context.Context) error {
	manager := r.id.Manager()
	if from := r.id.ValidFrom; time.Now().Before(from) {
		r.log.Warn("certificates are not valid yet, so connections to other nodes may fail: check the clock", "valid_from", from)
		if !loop.Until(ctx, clockPoll, func() bool { return !time.Now().Before(from) }) { // SwarmKit sets its timer only once
			return nil
		}
	}
	for update := range r.Start(ctx) {
		r.failures.Note(update.Err)
		if update.Err != nil {
			r.log.Warn("cannot renew certificate", "err", update.Err)
			continue
		}
		r.log.Info("certificate renewed", "role", update.Role)
		if r.id.Manager() != manager {
			return errRoleChanged
		}
	}
	return nil
}

// demote makes this manager a worker. The manager on this node soon stops answering, so the
// agent must use another.
func (r *certRenewer) demote() {
	r.local.disable()
	r.SetExpectedRole(ca.WorkerRole)
	r.Renew()
}

// clockPoll is how often a node whose clock is before its certificates looks at it again. A timer
// for the whole span would miss a step forward.
const clockPoll = 5 * time.Second
