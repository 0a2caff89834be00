// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"reflect"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/depends"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/revision"
)

// markAsRelease070 states three facts as a client of that release does.
func markAsRelease070(spec *swarm.ServiceSpec) {
	putLabel(&spec.Labels, depends.LabelCompose, ".:service_completed_successfully:false")
	putLabel(&spec.Labels, policy.LabelDerived, "compose-times")
	spec.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionOnFailure, Window: new(60001 * time.Millisecond)}
}

// markAsToday states the same facts as today's client does.
func markAsToday(spec *swarm.ServiceSpec) {
	facts.MarkMayComplete(spec)
	facts.MarkDockerTimes(spec)
	facts.MarkMigration(spec.Labels)
}

func TestUnchangedFileKeepsItsTasksAndRevision(t *testing.T) {
	clients := map[string]func(*swarm.ServiceSpec){"0.7.0": markAsRelease070, "today": markAsToday}
	for creator, markFirst := range clients {
		// A spec of the old client is stored as by 0.6.0, without the label. One of today's has no window.
		first := presetSpec(t, presetProbe, "")
		first.TaskTemplate.Placement = &swarm.Placement{}
		markFirst(first)
		old, err := storedSpec(first)
		if err != nil {
			t.Fatal(err)
		}
		for client, mark := range clients {
			spec := presetSpec(t, presetProbe, "")
			mark(spec)
			next, shown := storeWithPreset(t, spec, &api.Service{Spec: *old}, nil)
			if !reflect.DeepEqual(next.Spec.Task, old.Task) || !revision.Same(&next.Spec, old) {
				t.Errorf("%s after %s: the spec %v has become %v", client, creator, old, &next.Spec)
			}
			if r := facts.OfRequest(shown); !r.Migration || !r.DockerTimes || !r.MayComplete {
				t.Errorf("%s after %s: the facts are %+v", client, creator, r)
			}
		}
	}
}

// A manager of release 0.7.0 stores the window that its client sends, and its leader compares that with the tasks'.
func TestNewServiceHasOnlyTheMarkThatRelease070Compares(t *testing.T) {
	spec, ofRelease := presetSpec(t, presetProbe, ""), presetSpec(t, presetProbe, "")
	markAsToday(spec)
	markAsRelease070(ofRelease)
	service, _ := storeWithPreset(t, spec, nil, none)
	want, err := storedSpec(ofRelease)
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(service.Spec.Task.Restart, want.Task.Restart) {
		t.Errorf("the restart policy is %v, want %v", service.Spec.Task.Restart, want.Task.Restart)
	}
	if got := service.Spec.Annotations.Labels; len(got) != 1 || got[facts.Label] != "migration,may-complete,docker-times" {
		t.Errorf("labels %v", got)
	}
}
