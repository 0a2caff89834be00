// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/api/satl"
	"satld/internal/model/condition"
	"satld/internal/model/revision"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
)

// timeline returns that of web since an hour before the epoch.
func (r *rig) timeline(gap Gap) satl.Timeline {
	r.Helper()
	var all satl.Availability
	var err error
	r.store.View(func(tx store.ReadTx) {
		all, err = new(Reader).Availability(tx, epoch.Add(-time.Hour), r.status.At, gap, "web")
	})
	if err != nil {
		r.Fatal(err)
	}
	return all.Services[0]
}

// expectPeriods compares the periods, each as "START LEVEL DURATION". Neighbours of one level are joined.
func (r *rig) expectPeriods(gap Gap, want ...string) {
	r.Helper()
	var joined []satl.Period
	for _, p := range r.timeline(gap).Periods {
		if n := len(joined); n > 0 && joined[n-1].End.Equal(p.Start) && joined[n-1].Down == joined[n-1].End.Sub(joined[n-1].Start) && p.Down == p.End.Sub(p.Start) {
			joined[n-1].End, joined[n-1].Down = p.End, joined[n-1].Down+p.Down
		} else {
			joined = append(joined, p)
		}
	}
	var got []string
	for _, p := range joined {
		line := p.Start.Sub(epoch).String()
		for i, d := range []time.Duration{p.Up, p.Degraded, p.Down, p.Idle} {
			if d != 0 {
				line += fmt.Sprint(" ", []string{"up", "degraded", "down", "idle"}[i], " ", d)
			}
		}
		got = append(got, line)
	}
	if !slices.Equal(got, want) {
		r.Errorf("got %q\nwant %q", got, want)
	}
}

func TestTimelineOfAnOutage(t *testing.T) {
	r := newRig(t)
	r.web.Desired = 2
	r.pass(time.Minute)
	r.set(satl.Degraded, 1, exits)
	r.pass(time.Minute)
	r.set(satl.Down, 0, exits)
	r.web.OutageSince = r.status.At // so the pauses have it too
	r.pass(time.Minute)
	r.elect()
	r.set(satl.Healthy, 2, nil)
	r.web.OutageSince = time.Time{}
	r.pass(time.Minute)
	r.expectPeriods(Gap{}, "0s up 1m0s", "1m0s degraded 1m0s", "2m0s down 1m0s", "3m0s up 1m0s")
}

func TestTimelineHasTheBreaksOfAnIncident(t *testing.T) {
	r := newRig(t)
	r.pass(time.Minute)
	for range 2 {
		r.crash(condition.Condition{Cause: condition.Exited})
		r.status.At = r.status.At.Add(2 * time.Second) // no pass sees it down
		r.set(satl.Healthy, 1, nil)
		r.status.At = r.status.At.Add(3 * time.Second)
		r.pass(10 * time.Minute)
	}
	r.expect("1m0s+4s web crashed 2 times, and was down for 4s: exit code 3")
	r.expectPeriods(Gap{}, "0s up 1m0s", "1m0s down 2s", "1m2s up 10m3s", "11m5s down 2s", "11m7s up 10m3s")
	list, err := r.list(epoch)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, o := range list.Incidents[0].Occurrences {
		got = append(got, fmt.Sprint(o.Start.Sub(epoch), "+", o.Duration))
	}
	if want := []string{"1m0s+2s", "11m5s+2s"}; !slices.Equal(got, want) {
		t.Errorf("its times are %q, want %q", got, want)
	}
}

func TestTimelineOfALongCrashLoop(t *testing.T) {
	const rounds = 10 * maxSpans
	r := newRig(t)
	for range rounds {
		r.set(satl.Healthy, 1, nil)
		r.pass(50 * time.Second)
		r.set(satl.Down, 0, exits)
		r.pass(10 * time.Second)
	}
	periods := r.timeline(Gap{}).Periods
	var up, down time.Duration
	for _, p := range periods {
		up, down = up+p.Up, down+p.Down
	}
	if up.Round(time.Millisecond) != rounds*50*time.Second || down.Round(time.Millisecond) != rounds*10*time.Second {
		t.Errorf("up for %v and down for %v", up, down)
	}
	if len(periods) > 2*(maxSpans+1) {
		t.Errorf("%d periods are kept", len(periods))
	}
	if recent := periods[len(periods)-3]; recent.Down != 10*time.Second || recent.Up != 0 {
		t.Errorf("the outage of a minute ago is not exact: %+v", recent)
	}
}

func TestTimelineOfAStoppedService(t *testing.T) {
	r := newRig(t)
	r.set(satl.Updating, 0, nil)
	r.pass(time.Minute)
	r.set(satl.Healthy, 1, nil)
	r.pass(time.Minute)
	r.set(satl.Healthy, 0, nil)
	r.web.Desired, r.web.Idle = 0, satl.IdleStopped
	r.pass(time.Hour)
	r.elect()
	r.set(satl.Updating, 0, nil)
	r.web.Desired, r.web.Idle = 1, ""
	r.pass(time.Minute)
	r.set(satl.Healthy, 1, nil)
	r.pass(time.Minute)
	r.expect()
	r.expectPeriods(Gap{}, "1m0s up 1m0s", "2m0s idle 1h1m0s", "1h3m0s up 1m0s")
}

func TestTimelineHasTheGapOfAnUpdate(t *testing.T) {
	r := newRig(t)
	r.pass(time.Minute)
	r.set(satl.Updating, 0, nil)
	r.web.OutageSince = r.status.At.Add(-time.Second)
	r.pass(10 * time.Second)
	r.write(func(tx store.Tx) error {
		status := api.TaskStatus{State: api.TaskStateRunning, Timestamp: ptypes.MustTimestampProto(r.status.At.Add(-3 * time.Second))}
		return store.CreateTask(tx, &api.Task{ID: "new", ServiceID: "id", DesiredState: api.TaskStateRunning, Status: status})
	})
	r.web.Serving, r.web.OutageSince = 1, time.Time{}
	r.pass(time.Minute)
	r.expect()
	r.expectPeriods(Gap{}, "0s up 59s", "59s down 8s", "1m7s up 1m3s")
}

func TestTimelineOfAJob(t *testing.T) {
	r := newRig(t)
	r.web.Job, r.web.Desired = true, 0
	for _, state := range []satl.State{satl.Healthy, satl.Down, satl.Healthy} {
		r.set(state, 0, exits)
		r.pass(time.Minute)
	}
	r.expectPeriods(Gap{}, "0s idle 1m0s", "1m0s down 1m0s", "2m0s idle 1m0s")
}

func TestTimelineWithoutALeader(t *testing.T) {
	r := newRig(t)
	r.pass(time.Minute)
	gap := Gap{Since: r.status.At, Cause: "satld did not run"}
	r.status.At = r.status.At.Add(time.Hour)
	r.expectPeriods(gap, "0s up 1m0s")
	r.elect()
	if _, err := r.recorder.Record(t.Context(), r.status, gap); err != nil {
		t.Fatal(err)
	}
	r.pass(time.Minute)
	r.expectPeriods(Gap{}, "0s up 1m0s", "1h1m0s up 1m0s")
}

// down removes web.
func (r *rig) down() {
	r.write(func(tx store.Tx) error { return store.DeleteService(tx, r.web.ID) })
	r.status.Services = r.status.Services[:0]
}

// up creates web again, with another ID.
func (r *rig) up() {
	r.status.Services = r.status.Services[:1]
	r.web.ID += "+"
	r.set(satl.Updating, 0, nil)
	r.write(func(tx store.Tx) error {
		meta := api.Meta{CreatedAt: ptypes.MustTimestampProto(r.status.At)}
		return store.CreateService(tx, &api.Service{ID: r.web.ID, Meta: meta, Spec: api.ServiceSpec{Annotations: api.Annotations{Name: "web"}}})
	})
}

func TestTimelineThroughDownAndUp(t *testing.T) {
	r := newRig(t)
	r.pass(time.Minute)
	r.set(satl.Down, 0, exits)
	r.pass(time.Minute)
	r.set(satl.Healthy, 1, nil)
	r.pass(time.Minute)
	r.down()
	r.pass(time.Hour)
	r.elect()
	r.up()
	before := []string{"0s up 1m0s", "1m0s down 1m0s", "2m0s up 55s"}
	r.expectPeriods(Gap{}, append(before, "2m55s idle 1h0m5s")...) // no pass has seen it yet
	r.pass(time.Minute)
	r.set(satl.Healthy, 1, nil)
	r.pass(time.Minute)

	r.down()
	r.up() // between two passes
	r.pass(5 * time.Second)
	r.set(satl.Healthy, 1, nil)
	r.pass(time.Minute)
	r.expectPeriods(Gap{}, append(before, "2m55s idle 1h1m5s", "1h4m0s up 55s", "1h4m55s idle 10s", "1h5m5s up 1m0s")...)
}

func TestTimelineKeepsAFailedFirstDeploy(t *testing.T) {
	r := newRig(t)
	r.write(func(tx store.Tx) error {
		return records.Put(tx, kind, resourceID(1), entry{
			Number: 1, key: key{Service("web"), topicDeploy}, Start: epoch, End: epoch, Deploy: deployed{ServiceID: "id", Number: 1, Outcome: revision.Failed},
		})
	})
	r.set(satl.Down, 0, exits)
	r.pass(time.Minute)
	r.down()
	r.pass(time.Minute)
	r.up()
	r.set(satl.Healthy, 1, nil)
	r.pass(time.Minute)
	r.expectPeriods(Gap{}, "0s down 1m0s", "1m0s idle 1m0s", "2m0s up 1m0s")
	if got := r.timeline(Gap{}).Deploys; len(got) == 0 || got[0].Outcome != satl.OutcomeFailed {
		t.Errorf("deploys: %+v", got)
	}
}

// A leader of 0.7.0 deletes the pauses of a removed service. Its incidents alone must not count against the next one.
func TestTimelineOfAServiceWhosePastIsLost(t *testing.T) {
	r := newRig(t)
	r.set(satl.Down, 0, exits)
	r.pass(time.Minute)
	r.down()
	r.write(func(tx store.Tx) error { return store.DeleteResource(tx, pausesPrefix+"id") })
	r.up()
	r.set(satl.Healthy, 1, nil)
	r.pass(time.Minute)
	r.expectPeriods(Gap{}, "1m0s up 1m0s")
}

func TestPausesOfRemovedServicesAreLimited(t *testing.T) {
	all := pausesByID{"id": {Idle: stopwatch{Since: epoch.Add(-2 * maxAge)}}}
	for i := range maxRemoved + 1 {
		all[removedKey(fmt.Sprint(i))] = pauses{Idle: stopwatch{Since: epoch.Add(time.Duration(i))}}
	}
	all.expire(epoch)
	_, oldest := all[removedKey("0")]
	if _, stopped := all["id"]; oldest || !stopped || len(all) != maxRemoved+1 {
		t.Errorf("%d are kept; the oldest: %v; a stopped service: %v", len(all), oldest, stopped)
	}
}

func TestTimelineEndsWithTheKeptIncidents(t *testing.T) {
	r := newRig(t)
	r.pass(time.Minute)
	for i := range maxEnded {
		r.status.Services = append(r.status.Services, satl.Diagnosis{Name: fmt.Sprint("s", i), State: satl.Down, Problem: exits})
	}
	r.pass(5 * time.Second)
	r.status.Services = r.status.Services[:1]
	r.pass(20 * time.Second)
	r.expectPeriods(Gap{}, "1m5s up 20s")
}

func TestTimelineOfAnEarlierRelease(t *testing.T) {
	r := newRig(t)
	r.write(func(tx store.Tx) error {
		return records.Put(tx, kind, resourceID(1), entry{
			Number: 1, key: key{Service("web"), topicHealth}, Start: epoch.Add(10 * time.Minute), End: epoch.Add(20 * time.Minute), Times: 2,
			Active: stopwatch{Total: 3 * time.Minute}, Down: stopwatch{Total: time.Minute},
		})
	})
	r.write(func(tx store.Tx) error {
		return records.Put(tx, "satl.served", "served.id", map[string]time.Time{"First": epoch})
	})
	r.status.At = epoch.Add(time.Hour)
	r.pass(time.Minute)
	r.expectPeriods(Gap{}, "0s up 10m0s", "10m0s up 7m0s degraded 2m0s down 1m0s", "20m0s up 41m0s")
}

func TestPausesInTheStore(t *testing.T) {
	r := newRig(t)
	var log strings.Builder
	r.recorder.Log = slog.New(slog.NewTextHandler(&log, nil))
	stored := func() (all []*api.Resource) {
		r.store.View(func(tx store.ReadTx) { all = slices.Collect(storepeek.EachResource(tx, pausesPrefix)) })
		return all
	}
	r.write(func(tx store.Tx) error { return records.Put(tx, pausesKind, pausesPrefix+"id", "damaged") })
	r.expectPeriods(Gap{})
	r.pass(time.Minute)
	if strings.Count(log.String(), "cannot read when service has paused") != 1 {
		t.Errorf("want one warning, got %q", log.String())
	}
	before := stored()
	if r.pass(time.Hour); len(before) != 1 || !slices.Equal(stored(), before) {
		t.Error("the record is missing, or is written although nothing has happened")
	}
	r.write(func(tx store.Tx) error { return store.DeleteService(tx, "id") })
	r.status.Services = nil
	r.pass(time.Minute)
	r.status.At = r.status.At.Add(maxAge)
	if r.pass(time.Minute); len(stored()) > 0 {
		t.Error("the record of a removed service does not expire")
	}
	r.store.View(func(tx store.ReadTx) {
		if _, err := new(Reader).Availability(tx, epoch, epoch, Gap{}, "web"); !errdefs.IsNotFound(err) {
			t.Errorf("a removed service: %v", err)
		}
	})
}
