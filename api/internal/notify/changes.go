// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"cmp"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"satld/api/internal/incident"
	"satld/api/satl"
)

// maxSaid is how many causes of a finding are remembered. Causes that take turns get one message each.
const maxSaid = 32

// said is what the receiver was told about a finding.
type said struct {
	Incident string   `json:",omitempty"`
	Causes   []uint32 // see untold
	Serving  uint64   `json:",omitzero"` // the fewest tasks
}

// untold returns the checksums of those causes of a finding that are news. Each rollout is, whatever it fails for.
func (s said) untold(f satl.Finding) (sums []uint32) {
	causes := incident.Gist(f.Cause)
	if f.Kind == satl.FindingRollout {
		causes = f.Incident
	}
	for cause := range strings.SplitSeq(causes, causeSeparator) {
		if sum := crc32.ChecksumIEEE([]byte(cause)); !slices.Contains(s.Causes, sum) {
			sums = append(sums, sum)
		}
	}
	return sums
}

// told returns a member whose finding a message now has.
func (p *planner) told(m member) member {
	t := p.tracks[m.ref]
	t.changed = time.Time{}
	causes := slices.Concat(m.Said.Causes, m.Said.untold(t.Finding))
	m.Said.Causes = causes[max(len(causes)-maxSaid, 0):]
	if serving := p.serving[m.Subject]; !m.Told || serving < m.Said.Serving {
		m.Said.Serving = serving
	}
	m.Told, m.Said.Incident = true, t.Incident
	return m
}

// differs reports whether a finding has a cause that the receiver does not know, or has lost half of its tasks since.
func (p *planner) differs(m member) bool {
	t := p.tracks[m.ref]
	if !m.Told || t.Kind == "" || p.muted(m.Subject) {
		return false
	}
	if !t.present && m.Kind != satl.FindingRollout { // a failed rollout stays news
		return false
	}
	if _, down := p.found[ref{m.Subject, satl.FindingDown}]; down && m.Kind == satl.FindingDegraded { // that finding tells it
		return false
	}
	halved := m.Kind == satl.FindingDegraded && m.Said.Serving > 0 && p.serving[m.Subject] <= m.Said.Serving/2
	return halved || len(m.Said.untold(t.Finding)) > 0
}

// followsLostNode reports whether a service only lacks a place, now that a node of its thread counts as down.
func (p *planner) followsLostNode(in thread, m member) bool {
	problem := p.tracks[m.ref].Problem
	if problem != satl.Placement && problem != satl.Constraint {
		return false
	}
	return slices.ContainsFunc(in.Members, func(o member) bool {
		return o.Type == satl.SubjectNode && o.Kind == satl.FindingDown && p.tracks[o.ref].present
	})
}

// observeChanges notes since when the findings of open threads have differed from their messages.
func (p *planner) observeChanges(l ledger) {
	for _, in := range l.Open {
		for _, m := range in.Members {
			t := p.tracks[m.ref]
			if p.differs(m) && !p.followsLostNode(in, m) {
				t.changed = cmp.Or(t.changed, p.now)
			} else {
				t.changed = time.Time{}
			}
		}
	}
}

// revise plans an update if such a change has lasted as long as a new finding must, and reports whether it has.
func (p *planner) revise(l *ledger) bool {
	due := func(m member) bool {
		since := p.tracks[m.ref].changed
		if !since.IsZero() && m.Kind == satl.FindingRollout {
			return p.now.Sub(p.lastNews) >= p.after
		}
		return !since.IsZero() && p.now.Sub(since) >= p.after
	}
	for i := range l.Open {
		if slices.ContainsFunc(l.Open[i].Members, due) {
			p.lastNews, l.Pending = p.now, p.tell(&l.Open[i], satl.EventUpdate, nil)
			return true
		}
	}
	return false
}
