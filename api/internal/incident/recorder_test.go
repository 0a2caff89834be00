// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/api/satl"
	"satld/internal/model/condition"
	"satld/internal/model/revision"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

const secret = "s3cret"

var (
	epoch = time.Date(2030, 1, 2, 3, 0, 0, 0, time.UTC)
	exits = &satl.Problem{Kind: satl.Exits, Cause: "exit code 3", Evidence: []string{secret}, Console: []string{secret}, LastWords: secret}
)

// rig is a leader with the service web and the node n2.
type rig struct {
	*testing.T
	store    *store.MemoryStore
	recorder *Recorder
	status   satl.Status
	web      *satl.Diagnosis
	found    []Sighting
}

func newRig(t *testing.T) *rig {
	r := &rig{T: t, store: store.NewMemoryStore(nil), status: satl.Status{
		At: epoch, Nodes: []satl.NodeStatus{{Name: "n2", State: swarm.NodeStateReady}},
		Services: []satl.Diagnosis{{ID: "id", Name: "web", Stack: "shop", Desired: 1, LastFailure: exits}},
	}}
	t.Cleanup(func() { r.store.Close() })
	r.web = &r.status.Services[0]
	r.write(func(tx store.Tx) error {
		return store.CreateService(tx, &api.Service{ID: "id", Spec: api.ServiceSpec{Annotations: api.Annotations{Name: "web"}}})
	})
	r.set(satl.Healthy, 1, nil)
	r.elect()
	return r
}

func (r *rig) write(change func(store.Tx) error) {
	r.Helper()
	if err := r.store.Update(change); err != nil {
		r.Fatal(err)
	}
}

// elect brings a leader that knows only the store.
func (r *rig) elect() {
	r.recorder = &Recorder{Reader: new(Reader), Store: r.store, Log: slog.Default(), Failures: r.failures}
}

func (r *rig) failures(_ context.Context, tasks []*api.Task) (map[string]*satl.Problem, error) {
	why := map[string]*satl.Problem{}
	for _, t := range tasks {
		why[t.ID] = r.web.LastFailure
	}
	return why, nil
}

func (r *rig) set(state satl.State, serving uint64, p *satl.Problem) {
	r.web.State, r.web.Serving, r.web.Stable, r.web.Problem, r.web.Since = state, serving, serving, p, r.status.At
}

// pass makes a pass every 5 s, for a time.
func (r *rig) pass(d time.Duration) {
	r.Helper()
	for end := r.status.At.Add(d); r.status.At.Before(end); r.status.At = r.status.At.Add(5 * time.Second) {
		var err error
		if r.found, err = r.recorder.Record(r.Context(), r.status, Gap{}); err != nil {
			r.Fatal(err)
		}
	}
}

// crash adds a task that has just failed.
func (r *rig) crash(c condition.Condition) {
	t := &api.Task{
		ID: r.status.At.String(), ServiceID: "id", NodeID: "n2", ServiceAnnotations: api.Annotations{Name: "web"},
		Status: api.TaskStatus{State: api.TaskStateFailed, Timestamp: ptypes.MustTimestampProto(r.status.At), Err: secret},
	}
	if r.web.Job {
		t.JobIteration, t.DesiredState = new(api.Version), api.TaskStateCompleted
	}
	c.Put(&t.Status)
	r.write(func(tx store.Tx) error { return store.CreateTask(tx, t) })
}

func (r *rig) list(since time.Time, names ...string) (list satl.Incidents, err error) {
	r.store.View(func(tx store.ReadTx) { list, err = new(Reader).List(tx, since, r.status.At, names...) })
	return list, err
}

// expect compares all incidents, each as "START+DURATION TITLE: CAUSES".
func (r *rig) expect(want ...string) {
	r.Helper()
	list, err := r.list(epoch)
	var got []string
	for _, in := range list.Folded() {
		line := fmt.Sprintf("%v+%v %s", in.Start.Sub(epoch), in.Duration, in.Title)
		for _, c := range in.Causes {
			line += ": " + c.Text
		}
		got = append(got, line)
	}
	if err != nil || !slices.Equal(got, want) {
		r.Errorf("got %q, %v\nwant %q", got, err, want)
	}
	r.store.View(func(tx store.ReadTx) {
		for stored := range storepeek.EachResource(tx, idPrefix) {
			if strings.Contains(string(stored.Payload.Value), secret) {
				r.Errorf("the store has the output of a task: %s", stored.Payload.Value)
			}
		}
	})
}

func TestOutageAcrossLeaders(t *testing.T) {
	r := newRig(t)
	r.web.Desired = 2
	r.pass(time.Minute)
	r.set(satl.Degraded, 1, &satl.Problem{Cause: "hangs"})
	r.pass(10 * time.Minute)
	r.set(satl.Down, 0, exits)
	r.pass(time.Minute)
	r.elect()
	r.set(satl.Updating, 0, nil)
	r.pass(time.Minute)
	r.set(satl.Updating, 1, nil)
	r.pass(time.Minute)
	r.set(satl.Healthy, 2, nil)
	r.pass(time.Hour)
	r.set(satl.Down, 0, exits)
	r.web.Since = epoch // as for a task that an operator has withdrawn
	r.pass(time.Minute)
	r.expect("1m0s+13m0s web was degraded, and was down for 2m0s: hangs: exit code 3", "1h13m55s+1m5s web was down: exit code 3")
}

func TestDowntimeIncludesTheMinuteBeforeDown(t *testing.T) {
	r := newRig(t)
	r.web.Desired = 2
	r.set(satl.Degraded, 1, exits)
	r.pass(time.Minute)
	r.set(satl.Updating, 0, nil)
	r.web.OutageSince = r.status.At
	r.pass(time.Minute)
	r.elect()
	r.web.State, r.web.Problem = satl.Down, exits
	r.pass(time.Minute)
	r.expect("0s+3m0s web was degraded, and was down for 2m0s: exit code 3")
}

func TestRepeatedCrashes(t *testing.T) {
	r := newRig(t)
	for i := range 6 {
		r.crash(condition.Condition{Cause: condition.Exited})
		r.status.At = r.status.At.Add(2 * time.Second) // no pass sees it down
		r.set(satl.Healthy, 1, nil)
		r.status.At = r.status.At.Add(time.Second)
		r.pass(2 * time.Minute)
		r.elect()
		r.pass(2 * time.Minute)
		if alarming := len(r.found) == 1 && r.found[0].Kind == satl.FindingCrashes && r.found[0].Incident == "1"; alarming != (i >= 2) {
			t.Errorf("after %d crashes: %+v", i+1, r.found)
		}
	}
	r.store.View(func(tx store.ReadTx) { new(Reader).AddNotes(tx, &r.status) })
	if want := "web keeps crashing (6 times), for 24m18s: exit code 3"; len(r.web.Notes) != 1 || r.web.Notes[0].Text != want {
		t.Errorf("notes: %+v", r.web.Notes)
	}
	if r.pass(recurrence); len(r.found) > 0 {
		t.Errorf("long after the last one: %+v", r.found)
	}
	r.expect("0s+12s web crashed 6 times, and was down for 12s: exit code 3")
}

func TestCrashesCountFromTheLastDeploy(t *testing.T) {
	r := newRig(t)
	j := newJournal(nil, epoch)
	var deploys []deploy
	crash := func() (titles string) {
		r.status.At = r.status.At.Add(time.Minute)
		j.now = r.status.At
		failed := &api.Task{NodeID: "n2", Status: api.TaskStatus{State: api.TaskStateFailed, Timestamp: ptypes.MustTimestampProto(r.status.At)}}
		for _, f := range j.advance(observation{Status: r.status, deploys: deploys, crashes: map[string]crashes{"web": {tasks: []*api.Task{failed}, why: exits}}}) {
			titles += f.Title
		}
		r.status.At = r.status.At.Add(time.Minute)
		j.now = r.status.At
		j.advance(observation{Status: r.status, deploys: deploys})
		return titles
	}
	for release := range uint64(2) {
		done := deployed{ServiceID: "id", Number: release + 1, Outcome: revision.Completed}
		deploys = append(deploys, deploy{deployed: done, service: "web", start: r.status.At, end: r.status.At})
		j.advance(observation{Status: r.status, deploys: deploys})
		for i, want := range []string{"", "", "web keeps crashing (3 times)"} {
			if got := crash(); got != want {
				t.Errorf("crash %d of release %d: got %q, want %q", i+1, release+1, got, want)
			}
		}
	}
}

func TestCrashLoopIsDownOnlyWhileNothingServes(t *testing.T) {
	r := newRig(t)
	for _, serving := range []uint64{0, 1, 0, 1} {
		r.set(satl.Down, serving, exits)
		r.pass(time.Minute)
	}
	r.expect("0s+4m0s web was degraded, and was down for 2m0s: exit code 3")
}

func TestFailuresThatAreNoCrashes(t *testing.T) {
	r := newRig(t)
	for _, c := range []condition.Condition{
		{Cause: condition.MachineRestarted}, {Cause: condition.Exited, Health: condition.Pending}, {Cause: condition.Exited, Outage: condition.Outage{Service: "db"}},
	} {
		r.crash(c)
		r.pass(time.Minute)
	}
	r.expect()
}

func TestPowerCut(t *testing.T) {
	r := newRig(t)
	r.write(func(tx store.Tx) error {
		return store.CreateNode(tx, &api.Node{ID: "n2", Description: &api.NodeDescription{Hostname: "n2"}})
	})
	r.status.At = epoch.Add(time.Hour)
	if _, err := r.recorder.Record(t.Context(), r.status, Gap{epoch, "it was off", "n2"}); err != nil {
		t.Fatal(err)
	}
	r.crash(condition.Condition{Cause: condition.MachineRestarted})
	r.set(satl.Updating, 0, nil)
	r.pass(20 * time.Second)
	r.set(satl.Healthy, 1, nil)
	r.pass(time.Hour)

	r.crash(condition.Condition{Cause: condition.MachineRestarted}) // its successor serves already
	r.pass(time.Minute)
	r.expect("0s+1h0m20s node n2 was down for a reboot: the cluster had no leader (1h0m0s): web was down (1h0m20s)",
		"2h0m20s+0s node n2 was down for a reboot: the machine of node n2 was off, or has restarted")
}

func TestFailedRuns(t *testing.T) {
	r := newRig(t)
	r.web.Job, r.web.Desired = true, 0
	r.set(satl.Down, 0, exits)
	for range 3 {
		r.crash(condition.Condition{Cause: condition.Exited})
		r.pass(10 * time.Minute)
	}
	r.set(satl.Healthy, 0, nil)
	r.pass(time.Minute)
	r.expect("0s+30m0s job web failed 3 times: exit code 3")
}

func TestFaultsOfANode(t *testing.T) {
	r := newRig(t)
	disk := func(text string) satl.NodeFault {
		return satl.NodeFault{Node: "n2", Kind: satl.FaultDisk, Text: text, Warning: true}
	}
	for _, step := range []struct {
		state  swarm.NodeState
		faults []satl.NodeFault
	}{
		{swarm.NodeStateReady, []satl.NodeFault{disk("9MiB free")}},
		{swarm.NodeStateReady, []satl.NodeFault{disk("8MiB free"), {Node: "n2", Kind: satl.FaultShutdown, Text: "shuts down"}}},
		{swarm.NodeStateDown, nil},
		{swarm.NodeStateUnknown, nil},
		{swarm.NodeStateReady, []satl.NodeFault{disk("7MiB free")}},
		{swarm.NodeStateReady, nil},
	} {
		r.status.Nodes[0].State, r.status.Faults = step.state, step.faults
		r.pass(time.Minute)
	}
	r.expect("0s+5m0s node n2 was short of disk space: 9MiB free", "1m0s+3m0s node n2 was down: shuts down: its satld does not answer")
}

func TestNewAddress(t *testing.T) {
	r := newRig(t)
	at := func(name, addr string) *api.Node {
		engine := &api.EngineDescription{Labels: map[string]string{swarmspec.AddrLabel: addr + ":2377"}}
		return &api.Node{ID: name, Description: &api.NodeDescription{Hostname: name, Engine: engine}}
	}
	r.write(func(tx store.Tx) error { return store.CreateNode(tx, at("n1", "192.0.2.1")) })
	r.write(func(tx store.Tx) error { return store.CreateNode(tx, at("n2", "192.0.2.2")) })
	r.pass(time.Minute)
	r.write(func(tx store.Tx) error { return store.UpdateNode(tx, at("n1", "192.0.2.9")) })
	r.elect()
	r.pass(time.Minute)
	r.expect("1m0s+0s node n1 got a new address: from 192.0.2.1 to 192.0.2.9")
	for name, want := range map[string]int{"n1": 1, "n2": 0} {
		if list, err := r.list(epoch, name); err != nil || len(list.Incidents) != want {
			t.Errorf("%s: %+v, %v", name, list, err)
		}
	}
}

func TestFailedDeployIsOneIncident(t *testing.T) {
	r := newRig(t)
	j := newJournal(nil, epoch)
	failing := deploy{deployed: deployed{ServiceID: "id", Number: 2, Outcome: revision.RollingOut}, service: "web", changes: "image", start: epoch}
	r.set(satl.Degraded, 1, exits)
	r.web.Rollout = &satl.Rollout{State: swarm.UpdateStateUpdating, Message: secret}
	j.advance(observation{Status: r.status, deploys: []deploy{failing}})

	failing.Outcome, failing.end = revision.Failed, epoch.Add(time.Minute)
	back := deploy{deployed: deployed{"id", 3, true, revision.Completed}, service: "web", start: failing.end, end: failing.end}
	r.set(satl.Healthy, 1, nil)
	r.web.Rollout = &satl.Rollout{State: swarm.UpdateStateRollbackStarted, Message: "update rolled back due to failure: " + secret, Failure: exits}
	if found := j.advance(observation{Status: r.status, deploys: []deploy{failing, back}}); len(found) != 1 || found[0].Incident != "1" {
		t.Errorf("found %+v", found)
	}
	if err := j.save(r.store); err != nil {
		t.Fatal(err)
	}
	j = newJournal(j.entries, epoch)
	r.web.LastFailure = &satl.Problem{Kind: satl.Exits, Cause: "exit code 7"} // of the restored version
	j.advance(observation{Status: r.status})
	if err := j.save(r.store); err != nil {
		t.Fatal(err)
	}
	r.expect("0s+1m0s deploy of web (revision 2, failed): image: exit code 3", "1m0s+0s rollback of web (revision 3, completed)")
}

func TestPauseIsNotBlamedOnLostNode(t *testing.T) {
	r := newRig(t)
	r.set(satl.Degraded, 1, &satl.Problem{Kind: satl.NodeLost, Cause: "node n2 does not answer"})
	r.web.Rollout = &satl.Rollout{State: swarm.UpdateStatePaused, Failure: exits}
	if pause := Find(r.status)[0]; pause.Kind != satl.FindingRollout || pause.Cause != exits.Cause {
		t.Errorf("found %+v", pause)
	}
}

func TestLimits(t *testing.T) {
	r := newRig(t)
	r.status.Nodes[0].State = swarm.NodeStateDown
	r.crash(condition.Condition{Cause: condition.Exited})
	r.pass(time.Minute)
	for i := range maxEnded + 10 {
		r.status.Services = append(r.status.Services, satl.Diagnosis{Name: fmt.Sprint("s", i), State: satl.Down, Problem: exits})
	}
	r.pass(time.Second)
	r.status.Services = r.status.Services[:1]
	r.pass(20 * time.Second)
	if list, err := r.list(epoch); err != nil || len(list.Incidents) != maxEnded+1 || len(list.Warnings) != 1 {
		t.Errorf("%d incidents, %q, %v", len(list.Incidents), list.Warnings, err)
	}
	if list, err := r.list(epoch, "web"); err != nil || len(list.Incidents) > 0 {
		t.Errorf("the oldest incident is back: %+v, %v", list, err)
	}
	r.status.At = epoch.Add(maxAge + time.Hour)
	r.pass(time.Second)
	r.expect("0s+2161h0m5s node n2 was down: its satld does not answer")
}

func TestList(t *testing.T) {
	r := newRig(t)
	r.write(func(tx store.Tx) error { return records.Put(tx, kind, resourceID(7), "damaged") })
	r.set(satl.Down, 0, exits)
	r.pass(time.Minute)
	r.write(func(tx store.Tx) error { return store.DeleteService(tx, "id") })
	r.status.Services = nil
	r.pass(time.Minute)
	for _, name := range []string{"web", "WEB", "shop"} {
		if list, err := r.list(epoch.Add(time.Second), name); err != nil || len(list.Incidents) != 1 || list.Incidents[0].ID != "8" {
			t.Errorf("%s: %+v, %v", name, list, err)
		}
	}
	if list, err := r.list(r.status.At); err != nil || len(list.Incidents) > 0 {
		t.Errorf("after its end: %+v, %v", list, err)
	}
	if _, err := r.list(epoch, "typo"); !errdefs.IsNotFound(err) {
		t.Errorf("an unknown name: %v", err)
	}
}

func TestUnreadableAddresses(t *testing.T) {
	r := newRig(t)
	var log strings.Builder
	r.recorder.Log = slog.New(slog.NewTextHandler(&log, nil))
	for id, addr := range map[string]string{"n1": "192.0.2.1:2377", "n2": "192.0.2.2:2377"} {
		engine := &api.EngineDescription{Labels: map[string]string{swarmspec.AddrLabel: addr}}
		r.write(func(tx store.Tx) error {
			return store.CreateNode(tx, &api.Node{ID: id, Description: &api.NodeDescription{Engine: engine}})
		})
	}
	r.write(func(tx store.Tx) error { return records.Put(tx, kind, addressesID, "no map") })
	r.pass(time.Minute)
	r.expect()
	if strings.Count(log.String(), "cannot read the last addresses") != 1 {
		t.Errorf("want one warning, got %q", log.String())
	}
}

func TestCrashesNameTheirDeploy(t *testing.T) {
	const deploy = "It fails soon after the deploy of revision 2 of web."
	r := newRig(t)
	r.web.LastFailure = &satl.Problem{Kind: satl.Exits, Cause: "exit code 3", Deploy: deploy}
	for range repeated {
		r.pass(time.Minute)
		r.crash(condition.Condition{Cause: condition.Exited, Stop: condition.Ended})
	}
	r.pass(10 * time.Second)
	if len(r.found) != 1 || !strings.HasPrefix(r.found[0].Advice, deploy) {
		t.Errorf("findings: %+v", r.found)
	}
	list, err := r.list(epoch)
	if err != nil || len(list.Incidents) != 1 || !slices.Contains(list.Incidents[0].Causes, satl.Cause{Text: deploy}) {
		t.Errorf("incidents: %+v, %v", list, err)
	}
}
