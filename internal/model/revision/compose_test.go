// SPDX-License-Identifier: BSD-2-Clause

package revision

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/depends"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
)

func TestNotesOfComposeMakeNoRevision(t *testing.T) {
	before := &api.ServiceSpec{Annotations: api.Annotations{Labels: map[string]string{LabelStackImage: "app"}}}
	after := before.Copy()
	after.Annotations.Labels[policy.LabelDerived] = "compose-times"
	after.Annotations.Labels[depends.LabelCompose] = ".:service_completed_successfully:false,db:service_started:false"
	facts.MarkCompose(after.Annotations.Labels)
	if changes := Changes(before, after); !Same(before, after) || len(changes) > 0 {
		t.Errorf("a new revision, with the changes %q", changes)
	}
}
