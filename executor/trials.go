// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/util/fault"
)

// TryProbes runs each probe of a spec once against a task whose process runs. It changes nothing about the
// task's health.
func (e *taskExecutor) TryProbes(ctx context.Context, taskID string, spec healthcheck.Spec) ([]healthcheck.Trial, error) {
	c, ok := e.registry.byID(e.registry.idOfTask(taskID))
	if !ok {
		return nil, fault.NotFound("the task has no container")
	}
	c.mu.Lock()
	rec, pid := c.rec, c.pid
	c.mu.Unlock()
	if rec.State != Running {
		return nil, fault.Conflict("the task's container is not running: it is %v", rec.State)
	}
	policy, err := e.policyFor(rec, spec)
	if err != nil {
		return nil, err
	}
	newProbe := func(s healthcheck.Settings) probe.Probe { return e.probes.probeOf(c, pid, s) }
	var trials []healthcheck.Trial
	for _, s := range policy.All() {
		e.log.with(rec).Info("trying probe", "kind", s.Kind.String(), "readiness", s.Readiness)
		trials = append(trials, healthcheck.Try(ctx, s, rec.Live.Pending, newProbe))
		if err := ctx.Err(); err != nil { // the result means nothing
			return nil, err
		}
	}
	return trials, nil
}

// policyFor resolves a spec with the image that a task runs.
func (e *taskExecutor) policyFor(rec Record, spec healthcheck.Spec) (healthcheck.Policy, error) {
	if spec.Inherits() {
		img, err := e.images.Get(rec.ImageID)
		if err != nil {
			return healthcheck.Policy{}, fmt.Errorf("read the HEALTHCHECK of the task's image: %w", err)
		}
		if spec, err = spec.WithImage(img.Config.Config.Healthcheck); err != nil {
			return healthcheck.Policy{}, err
		}
	}
	return healthcheck.Resolve(spec)
}
