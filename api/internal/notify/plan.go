// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"satld/api/satl"
	"satld/internal/util/loop"
	"satld/orchestrator/task"
)

const (
	// firstHold is the longest time for which a first thread must be over before its recovery.
	firstHold = time.Minute
	// relapse is how soon after its recovery a thread counts as flapping. Its hold then doubles, up to this time.
	relapse = 30 * time.Minute
	// gather is how long the end of a finding waits for the others of its thread. A client in a crash
	// loop takes a back-off and a minute longer than its database.
	gather = 5 * time.Minute
)

// ledger is what must survive a sender: what the receiver was told, or is about to be.
type ledger struct {
	Open []thread `json:",omitempty"`
	// Pending awaits its delivery, and no other message is planned meanwhile. So a receiver that returns
	// gets messages in order, and about the present.
	Pending *satl.Notification `json:",omitempty"`
	Closed  []closed           `json:",omitempty"` // within relapse
}

// thread is the findings that share an alarm, its updates and its recovery.
type thread struct {
	Key      string
	Root     satl.Subject
	Hold     time.Duration // how long a finding must be gone to have ended
	Messages int
	Members  []member
}

type member struct {
	ref
	Told bool `json:",omitempty"` // false if it has joined without a message, because another member explains it
	Said said `json:",omitzero"`
}

type closed struct {
	Root satl.Subject
	Hold time.Duration
	At   time.Time
}

// track is the recent past of a finding.
type track struct {
	satl.Finding               // as last found
	lasted       time.Duration // in total: short breaks do not reset it, or a flapping service would get no alarm
	first, seen  time.Time
	changed      time.Time // since when it has not been what the receiver was told, or zero
	present      bool
}

// planner turns views into messages. It does no I/O and reads no clock. A new one continues with
// the ledger of another, but measures how long findings last from its own first view.
type planner struct {
	view
	now      time.Time
	after    time.Duration
	mutes    mutes
	tracks   map[ref]*track
	lastNews time.Time    // of a new finding
	alarms   [2]time.Time // of the last two, the older first
}

// resume tells a new planner when incidents have ended, by ID, so that changes of leader delay no recovery.
func (p *planner) resume(l ledger, ends map[string]time.Time) {
	p.tracks = map[ref]*track{}
	for _, in := range l.Open {
		for _, m := range in.Members {
			if end, ok := ends[m.Said.Incident]; ok {
				p.tracks[m.ref] = &track{first: end, seen: end}
			}
		}
	}
}

// observe takes in the view of a pass.
func (p *planner) observe(l ledger, v view, after time.Duration, now time.Time) {
	elapsed, members := now.Sub(p.now), l.members()
	p.view, p.after, p.now = v, after, now
	if p.tracks == nil {
		p.tracks = map[ref]*track{}
	}
	for _, refs := range [][]ref{slices.Collect(maps.Keys(members)), slices.Collect(maps.Keys(v.found))} {
		for _, r := range refs {
			if p.tracks[r] == nil {
				p.tracks[r] = &track{first: now, seen: now}
			}
		}
	}
	for r, t := range p.tracks {
		f, found := v.found[r]
		_, open := members[r]
		switch {
		case !open && p.muted(r.Subject):
			delete(p.tracks, r)
		case found && t.present:
			t.lasted += elapsed
			fallthrough
		case found:
			t.Finding = f
			fallthrough
		case v.unsure[r.Subject]:
			t.seen = now
		case !open && now.Sub(t.seen) >= after && t.Kind != satl.FindingRollout: // a failed rollout stays news
			delete(p.tracks, r)
		}
		t.present = found
	}
	p.observeChanges(l)
}

// members returns the index in Open of each member's thread.
func (l ledger) members() map[ref]int {
	all := map[ref]int{}
	for i, in := range l.Open {
		for _, m := range in.Members {
			all[m.ref] = i
		}
	}
	return all
}

func (l ledger) keys() (all []string) {
	for _, in := range l.Open {
		all = append(all, in.Key)
	}
	return all
}

// plan returns the ledger that follows from the last view, with at most one new message in Pending.
func (p *planner) plan(l ledger) (next ledger, changed bool) {
	if l.Pending != nil {
		return l, false
	}
	l.Open, l.Closed = slices.Clone(l.Open), slices.Clone(l.Closed)
	joined := p.joinExplained(&l)
	if !p.raise(&l) && !p.revise(&l) {
		p.resolve(&l)
	}
	return l, joined || l.Pending != nil
}

// news returns the findings that belong to no thread, likely causes first.
func (p *planner) news(members map[ref]int) (refs []ref) {
	for r, t := range p.tracks {
		if _, open := members[r]; !open && t.Kind != "" && (t.present || p.unsure[r.Subject] || r.Kind == satl.FindingRollout) {
			refs = append(refs, r)
		}
	}
	needed := map[satl.Subject]int{}
	for _, causes := range p.causes {
		for _, c := range causes {
			needed[c.Subject]++
		}
	}
	kinds := []satl.FindingKind{
		satl.FindingLeader, satl.FindingDown, satl.FindingRollout, satl.FindingBudget, satl.FindingCrashes,
		satl.FindingDisk, satl.FindingMemory, satl.FindingDegraded, satl.FindingSnapshot,
	}
	types := []satl.SubjectType{satl.SubjectNode, satl.SubjectCluster, satl.SubjectService}
	slices.SortFunc(refs, func(a, b ref) int {
		return cmp.Or(
			cmp.Compare(slices.Index(types, a.Type), slices.Index(types, b.Type)), cmp.Compare(slices.Index(kinds, a.Kind), slices.Index(kinds, b.Kind)),
			cmp.Compare(needed[b.Subject], needed[a.Subject]), p.tracks[a].first.Compare(p.tracks[b].first), cmp.Compare(a.Name, b.Name),
		)
	})
	return refs
}

// joinExplained adds broken services to the thread of a node or service without which they cannot work.
func (p *planner) joinExplained(l *ledger) (joined bool) {
	members := l.members()
	for _, r := range p.news(members) {
		for _, cause := range p.causes[r.Subject] {
			if i, open := members[cause]; open && p.tracks[cause].present && (r.Kind == satl.FindingDown || r.Kind == satl.FindingDegraded) {
				l.Open[i].Members, members[r], joined = append(l.Open[i].Members, member{ref: r}), i, true
				break
			}
		}
	}
	return joined
}

// raise plans a message if a finding is due, and reports whether it has. The message takes along the
// findings that are not due yet: what fails at about the same time usually has one cause.
func (p *planner) raise(l *ledger) bool {
	members, homes := l.members(), map[satl.Subject]int{}
	for r, i := range members {
		homes[r.Subject] = max(homes[r.Subject], i+1) // 0 stands for a new thread
	}
	news := p.news(members)
	due := slices.IndexFunc(news, func(r ref) bool {
		if r.Kind == satl.FindingRollout { // no waiting will undo it
			return p.now.Sub(p.lastNews) >= p.after
		}
		if r.Kind == satl.FindingDisk { // once it is full, a manager can store no message
			return p.tracks[r].present
		}
		return p.due(r) || p.outageDue(r)
	})
	if due < 0 {
		return false
	}
	home, event := homes[news[due].Subject], satl.EventUpdate
	news = slices.DeleteFunc(news, func(r ref) bool { return homes[r.Subject] != home })
	if home == 0 {
		l.Open = append(l.Open, p.open(*l, news[0].Subject))
		home, event = len(l.Open), satl.EventAlarm
		p.alarms = [2]time.Time{p.alarms[1], p.now}
	}
	p.lastNews = p.now
	l.Pending = p.tell(&l.Open[home-1], event, news)
	return true
}

func (p *planner) open(l ledger, root satl.Subject) thread {
	hold := min(p.after, firstHold)
	for _, c := range l.Closed {
		if c.Root == root && p.now.Sub(c.At) < relapse {
			hold = loop.Double(c.Hold, hold, relapse)
		}
	}
	return thread{Key: strings.TrimSuffix(string(root.Type)+"-"+root.Name, "-") + p.now.UTC().Format("-20060102T150405Z"), Root: root, Hold: hold}
}

// resolve plans the recovery of a thread that is over, or an update about one of which only a part is.
func (p *planner) resolve(l *ledger) {
	for i := range l.Open {
		in := &l.Open[i]
		switch {
		case !slices.ContainsFunc(in.Members, func(m member) bool { return p.gone(m) < in.Hold || !p.tracks[m.ref].changed.IsZero() }):
			l.Pending = p.tell(in, satl.EventRecovery, nil)
			l.Closed = slices.DeleteFunc(l.Closed, func(c closed) bool { return c.Root == in.Root || p.now.Sub(c.At) >= relapse })
			l.Closed = append(l.Closed, closed{in.Root, in.Hold, p.now})
			l.Open = slices.Delete(l.Open, i, i+1)
			return
		case slices.ContainsFunc(in.Members, func(m member) bool { return m.Told && p.gone(m) >= in.Hold+gather || p.unexplained(*in, m) }):
			l.Pending = p.tell(in, satl.EventUpdate, nil)
			return
		}
	}
}

// unexplained reports whether a member that has joined without a message is due, and its cause has left the thread.
func (p *planner) unexplained(in thread, m member) bool {
	return !m.Told && p.due(m.ref) && !p.muted(m.Subject) && !slices.ContainsFunc(in.Members, func(o member) bool { return slices.Contains(p.causes[m.Subject], o.ref) })
}

// due reports whether a finding has lasted for long enough. A service that serves again first gets the time to count as stable.
func (p *planner) due(r ref) bool {
	after := p.after
	if r.Kind == satl.FindingDegraded && p.recovers[r.Subject] {
		after += task.StableAfter
	}
	return p.tracks[r].present && p.tracks[r].lasted >= after
}

// outageDue reports whether a service has not served for long enough, including the time before it counted as down.
// If many follow each other, the third waits, and takes the rest along.
func (p *planner) outageDue(r ref) bool {
	since, out := p.outages[r.Subject]
	flood := p.now.Sub(p.alarms[0]) < p.after
	return out && r.Kind == satl.FindingDown && p.now.Sub(since) >= p.after && !flood
}

// gone returns for how long a member has not been found.
func (p *planner) gone(m member) time.Duration { return p.now.Sub(p.tracks[m.ref].seen) }

// tell returns the next message of a thread. It adds news to the members, and drops those that have ended.
func (p *planner) tell(in *thread, event satl.NotificationEvent, news []ref) *satl.Notification {
	var fresh, ended, lasting []satl.Finding
	var members []member
	found := func(r ref, state satl.FindingState) satl.Finding {
		f := p.tracks[r].Finding
		f.State, f.Since = state, cmp.Or(f.Since, p.tracks[r].first).UTC()
		return f
	}
	for _, m := range in.Members {
		switch {
		case !p.tracks[m.ref].changed.IsZero():
			fresh, members = append(fresh, found(m.ref, satl.FindingNew)), append(members, p.told(m))
		case p.gone(m) >= in.Hold:
			f := p.ended(m.ref)
			f.Incident = m.Said.Incident
			ended = append(ended, f)
			p.tracks[m.ref].Finding, p.tracks[m.ref].lasted = satl.Finding{}, 0 // it is no news
		case p.tracks[m.ref].present:
			lasting, members = append(lasting, found(m.ref, satl.FindingOpen)), append(members, p.told(m))
		default:
			members = append(members, m)
		}
	}
	for i, r := range news {
		fresh, members = slices.Insert(fresh, i, found(r, satl.FindingNew)), append(members, p.told(member{ref: r}))
	}
	in.Members = members
	in.Messages++
	return &satl.Notification{ID: fmt.Sprint(in.Key, ".", in.Messages), Key: in.Key, Event: event, At: p.now.UTC(), Findings: slices.Concat(fresh, ended, lasting)}
}
