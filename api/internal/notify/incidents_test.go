// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/store/storepeek"
)

// expectIncidents compares the incidents other than deploys.
func (r *rig) expectIncidents(want ...string) {
	r.t.Helper()
	list, err := r.n.Incidents(r.t.Context(), time.Now().Add(-24*time.Hour), nil)
	var got []string
	for _, in := range list.Folded() {
		if in.Kind == satl.FindingDeploy {
			continue
		}
		got = append(got, fmt.Sprintf("%s, %v: %s", in.Title, in.Duration.Round(time.Minute), in.Causes[0].Text))
	}
	if got = append(got, list.Warnings...); err != nil || strings.Join(got, "\n") != strings.Join(want, "\n") {
		r.t.Fatalf("got %q, %v, want %q", got, err, want)
	}
}

func TestIncidentsWithoutAWebhook(t *testing.T) {
	withRig(t, func(r *rig) {
		r.down.Store(true)
		r.expect(2*time.Minute, "", satl.EventAlarm)
		r.apply(Change{RemoveWebhook: true})
		r.start()
		r.expect(10*time.Minute, "")
		r.down.Store(false)
		r.expect(time.Hour, "")
		r.expectIncidents("db was down, 12m0s: crashes")
		r.store.View(func(tx store.ReadTx) {
			if left := storepeek.Resources(tx, kind); len(left) > 0 {
				t.Errorf("the store has %v", left)
			}
		})
	})
}

func TestTimesWithoutALeader(t *testing.T) {
	withRig(t, func(r *rig) {
		r.leader.Store("")
		r.expect(10*time.Minute, "", satl.EventAlarm)
		r.expectIncidents("nothing is recorded now: the cluster has no leader")
		r.leader.Store("m1")
		r.expect(time.Hour, "", satl.EventRecovery)

		r.stop()
		time.Sleep(2 * time.Hour)
		r.boot = "2"
		r.start()
		r.expect(time.Minute, "")
		r.expectIncidents(
			"the cluster had no leader, 10m0s: too few managers",
			"node m1 was down for a reboot, 2h0m0s: the cluster had no leader (2h0m0s)")
	})
}

func TestShortRestartsAreNoIncident(t *testing.T) {
	for _, killed := range []bool{false, true} {
		withRig(t, func(r *rig) {
			r.expect(time.Minute-time.Second, "")
			for range 3 {
				r.end(killed)
				r.leader.Store("")
				time.Sleep(6 * time.Second)
				r.start()
				r.expect(1500*time.Millisecond, "") // the election
				r.leader.Store("m1")
				r.expect(3*time.Second, "")
			}
			r.expect(time.Minute, "")
			r.expectIncidents()
		})
	}
}

// end stops the daemon. One that is killed leaves its mark as it was.
func (r *rig) end(killed bool) {
	r.t.Helper()
	mark := filepath.Join(r.dir, "leader-seen")
	before, err := os.Stat(mark)
	r.stop()
	if err == nil && killed {
		err = os.Chtimes(mark, before.ModTime(), before.ModTime())
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

func TestMute(t *testing.T) {
	withRig(t, func(r *rig) {
		mute := func(d time.Duration, services ...string) error {
			return r.n.Mute(r.t.Context(), satl.MuteRequest{For: d, Services: services})
		}
		if long, typo := mute(8*24*time.Hour), mute(time.Hour, "typo"); !errdefs.IsInvalidArgument(long) || !errdefs.IsNotFound(typo) {
			r.t.Errorf("got %v and %v", long, typo)
		}
		if err := mute(time.Hour); err != nil {
			r.t.Fatal(err)
		}
		r.down.Store(true)
		r.start()
		r.expect(59*time.Minute, "")
		s := satl.Status{At: time.Now()}
		r.n.Annotate(r.t.Context(), &s, true)
		if fmt.Sprint(s.Warnings) != "[all notifications are muted for another 1m0s]" {
			r.t.Errorf("the status has %q", s.Warnings)
		}
		r.expectIncidents("db was down, 59m0s: crashes")
		r.expect(3*time.Minute, "", satl.EventAlarm)

		if err := mute(24 * time.Hour); err != nil {
			r.t.Fatal(err)
		}
		r.down.Store(false)
		r.expect(3*time.Minute, "", satl.EventRecovery)
		r.down.Store(true)
		r.expect(time.Hour, "")
		if err := r.n.Unmute(r.t.Context(), nil); err != nil {
			r.t.Fatal(err)
		}
		r.expect(2*time.Minute, "", satl.EventAlarm)
	})
}

func TestRestartsDelayNoRecovery(t *testing.T) {
	withRig(t, func(r *rig) {
		r.down.Store(true)
		r.expect(2*time.Minute, "", satl.EventAlarm)
		r.down.Store(false)
		r.expect(40*time.Second, "")
		r.start()
		r.expect(40*time.Second, "", satl.EventRecovery)
	})
}

func TestAlarmIsSavedOnceTheDiskAllows(t *testing.T) {
	withRig(t, func(r *rig) {
		obstacle := filepath.Join(r.dir, ownFile)
		if err := os.Mkdir(obstacle, 0o700); err != nil {
			r.t.Fatal(err)
		}
		r.leader.Store("")
		r.expect(2*time.Minute, "", satl.EventAlarm)
		if err := os.Remove(obstacle); err != nil {
			r.t.Fatal(err)
		}
		r.leader.Store("m1")
		r.expect(2*period, "")
		r.start()
		r.expect(2*time.Minute, "", satl.EventRecovery)
	})
}
