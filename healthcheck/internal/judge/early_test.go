// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/host/sockets"
	"satld/internal/model/policy"
	"satld/traffic/redirect"
)

const never = time.Hour

// server is a starting task. Its times count from its start.
type server struct {
	listens, passes time.Duration // from then on; it listens on port 80
	probeTakes      time.Duration
	published       []uint16
}

// start is what has become of a server's start.
type start struct {
	*played
	ended        time.Duration // with Admit or Replace
	regular      []time.Duration
	looks, early int
	told         []taskhealth.Effect // to the node
}

// startOf plays the scheduler, until the task is admitted or replaced.
func startOf(t *testing.T, srv server, rules Rules, facts taskhealth.Facts) *start {
	t.Helper()
	s := &start{played: &played{facts: facts, now: epoch}}
	for _, target := range srv.published {
		s.setup.Ports = append(s.setup.Ports, redirect.Port{Proto: "tcp", Target: target})
	}
	type pending struct {
		at    time.Time
		event Event
	}
	var queue []pending
	drop := func(track Track) {
		queue = slices.DeleteFunc(queue, func(p pending) bool {
			e, ends := p.event.(Ended)
			return p.event == Event(Due{track}) || ends && e.Track == track
		})
	}
	p := Probe{Rules: rules, Started: epoch}
	for next := Event(Begin{Probe: p, First: epoch.Add(p.Delay())}); ; next, s.now, queue = queue[0].event, queue[0].at, queue[1:] {
		o := s.take(next)
		for _, a := range o.actions {
			s.told = append(s.told, a.Do)
		}
		for _, a := range o.orders {
			switch a.Do {
			case Wait:
				drop(a.Track)
				queue = append(queue, pending{a.At, Due{a.Track}})
			case Abandon:
				drop(a.Track)
			case Try:
				if slices.ContainsFunc(queue, func(p pending) bool { _, ends := p.event.(Ended); return ends }) {
					t.Fatalf("two attempts at %v", s.now.Sub(epoch))
				}
				e := s.try(srv, a.Track)
				queue = append(queue, pending{e.Result.End, e})
			}
		}
		if slices.Contains(s.told, taskhealth.Admit) || slices.Contains(s.told, taskhealth.Replace) {
			s.ended = s.now.Sub(epoch)
			return s
		}
		slices.SortStableFunc(queue, func(a, b pending) int { return a.at.Compare(b.at) })
	}
}

func (s *start) try(srv server, track Track) Ended {
	age := s.now.Sub(epoch)
	e := Ended{Track: track, Attempt: s.Attempt(track, s.now), Result: probe.Result{Start: s.now, End: s.now}}
	switch track.Purpose {
	case Look:
		s.looks++
		if age >= srv.listens {
			e.Sight.Ports = []uint16{80}
		}
		return e
	case Early:
		s.early++
	default:
		s.regular = append(s.regular, age)
	}
	if e.Attempt.AfterPass.At == taskhealth.AllServers {
		e.Sight.Servers = []sockets.Server{{Proto: "tcp", Addr: netip.MustParseAddrPort("127.0.0.1:80")}}
		if age >= srv.listens {
			e.Sight.Servers[0].Addr = netip.MustParseAddrPort("0.0.0.0:80")
		}
	}
	e.Result.End = s.now.Add(srv.probeTakes)
	if age < srv.passes {
		e.Result.ExitCode = 1
	}
	return e
}

var (
	withPreset    = taskhealth.Facts{OfService: true, Rules: policy.Full.Grants()}
	withoutPreset = taskhealth.Facts{OfService: true}
)

func startRules(p Profile) Rules {
	return Rules{Spec: Spec{Interval: 30 * time.Second, StartInterval: 5 * time.Second, Timeout: 3 * time.Second, Retries: 2}, Profile: p}
}

func TestEarlyPass(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	limited := Profile{StartLimit: 5 * time.Minute}
	for name, c := range map[string]struct {
		server
		profile  Profile
		from, to time.Duration // when it is admitted
	}{
		"ready at once":                 {server{}, limited, 0, 50 * ms},
		"listens late":                  {server{listens: 10*s + ms, passes: 10*s + ms}, limited, 10 * s, 11 * s},
		"ready late":                    {server{passes: 10*s + ms}, limited, 10 * s, 11 * s},
		"withdrawn for its readiness":   {server{passes: 10*s + ms}, Profile{Readiness: true, KeepsRunning: true, ReturnAfter: 3}, 10 * s, 11 * s},
		"slow probe":                    {server{probeTakes: 2 * s}, limited, 2 * s, 2*s + 50*ms},
		"too slow for the first gap":    {server{probeTakes: 6 * s}, limited, 11 * s, 11 * s},
		"one published port is open":    {server{published: []uint16{443, 80}}, limited, 0, 50 * ms},
		"only another port is open":     {server{published: []uint16{5432}}, limited, 5 * s, 5 * s},
		"temporary server, then itself": {server{listens: 3 * s}, limited, 3 * s, 3300 * ms},
		"temporary server, or a worker": {server{listens: never}, limited, 5 * s, 5 * s},
		"the user's times":              {server{}, Profile{FixedStart: true}, 5 * s, 5 * s},
	} {
		got := startOf(t, c.server, startRules(c.profile), withPreset)
		if got.Probes[0].Status != taskhealth.Healthy || got.ended < c.from || got.ended > c.to {
			t.Errorf("%s: %+v after %v, want healthy after %v to %v", name, got.Probes[0].Verdict, got.ended, c.from, c.to)
		}
	}
}

func TestEarlyFailuresCountForNothing(t *testing.T) {
	for name, profile := range map[string]Profile{"retries": {}, "start limit": {StartLimit: 5 * time.Minute}} {
		broken := server{passes: never, probeTakes: 20 * time.Millisecond}
		got, want := startOf(t, broken, startRules(profile), withPreset), startOf(t, broken, startRules(profile), withoutPreset)
		if got.early == 0 || want.looks > 0 {
			t.Errorf("%s: %d early probes with the preset, and %d looks without", name, got.early, want.looks)
		}
		if !reflect.DeepEqual(got.Probes[0].Probe, want.Probes[0].Probe) || !slices.Equal(got.told, want.told) {
			t.Errorf("%s: %+v after %v,\nwant %+v after %v", name, got.Probes[0].Probe, got.told, want.Probes[0].Probe, want.told)
		}
		if got.ended != want.ended || !slices.Equal(got.regular, want.regular) {
			t.Errorf("%s: replaced after %v and probes at %v, want %v and %v", name, got.ended, got.regular, want.ended, want.regular)
		}
	}
}

func TestEarlyProbesBackOff(t *testing.T) {
	for _, c := range []struct {
		server
		looks, early int // at most, in a start of 15 minutes
	}{
		{server{listens: never, passes: never}, 55, 0},
		{server{passes: never}, 55, 55},
		{server{passes: never, probeTakes: time.Second}, 12, 12},
	} {
		got := startOf(t, c.server, startRules(Profile{StartLimit: 15 * time.Minute}), withPreset)
		if got.looks > c.looks || got.early > c.early {
			t.Errorf("%+v: %d looks and %d early probes", c, got.looks, got.early)
		}
	}
}

func TestEarlyPassBeginsTheRegularInterval(t *testing.T) {
	s := startOf(t, server{}, startRules(Profile{}), withPreset)
	if w := s.Probes[0]; w.due.Sub(s.now) != w.Rules.Interval || w.early.planned || len(w.Log) != 1 {
		t.Errorf("after the pass: %+v", w)
	}
}

func TestPassAheadOfDockerNeedsAListener(t *testing.T) {
	const s = time.Second
	rules := startRules(Profile{})
	rules.Docker = DockerTimes{Interval: 22 * s, Retries: 3, First: 22 * s}
	for name, c := range map[string]struct {
		server
		regular, early time.Duration // when it is admitted at the latest, without early probes and with them
	}{
		"a web server":                {server{}, 5 * s, s / 10},
		"a temporary server first":    {server{listens: 12 * s}, 15 * s, 14 * s},
		"and failures before that":    {server{listens: 17 * s, passes: 12 * s}, 20 * s, 19 * s},
		"a worker":                    {server{listens: never}, 22 * s, 22 * s},
		"a worker with a slow start":  {server{listens: never, passes: 25 * s}, 27 * s, 27 * s},
		"its published port is wrong": {server{published: []uint16{5432}}, 5 * s, 5 * s},
	} {
		for facts, latest := range map[taskhealth.Facts]time.Duration{withoutPreset: c.regular, withPreset: c.early} {
			facts.InRollout = true
			got := startOf(t, c.server, rules, facts)
			w := got.Probes[0]
			if earliest := min(c.listens, 22*s); w.Status != taskhealth.Healthy || got.ended < earliest || got.ended > latest {
				t.Errorf("%s: %v after %v, want healthy after %v to %v", name, w.Status, got.ended, earliest, latest)
			}
			if !w.Proof.Unconfirmed {
				t.Errorf("%s: a premature pass has confirmed the release", name)
			}
		}
	}
}
