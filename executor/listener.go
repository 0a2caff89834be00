// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"slices"

	"satld/executor/internal/listening"
	"satld/executor/internal/record"
	"satld/healthcheck"
	"satld/internal/host/sockets"
	"satld/internal/util/loop"
)

// mayLackClients reports whether the preset needs to know if a task listens. An unhealthy server may have closed its socket.
func mayLackClients(r Record) bool {
	return r.Preset && r.TaskID != "" && r.Phase == record.PhaseServing && len(r.Ports) == 0 && !r.Host
}

// awaitListener keeps Record.NoListener set until the task listens for the first time.
func (r *run) awaitListener(ctx context.Context) {
	rec := r.c.record()
	if slices.ContainsFunc(rec.Probing().All(), func(s healthcheck.Settings) bool { return s.Kind.Connects() }) {
		return // its probe is a client
	}
	var reachable []sockets.Server
	listens := false
	// The pause grows slowly, so that a server with a long start is not taken for a worker much longer.
	for wait := firstPortCheck; !listens && loop.Sleep(ctx, wait); wait = min(wait+wait/4, openPortCheck) {
		err := withTimeout(ctx, sampleTimeout, func(ctx context.Context) error {
			servers, err := r.probes.servers(ctx, rec, true)
			reachable, listens = listening.Reachable(servers, reachable)
			return err
		})
		if errors.Is(err, errors.ErrUnsupported) || ctx.Err() != nil {
			return
		}
		if err != nil {
			r.log.with(rec).Debug("cannot list ports of task", "err", err) // it may have just ended
			continue
		}
		none := len(reachable) == 0
		if known := none || listens; known && none != r.c.record().NoListener {
			r.records.updateAsync(r.c, func(rec *Record) { rec.NoListener = none })
		}
	}
}
