// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"time"

	"satld/api/satl"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

const (
	// notifyAfter is how long a problem lasts before its message.
	notifyAfter = 30 * time.Second
	// notifyDelay is how much longer a message may take: the leader marks a node Down, and a delivery is retried.
	notifyDelay = 90 * time.Second
	// lastRecovery is how long the last recovery may take: crashes count for 15 minutes, and an incident that flaps is held for up to 30.
	lastRecovery = 52 * time.Minute
	// maintenance is how long some plays are muted at their start.
	maintenance = 2 * time.Minute
)

// receiver is the cluster's webhook. Every machine reaches it.
type receiver struct {
	unreliable bool // it fails for 20 s in each 2 minutes
	mutedUntil time.Time
	messages   []satl.Notification
	read       int // how many of them steps have expected
	open       []*incident

	leader      *daemon
	leaderSince time.Time          // or since when there is none
	planned     map[string]*daemon // who has sent a message, by its ID
}

// incident is what the receiver believes.
type incident struct {
	key      string
	sender   *machine
	opened   time.Time
	findings []satl.Finding // that have not ended
}

func (in *incident) missesLeader() bool {
	return slices.ContainsFunc(in.findings, func(f satl.Finding) bool { return f.Kind == satl.FindingLeader })
}

// explains reports whether an open incident names a service or one that it needs, also through others that are down.
func (r *receiver) explains(d satl.Diagnosis, all []satl.Diagnosis) bool {
	named := func(name string) bool { return r.knows(satl.SubjectService, name) }
	if named(d.Name) || slices.ContainsFunc(d.Needs, named) {
		return true
	}
	others := slices.DeleteFunc(slices.Clone(all), func(o satl.Diagnosis) bool { return o.Name == d.Name })
	return slices.ContainsFunc(others, func(o satl.Diagnosis) bool {
		return o.State == satl.Down && slices.Contains(d.Needs, o.Name) && r.explains(o, others)
	})
}

// knows reports whether an open incident names a service or node.
func (r *receiver) knows(t satl.SubjectType, name string) bool {
	return slices.ContainsFunc(r.open, func(in *incident) bool {
		return slices.ContainsFunc(in.findings, func(f satl.Finding) bool { return f.Subject == satl.Subject{Type: t, Name: name} })
	})
}

// subscribe sets the webhook, through the last manager.
func (w *world) subscribe(s schedule.Schedule) error {
	w.locked(func() {
		w.receiver = receiver{unreliable: s.Seed%3 == 2, leaderSince: time.Now(), planned: map[string]*daemon{}}
	})
	hook := satl.Webhook{Receiver: satl.Receiver{URL: "http://receiver.test/"}, After: notifyAfter}
	operator := w.machines[s.Managers-1].daemon.operator()
	if s.Seed%7 == 6 {
		w.locked(func() { w.receiver.mutedUntil = time.Now().Add(maintenance) })
		if err := operator.Mute(context.Background(), maintenance); err != nil {
			return err
		}
	}
	return operator.SetWebhook(context.Background(), hook)
}

// webhook is the way from a daemon to the receiver.
type webhook struct{ d *daemon }

func (h webhook) RoundTrip(r *http.Request) (*http.Response, error) {
	var m satl.Notification
	if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
		return nil, err
	}
	answer := httptest.NewRecorder()
	err := h.d.act(func(from *machine) error {
		if w := from.w; w.receiver.unreliable && time.Since(w.begun)%(2*time.Minute) > 100*time.Second {
			answer.WriteHeader(http.StatusServiceUnavailable)
		} else {
			w.receive(h.d, m)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return answer.Result(), nil
}

// receive judges a message.
func (w *world) receive(from *daemon, m satl.Notification) {
	r := &w.receiver
	w.logf("  message %s from %v, %s: %s", m.ID, from.m.name, m.Event, m.Title)
	if first, repeated := r.planned[m.ID]; repeated {
		if first == from && from == r.leader && !within(notifyDelay, r.leaderSince) {
			w.broken(sim.Notified, "%s is repeated without a change of leader", m.ID)
		}
		return
	}
	if m.At.Before(r.mutedUntil) {
		w.broken(sim.Notified, "%s is sent during a mute", m.ID)
	}
	r.planned[m.ID], r.messages = from, append(r.messages, m)
	i := slices.IndexFunc(r.open, func(in *incident) bool { return in.key == m.Key })
	if (i < 0) != (m.Event == satl.EventAlarm) {
		w.broken(sim.Notified, "%s %s is out of order", m.Event, m.ID)
		return
	}
	if i < 0 {
		i, r.open = len(r.open), append(r.open, &incident{key: m.Key, sender: from.m, opened: m.At})
	}
	in := r.open[i]
	for _, f := range m.Findings {
		in.findings = slices.DeleteFunc(in.findings, func(o satl.Finding) bool { return o.Subject == f.Subject && o.Kind == f.Kind })
		if f.State != satl.FindingEnded {
			in.findings = append(in.findings, f)
		} else if f.Kind == satl.FindingDown { // a message names only the worse of the two
			in.findings = append(in.findings, satl.Finding{Subject: f.Subject, Kind: satl.FindingDegraded})
		}
	}
	switch m.Event {
	case satl.EventRecovery:
		r.open = slices.Delete(r.open, i, i+1)
	case satl.EventAlarm:
		w.checkFlood(in, m)
	}
}

// checkFlood judges an alarm by those before it, whoever has sent them.
func (w *world) checkFlood(in *incident, m satl.Notification) {
	r := &w.receiver
	for _, o := range r.open {
		if o != in && in.missesLeader() && o.missesLeader() && o.sender.left.Before(o.opened) && in.sender.inTouch(o.sender, time.Since(o.opened)+reconnection) {
			w.broken(sim.Notified, "%v and %v both report the missing leader", o.sender.name, in.sender.name)
		}
	}
	waited := func(m satl.Notification) bool {
		return m.Event == satl.EventAlarm && !slices.ContainsFunc(m.Findings, func(f satl.Finding) bool {
			return f.Kind == satl.FindingRollout || f.Kind == satl.FindingLeader || f.Kind == satl.FindingDisk
		})
	}
	// An alarm takes along all that is broken, so what follows is new, or was well for a moment.
	if n := count(r.messages, func(o satl.Notification) bool { return waited(o) && m.At.Sub(o.At) < notifyAfter }); n > 2 {
		w.broken(sim.Notified, "%d alarms within %v", n, notifyAfter)
	}
}

// checkAlarms requires an alarm for each lasting loss of a machine or of the leader.
func (w *world) checkAlarms() {
	r := &w.receiver
	var leader *daemon
	if m := w.leader(); m != nil {
		leader = m.daemon
	}
	if leader != r.leader {
		r.leader, r.leaderSince = leader, time.Now()
	}
	const limit = notifyAfter + notifyDelay
	if within(limit, r.leaderSince) || within(limit, r.mutedUntil) || r.planned == nil {
		return
	}
	for _, m := range w.machines {
		switch {
		case leader != nil && m.off && !m.outside && !within(limit, m.woken) && !r.knows(satl.SubjectNode, m.name.String()):
			w.broken(sim.Notified, "%v is off, and no message says so", m.name)
		case leader == nil && m.manages() && m.asleep.Before(r.leaderSince.Add(-reconnection)) && w.rolesChanged.Before(r.leaderSince.Add(-patience)) &&
			!slices.ContainsFunc(r.open, (*incident).missesLeader):
			w.broken(sim.Notified, "%v has no leader, and no message says so", m.name)
		}
	}
}

// expectMessage waits for the next message, which must be the alarm or the recovery that a step names.
func (w *world) expectMessage(step schedule.Step) {
	event, r := satl.EventAlarm, &w.receiver
	if step.Op == schedule.Recovery {
		event = satl.EventRecovery
	}
	w.awaitReceiver(convergence, func() {}, func() string {
		if r.read == len(r.messages) {
			return fmt.Sprintf("%v: no message", step)
		}
		m := r.messages[r.read]
		r.read++
		f := m.Findings[0]
		if m.Event != event || f.Name != step.Service && f.Name != step.Node.String() && (step.Node != schedule.Leader || f.Kind != satl.FindingLeader) {
			w.broken(sim.Notified, "%v: got %s %q", step, m.Event, m.Title)
		}
		return ""
	})
}

// settleMessages waits until the open incidents are about what is broken in the settled cluster.
func (w *world) settleMessages() {
	r := &w.receiver
	var status satl.Status
	var recorded []satl.Incident
	refresh := func() {
		w.insist(func(ctx context.Context, leader *daemon) (err error) {
			if status, err = leader.operator().Status(ctx); err == nil {
				recorded, err = leader.operator().Incidents(ctx)
			}
			return err
		})
	}
	wrong := func(d satl.Diagnosis) bool { return !d.State.Settled() || d.Rollout.Paused() }
	w.awaitReceiver(lastRecovery, refresh, func() string {
		for _, d := range status.Services {
			if d.State.Broken() && !r.explains(d, status.Services) {
				return fmt.Sprintf("%s is %s, and no message says so", d.Name, d.State)
			}
		}
		for _, in := range r.open {
			// Only its sender knows of such an alarm.
			orphan := in.missesLeader() && (in.sender.left.After(in.opened) || !in.sender.manages())
			if !orphan && !slices.ContainsFunc(status.Services, func(d satl.Diagnosis) bool {
				return wrong(d) && slices.ContainsFunc(in.findings, func(f satl.Finding) bool { return f.Name == d.Name })
			}) {
				return in.key + " has no recovery"
			}
		}
		if r.read > 0 && r.read < len(r.messages) {
			w.broken(sim.Notified, "no step expects %s %q", r.messages[r.read].Event, r.messages[r.read].Title)
		}
		w.checkCauses(recorded)
		return misrecorded(recorded, status, r.messages)
	})
}

// awaitReceiver calls refresh and then, with the lock held, missing, until that returns "".
func (w *world) awaitReceiver(limit time.Duration, refresh func(), missing func() string) {
	for begun := time.Now(); ; time.Sleep(4 * time.Second) {
		refresh()
		var why string
		if w.locked(func() { why = missing() }); why == "" {
			return
		}
		if !within(limit, begun) {
			w.locked(func() { w.broken(sim.Notified, "%s", why) })
			return
		}
	}
}
