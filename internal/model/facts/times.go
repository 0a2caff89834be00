// SPDX-License-Identifier: BSD-2-Clause

package facts

import (
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/policy"
)

// dockerTimesMark is the mark of Record.DockerTimes. It is the only item of policy.LabelDerived.
const dockerTimesMark = "compose-times"

// DockerTimes returns Record.DockerTimes from the labels of a service, or a task's copy of them.
func DockerTimes(labels map[string]string) bool {
	return lists(labels[Label], itemDockerTimes) || labels[policy.LabelDerived] == dockerTimesMark
}

// MarkDockerTimes gives a spec without policy.Probe.ShortTimes the mark of Record.DockerTimes.
func MarkDockerTimes(spec *swarm.ServiceSpec) { putLabel(spec, policy.LabelDerived, dockerTimesMark) }
