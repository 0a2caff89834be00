// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
)

var webService = map[string]Service{"web": {Name: "web", Networks: []string{DefaultID}, VIP: true, Named: true}}

func attachFor(t *testing.T, m *Manager, id string, o Owner) netip.Addr {
	t.Helper()
	_, at, err := m.Attach(t.Context(), id, []Place{{NetworkID: DefaultID, Owner: o}})
	if err != nil {
		t.Fatal(err)
	}
	return at[0].Addr.Addr()
}

func detach(t *testing.T, m *Manager, id string) {
	t.Helper()
	if err := m.Detach(t.Context(), id); err != nil {
		t.Fatal(err)
	}
}

func setClaims(t *testing.T, m *Manager, c ClusterClaims) bool {
	t.Helper()
	changed, err := m.SetClaims(c)
	if err != nil {
		t.Fatal(err)
	}
	return changed
}

func TestPlainContainerKeepsItsAddress(t *testing.T) {
	dir, f := t.TempDir(), newFakeLinks()
	m := open(t, dir, f)
	want := attachFor(t, m, "a", Owner{ContainerID: "a", Container: "db"})
	next := func(what, before, id string, o Owner) {
		t.Helper()
		detach(t, m, before)
		attachFor(t, m, "other-"+id, Owner{ContainerID: "other-" + id, Container: "other-" + id})
		if got := attachFor(t, m, id, o); got != want {
			t.Errorf("%s: %s, want %s", what, got, want)
		}
	}
	next("restarted", "a", "a-2", Owner{ContainerID: "a", Container: "db"})
	next("recreated", "a-2", "b", Owner{ContainerID: "b", Container: "db"})
	m = open(t, dir, f)
	next("renamed, with a new daemon", "b", "b-2", Owner{ContainerID: "b", Container: "store"})
	f.dying = map[string]bool{"b-2": true}
	next("while its last jail is dying", "none", "b-3", Owner{ContainerID: "b", Container: "store"})
	if got := attachFor(t, m, "c", Owner{ContainerID: "c", Container: "store"}); got == want {
		t.Errorf("a new container has the address %s of the running one that had its name", got)
	}
}

func TestReplicaKeepsItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeLinks()
		m := open(t, t.TempDir(), f)
		setClaims(t, m, ClusterClaims{Services: map[string]Service{"db": {Networks: []string{DefaultID}, KeepsAddresses: true}}})
		slot := Owner{ServiceID: "db", Slot: "1"}
		want := attachFor(t, m, "a", slot)
		detach(t, m, "a")
		if got := attachFor(t, m, "other", Owner{ServiceID: "db", Slot: "2"}); got == want {
			t.Errorf("another slot has %s", got)
		}
		if got := attachFor(t, m, "b", slot); got != want {
			t.Errorf("the successor has %s, want %s", got, want)
		}

		f.dying = map[string]bool{"b": true}
		if err := m.vacate(t.Context(), want, true); err != nil || len(m.Attachments("b")) == 0 {
			t.Errorf("late news of the first task's end has disconnected its successor: %v", err)
		}
		f.dying = nil

		time.AfterFunc(time.Second, func() { detach(t, m, "b") })
		if got := attachFor(t, m, "c", slot); got != want {
			t.Errorf("after a slow detach: %s, want %s", got, want)
		}
		if got := attachFor(t, m, "d", slot); got == want {
			t.Errorf("two running tasks have %s", got)
		}
	})
}

// In a small subnet, the address that a client still uses outlasts any number of updates.
func TestUsedAddressIsReclaimedLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := open(t, t.TempDir(), newFakeLinks(), pool("10.88.0.0/28"))
		setClaims(t, m, ClusterClaims{Services: webService})
		learned := attachFor(t, m, "t0", Owner{ServiceID: "web"})
		vip, seen := m.VIP("web", DefaultID), map[netip.Addr]bool{}
		for i := 1; i <= 50; i++ {
			got := attachFor(t, m, fmt.Sprint("t", i), Owner{ServiceID: "web"})
			if got == learned || got == vip || seen[got] && len(seen) < 11 {
				t.Fatalf("task %d got %s; %s is in use, %s the virtual IP, and %d others were taken", i, got, learned, vip, len(seen))
			}
			seen[got] = true
			detach(t, m, fmt.Sprint("t", i-1))
			if _, err := m.MarkUsed([]netip.Addr{learned}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		if claims, _ := m.Claims(); !claims[learned].Ended || m.VIP("web", DefaultID) != vip || vip.String() != "10.88.0.14" {
			t.Errorf("virtual IP %s, claims %v", vip, claims)
		}
	})
}

func TestSpareOrder(t *testing.T) {
	now := time.Unix(1e9, 0)
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	claims, want := Claims{}, []netip.Addr{}
	for i, c := range []Claim{
		{Since: ago(time.Hour)}, {Since: ago(2 * time.Minute)}, // never used
		{Since: ago(48 * time.Hour), Used: ago(24 * time.Hour)},
		{Since: ago(time.Second)}, // its use is not known yet
		{Since: ago(72 * time.Hour), Used: ago(10 * time.Second)},
	} {
		c.Ended, want = true, append(want, fromUint(uint32(9-i)))
		claims[want[i]] = c
	}
	claims[fromUint(20)], claims[fromUint(21)], claims[fromUint(22)] = Claim{VIP: true}, Claim{}, Claim{NetworkID: "other", Ended: true}
	if got := claims.Spare("", now); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestReclaim(t *testing.T) {
	now, theirs, ours := time.Unix(1e9, 0), fromUint(1), fromUint(2)
	for name, c := range map[string]struct {
		since, used time.Time
		want        netip.Addr
	}{
		"unused":            {since: now.Add(-time.Hour), want: theirs},
		"used":              {since: now.Add(-time.Hour), used: now.Add(-time.Hour), want: ours},
		"use not known yet": {since: now.Add(-time.Second), want: ours},
	} {
		claims := Claims{theirs: {Owner: Owner{ServiceID: "web"}, Since: c.since, Used: c.used}, ours: {Owner: Owner{ServiceID: "db"}, Used: now}}
		if got := claims.Reclaim([]netip.Addr{theirs, ours}, "db", now); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
		var log strings.Builder
		if claims[theirs].WarnReclaimed(slog.New(slog.NewTextHandler(&log, nil)), theirs, Owner{}, now); (log.Len() == 0) != (c.want == theirs) {
			t.Errorf("%s: logged %q", name, &log)
		}
	}
}

func TestClaimsFollowTheService(t *testing.T) {
	dir, f := t.TempDir(), newFakeLinks()
	m := open(t, dir, f)
	addr := attachFor(t, m, "t1", Owner{}) // as an older daemon did
	attachFor(t, m, "t1", Owner{ServiceID: "web"})
	setClaims(t, m, ClusterClaims{Services: map[string]Service{"web": {Networks: []string{DefaultID}, VIP: true}}})
	if vip := m.VIP("web", DefaultID); vip.IsValid() {
		t.Errorf("%s is in the default network, although no name resolves to it", vip)
	}
	if !setClaims(t, m, ClusterClaims{Services: webService}) || setClaims(t, m, ClusterClaims{Services: webService}) || setClaims(t, m, ClusterClaims{}) {
		t.Error("only the first call changes something")
	}
	vip := m.VIP("web", DefaultID)
	if _, _, err := m.Attach(t.Context(), "fixed", []Place{{NetworkID: DefaultID, Addr: vip}}); !errdefs.IsConflict(err) {
		t.Errorf("a container asks for the virtual IP %s: %v", vip, err)
	}
	detach(t, m, "t1")
	m = open(t, dir, f)
	if claims, services := m.Claims(); len(claims) != 2 || !claims[addr].Ended || !claims[vip].VIP || !services["web"].VIP || m.NamedVIP("web", DefaultID) != vip {
		t.Errorf("without tasks, for the next daemon: %v, %v", claims, services)
	}
	setClaims(t, m, ClusterClaims{Services: map[string]Service{}})
	if claims, _ := m.Claims(); !claims[addr].Orphaned || !claims[vip].Orphaned || m.VIP("web", DefaultID).IsValid() {
		t.Errorf("after the removal: %v", claims)
	}

	m = open(t, dir, f)
	blog := Service{Name: "blog", Networks: []string{DefaultID}, VIP: true, Named: true}
	setClaims(t, m, ClusterClaims{Services: map[string]Service{"blog": blog}})
	if got := attachFor(t, m, "t2", Owner{ServiceID: "blog"}); got == addr || m.VIP("blog", DefaultID) == vip {
		t.Errorf("another service has %s and %s", got, m.VIP("blog", DefaultID))
	}
	setClaims(t, m, ClusterClaims{Services: map[string]Service{"blog": blog, "web2": webService["web"]}})
	if claims, _ := m.Claims(); claims[addr].ServiceID != "web2" || claims[addr].Orphaned || m.VIP("web2", DefaultID) != vip {
		t.Errorf("for the next service with that name: %v", claims)
	}
}

func TestClaimsAreLimited(t *testing.T) {
	s := newState("boot")
	s.setNetwork(Network{ID: DefaultID, Subnet: netip.MustParsePrefix("10.88.0.0/20")})
	for i := range maxSpare + 10 {
		s.Claims[fromUint(uint32(i))] = Claim{NetworkID: DefaultID, Owner: Owner{ContainerID: "c"}, Since: time.Unix(int64(i), 0)}
	}
	s.settleClaims(time.Now())
	if _, oldest := s.Claims[fromUint(9)]; oldest || len(s.Claims) != maxSpare {
		t.Errorf("%d claims, one of the oldest: %t", len(s.Claims), oldest)
	}
}

// An address is announced again and again while its container may answer for it, and handed back at the end.
func TestAnnouncements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeLinks()
		m := open(t, t.TempDir(), f)
		var sent []string
		m.announcer = func() announcer {
			return func(_ string, a netip.Addr, mac string) error {
				sent = append(sent, a.String()+" "+mac)
				return nil
			}
		}
		addr := []netip.Addr{attachFor(t, m, "t1", Owner{ServiceID: "web"})}
		expect := func(what string, taken, attracted []netip.Addr, times int, want string) {
			t.Helper()
			sent = nil
			if err := m.Take(t.Context(), taken, attracted); err != nil {
				t.Fatal(err)
			}
			time.Sleep(9500 * time.Millisecond)
			synctest.Wait()
			if len(sent) < times || len(sent) > times+1 || len(slices.Compact(slices.Clone(sent))) != 1 || sent[0] != want || !slices.Equal(f.answers[DefaultID], taken) {
				t.Errorf("%s: sent %q, answers for %v", what, sent, f.answers[DefaultID])
			}
		}
		expect("attracted", nil, addr, 10, "10.88.0.2 ")
		detach(t, m, "t1")
		expect("taken", addr, nil, announcements, "10.88.0.2 ")
		expect("released", nil, nil, announcements, "10.88.0.2 02:42:0a:58:00:02")
	})
}
