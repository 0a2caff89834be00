// SPDX-License-Identifier: BSD-2-Clause

package facts

import (
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/policy"
)

// dockerTimesMark is how releases up to 0.7.0 write Record.DockerTimes: as the only item of policy.LabelDerived.
const dockerTimesMark = "compose-times"

// DockerTimes returns Record.DockerTimes from the labels of a service, or a task's copy of them.
func DockerTimes(labels map[string]string) bool {
	return lists(labels[Label], itemDockerTimes) || labels[policy.LabelDerived] == dockerTimesMark
}

// MarkDockerTimes adds Record.DockerTimes to a spec.
func MarkDockerTimes(spec *swarm.ServiceSpec) { addItem(spec, itemDockerTimes) }
