// SPDX-License-Identifier: BSD-2-Clause

// Package facts has what satld knows about a service beyond Docker's settings, as one typed Record. No other package
// reads or writes its stored forms.
//
// Rules: docs/reference/compose.md and docs/reference/health/preset.md.
package facts

import (
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
)

// Record has the facts about a service.
type Record struct {
	// Migration means that other services of its Compose project wait for its completion. The labels of these cannot
	// tell that, because a deploy writes them after the migration has completed.
	Migration bool
	// MayComplete means that its Compose file has no key restart, and describes no server. See BriefRun.
	MayComplete bool
	// DockerTimes means that its healthcheck was written for Docker's default times.
	DockerTimes bool
	// Stopped means that it is scaled to 0, or that `satl compose stop` has stopped it in another way.
	Stopped bool
	// Filled has the settings that the preset has written into the spec. Clients send these back with an update, which
	// may rule them out: start-first must not outlast the addition of a volume.
	Filled Settings
}

// Of returns the record of a stored service.
func Of(spec *api.ServiceSpec) Record {
	r := inLabels(spec.Annotations.Labels)
	r.MayComplete, r.Stopped = MayComplete(&spec.Task), Stopped(spec)
	return r
}

// OfRequest returns the record of a spec of Docker's API.
func OfRequest(spec *swarm.ServiceSpec) Record {
	r := inLabels(spec.Labels)
	r.MayComplete, r.Stopped = hasWindowMark(spec.TaskTemplate.RestartPolicy), requestStopped(spec)
	return r
}

func inLabels(labels map[string]string) Record {
	return Record{Migration: IsMigration(labels), DockerTimes: DockerTimes(labels), Filled: Filled(labels)}
}
