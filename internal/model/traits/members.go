// SPDX-License-Identifier: BSD-2-Clause

package traits

import (
	"slices"
	"strings"
	"time"
)

// MemberPatience is how long an unhealthy member is kept while a lack of others may be the cause. It ends, because the
// replicas may be independent after all.
const MemberPatience = 10 * time.Minute

// hasMembers reports whether each slot writes to data that no other has. That of a global service belongs to its node.
func (d Description) hasMembers(spec Spec) bool {
	if d.Lifetime.IsJob() || spec.Global {
		return false
	}
	return slices.ContainsFunc(d.Data, func(data Data) bool {
		if !data.Exclusive() || endsWithTask(data.Mount.Source) {
			return false
		}
		if data.Place == Anywhere && !data.OnFileServer() {
			return false // a cache
		}
		aloneOnNode := spec.PerNode == 1 && data.Kind == Volume && data.Sharing != Shared
		return aloneOnNode || strings.Contains(data.Mount.Source, ".Task.Slot")
	})
}

// MayReplicate reports whether there are several members, which may have copies of each other's data.
func (d Description) MayReplicate() bool { return d.Members && !d.Single }
