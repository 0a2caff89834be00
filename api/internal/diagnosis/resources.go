// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/diskspace"
)

// limitsOf returns the limits of a spec, which are zero if it has none.
func limitsOf(spec *api.TaskSpec) api.Resources {
	if r := spec.Resources; r != nil && r.Limits != nil {
		return *r.Limits
	}
	return api.Resources{}
}

// killedForMemory returns the problem of a task that the kernel has killed, for its node's memory or at its own limit.
func killedForMemory(in *Input, spec *api.TaskSpec, nodeShort bool) *problem.Problem {
	limit := limitsOf(spec).MemoryBytes
	switch {
	case nodeShort:
		return in.has(problem.NodeMemory)
	case limit == 0:
		return in.has(problem.OutOfMemory)
	}
	p := in.has(problem.MemoryLimit.With(given{Bytes: limit, Most: tooLittle(in)}))
	probes, _ := healthcheck.Resolve(healthcheck.SpecOf(&api.Task{Spec: *spec})) // only an HTTP probe needs the endpoint
	if slices.ContainsFunc(probes.All(), func(s healthcheck.Settings) bool { return s.Argv != nil }) {
		p.Add(problem.ProbeNeedsMemory)
	}
	return p
}

// tooLittle returns the highest memory limit at which a task has been killed, as in an update that was rolled back.
func tooLittle(in *Input) (limit int64) {
	for _, t := range in.Tasks {
		if c := condition.Of(t); c.Cause == condition.OutOfMemory && !c.NodeShort {
			limit = max(limit, limitsOf(&t.Spec).MemoryBytes)
		}
	}
	return limit
}

// moreMemory returns the advice for a task that has lost a process for lack of memory.
func moreMemory(in *Input) problem.Statement {
	if limit := limitsOf(&in.Service.Spec.Task).MemoryBytes; limit > 0 {
		return problem.RaiseMemory.With(given{Bytes: limit, Most: tooLittle(in)})
	}
	return problem.AddMemory
}

// suspectResources adds to the problem of a task that it is short of memory or space. That is a fact beside its
// failure, and not certainly the reason.
func suspectResources(in *Input, p *problem.Problem, e healthcheck.Evidence) {
	if p.Kind() == satl.ProbeCommand {
		return
	}
	if c := e.Compute; c != nil && c.OOMKills > 0 {
		p.Add(problem.ProcessKilled, moreMemory(in))
	}
	if i := slices.IndexFunc(e.Volumes, isFull); i >= 0 {
		p.Suspect(problem.DiskFull.With(given{Disk: e.Volumes[i]}))
	}
}

func isFull(d diskspace.Disk) bool { return d.Level == diskspace.Full }

// stallOf returns what a task waits for while its probe hangs.
func stallOf(spec *api.TaskSpec, s condition.Stall) (all []problem.Statement) {
	switch f := (given{Count: s.Throttled, Bytes: limitsOf(spec).NanoCPUs}); {
	case s.Throttled == 0:
	case f.Bytes > 0:
		all = append(all, problem.Throttled.With(f))
	default:
		all = append(all, problem.ThrottledSomehow.With(f))
	}
	if s.Awaits == nil {
		return all
	}
	switch f := (given{Server: *s.Awaits, Service: s.Awaits.Service}); {
	case s.Awaits.Vacant:
		return append(all, problem.AwaitsVacant.With(f))
	case f.Service != "":
		return append(all, problem.AwaitsService.With(f))
	default:
		return append(all, problem.AwaitsServer.With(f))
	}
}
