// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/internal/model/replica"
	"satld/internal/model/taskstate"
)

func TestSecondClaim(t *testing.T) {
	now := time.Now()
	const incumbent = `{"/data":"first"}`
	for name, c := range map[string]struct {
		age, stopped  time.Duration // the first writer is an hour old
		absent        bool
		starting      bool
		given, target string
		want          string
	}{
		"predecessor that runs":     {age: 2 * time.Hour, target: "/data", want: `{"/data":"second"}`},
		"predecessor at its stop":   {age: 2 * time.Hour, stopped: time.Second, target: "/data", want: `{"/data":"second"}`},
		"predecessor that waits":    {age: 2 * time.Hour, starting: true, target: "/data", want: incumbent},
		"stopped long ago":          {age: 2 * time.Hour, stopped: time.Hour, target: "/data", want: incumbent},
		"its node was down":         {age: 2 * time.Hour, absent: true, target: "/data", want: incumbent},
		"successor without it":      {target: "/logs", want: incumbent},
		"successor with the volume": {given: incumbent, target: "/logs", want: `{"/data":"first","/logs":"second"}`},
	} {
		u := Unnamed{Chosen: []Claimed{{"first", replica.Claim{TaskID: "a", Target: "/data"}}}, Since: now.Add(-time.Hour)}
		writer := &api.Task{ID: "b", DesiredState: api.TaskStateRunning, Meta: api.Meta{CreatedAt: ptypes.MustTimestampProto(now.Add(-c.age))}}
		writer.Annotations.Labels = map[string]string{replica.LabelVolumes: c.given}
		taskstate.Update(writer, func(state *taskstate.State) { state.Absent, state.Stop.OrderedAt = c.absent, now.Add(-c.stopped) })
		if !c.starting {
			writer.Status.State = api.TaskStateRunning
		}
		if c.stopped > 0 {
			writer.DesiredState = api.TaskStateShutdown
		}
		u = u.with(Claimed{"second", replica.Claim{TaskID: "b", Target: c.target}}, writer, now)
		if got := u.Volumes().String(); got != c.want || len(u.names()) != 2 {
			t.Errorf("%s: chose %s among %v, want %s", name, got, u.names(), c.want)
		}
	}
}
