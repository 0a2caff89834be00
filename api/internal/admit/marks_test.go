// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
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
func TestNewServiceHasTheWindowMarkOnlyBesideAnOldManager(t *testing.T) {
	for client, mark := range map[string]func(*swarm.ServiceSpec){"0.7.0": markAsRelease070, "today": markAsToday} {
		for oldManager, want := range map[string]time.Duration{"": 0, "m1": 60001 * time.Millisecond} {
			spec := presetSpec(t, presetProbe, "")
			mark(spec)
			derivation{ServiceSpec: spec, oldManager: oldManager}.apply()
			window := *cmp.Or(spec.TaskTemplate.RestartPolicy.Window, new(time.Duration))
			if r := facts.OfRequest(spec); window != want || !r.MayComplete {
				t.Errorf("client %s, old manager %q: the window is %v, and the facts are %+v", client, oldManager, window, r)
			}
		}
	}
}

func TestNewServiceHasItsFactsInOneLabel(t *testing.T) {
	spec := presetSpec(t, presetProbe, "")
	markAsToday(spec)
	service, _ := storeWithPreset(t, spec, nil, none)
	if got := service.Spec.Annotations.Labels; len(got) != 1 || got[facts.Label] != "migration,may-complete,docker-times" {
		t.Errorf("labels %v", got)
	}
}
