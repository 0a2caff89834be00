// SPDX-License-Identifier: BSD-2-Clause

package revision

import "github.com/moby/swarmkit/v2/api"

// NotRun is the outcome of the current revision while its service has no tasks, as with 0 replicas.
const NotRun Outcome = "not run"

// ScaleLike gives a revision the number of replicas of another spec.
func (r *Revision) ScaleLike(other *api.ServiceSpec) {
	r.Spec, r.saved = ScaledLike(r.Spec, other), false
}

// ScaledLike returns a spec, which may be nil, with the number of replicas of another one.
func ScaledLike(spec, other *api.ServiceSpec) *api.ServiceSpec {
	if spec.GetReplicated() == nil || other.GetReplicated() == nil {
		return spec
	}
	scaled := *spec
	scaled.Mode = other.Mode
	return &scaled
}
