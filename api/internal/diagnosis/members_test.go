// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/rolloutstate"
	"satld/orchestrator"
	"satld/swarmspec"
)

func TestRolloutThatWaitsForAMember(t *testing.T) {
	w := newWorld()
	w.task(api.TaskStateRunning, 100, 90)
	state := rolloutstate.State{StartedAt: ago(30)}.Enter(rolloutstate.Updating, "")
	for _, members := range []string{"web.3", ""} {
		state.AwaitedMembers = members
		w.Service.UpdateStatus = state.Status()
		notes := Of(w.Input).Notes
		i := slices.IndexFunc(notes, func(n satl.Note) bool { return n.Kind == satl.AwaitsMembers })
		if (i >= 0) != (members != "") || i >= 0 && !strings.HasSuffix(notes[i].Text, "waits for web.3") {
			t.Errorf("it waits for %q: %+v", members, notes)
		}
	}
}

func TestDataOnANodeThatTakesNoTasks(t *testing.T) {
	for want, change := range map[string]func(*api.Node){
		"is down":              func(n *api.Node) { n.Status.State = api.NodeStatus_DOWN },
		"is drained or paused": func(n *api.Node) { n.Spec.Availability = api.NodeAvailabilityPause },
		"is shutting down": func(n *api.Node) {
			n.Description.Engine = &api.EngineDescription{Labels: map[string]string{swarmspec.ShutdownLabel: "true"}}
		},
	} {
		w := newWorld()
		change(w.Nodes["n2"])
		x := w.task(api.TaskStatePending, 100, 100)
		x.NodeID, x.Status.Err = "", "no suitable node"
		orchestrator.BindToVolume(x, "data", "n2", "n2")
		if p := Of(w.Input).Problem; p == nil || p.Cause != "volume data is on node n2, which "+want || !strings.HasPrefix(p.Advice, "The task waits for its data") {
			t.Errorf("%s: %+v", want, p)
		}
		if text := orchestrator.ErrorOf(x); strings.Contains(text, "room") {
			t.Errorf("%s: the task's error is %q", want, text)
		}
	}
}
