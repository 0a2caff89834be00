// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/traits"
)

// ReplaceMember is the advice for lost data of a service that MayReplicate. A member of a Raft
// cluster that begins with a backup has forgotten its votes and the writes that it has acknowledged.
const ReplaceMember = "replace the member as in docs/guides/replicated-database.md: a backup is unsafe if the members replicate their data"

// MayReplicate reports whether a service has several members, which may have copies of each other's data.
func MayReplicate(s *api.Service) bool {
	d := traits.OfService(&s.Spec)
	return d.Members && !d.Single
}
