// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/traits"
)

// majorityWarnings warns of a scale-down that leaves no majority of the members. satld cannot know whether the
// database has let them go. current is nil at creation.
func majorityWarnings(current *api.Service, next *api.ServiceSpec) []string {
	if current == nil || current.Spec.GetReplicated() == nil || next.GetReplicated() == nil {
		return nil
	}
	if !traits.OfService(&current.Spec).MayReplicate() {
		return nil
	}
	before, after := current.Spec.GetReplicated().Replicas, next.GetReplicated().Replicas
	if after == 0 || after > before/2 {
		return nil
	}
	return []string{fmt.Sprintf("service %s keeps %d of %d replicas with their own data: a database such as etcd loses its majority "+
		"unless you have removed the others from it. Their data stays, so scaling up again brings them back", next.Annotations.Name, after, before)}
}
