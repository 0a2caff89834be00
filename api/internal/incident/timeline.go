// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

// layer is what a span says about a service. Where spans overlap, the first of these wins.
type layer int

const (
	layerDown layer = iota
	layerDegraded
	layerUnknown
	layerIdle
	layerUp
	layers
)

// Availability returns the timelines of the named services, or else of all. Each includes the removed services that had
// its name. gap is the time without a leader that still lasts, or zero.
func (r *Reader) Availability(tx store.ReadTx, since, now time.Time, gap Gap, names ...string) (satl.Availability, error) {
	services, err := selectServices(tx, names)
	if err != nil {
		return satl.Availability{}, err
	}
	j, paused := r.journal(tx, now), r.pauses(tx)
	recent := map[key][]*entry{}
	for _, e := range j.entries {
		if e.open() || !e.End.Before(since) {
			recent[e.key] = append(recent[e.key], e)
		}
	}
	var unknown []span
	for _, e := range recent[leaderKey] {
		unknown = append(unknown, e.spans(e.Active, now)...)
	}
	if !gap.Since.IsZero() {
		unknown = append(unknown, span{Start: gap.Since, End: now})
	}
	_, horizon := j.expired()
	all := satl.Availability{At: now, Since: since, Services: make([]satl.Timeline, len(services))}
	for i, svc := range services {
		line := satl.Timeline{ID: svc.ID, Name: svc.Spec.Annotations.Name}
		known := paused.of(svc.ID, line.Name)
		// Incidents alone would make a service look worse than it was, so the line begins with its pauses.
		first := loop.Earlier(swarmspec.Time(svc.Meta.CreatedAt), cmp.Or(known.Since, now))
		p := painting{from: loop.Later(first, loop.Later(since, horizon)), to: now}
		p.add(layerUnknown, unknown...)
		p.addPauses(known)
		for _, e := range recent[key{Service(line.Name), topicHealth}] {
			p.add(layerDown, e.spans(e.Down, now)...)
			p.add(layerDegraded, e.spans(e.Active, now)...)
		}
		line.Periods = p.periods()
		for _, e := range recent[key{Service(line.Name), topicDeploy}] {
			if d := e.Deploy; !e.Start.Before(since) {
				line.Deploys = append(line.Deploys, satl.DeployMark{At: e.Start, Revision: d.Number, Rollback: d.Rollback, Outcome: satl.Outcome(d.Outcome)})
			}
		}
		all.Services[i] = line
	}
	return all, nil
}

func selectServices(tx store.ReadTx, names []string) (services []*api.Service, err error) {
	if len(names) == 0 {
		return storepeek.Services(tx), nil
	}
	for _, name := range names {
		svc := storepeek.ServiceNamed(tx, name)
		if svc == nil {
			return nil, fault.NotFound("no service is named %q", name)
		}
		if !slices.Contains(services, svc) {
			services = append(services, svc)
		}
	}
	return services, nil
}

// spans returns those of one of the entry's stopwatches. Earlier releases have kept only a total, which then gets
// one span from the start of the incident.
func (e *entry) spans(w stopwatch, now time.Time) []span {
	known, missing := w.spans(now), w.read(now)
	for _, s := range known {
		missing -= s.lasted()
	}
	if missing <= 0 || len(known) > 0 && missing < time.Second { // a total is measured by the monotonic clock, and stored spans are not
		return known
	}
	end := cmp.Or(e.End, now)
	if len(known) > 0 {
		end = known[0].Start
	}
	return append([]span{{e.Start, end, max(end.Sub(e.Start)-missing, 0)}}, known...)
}

// occurrences returns satl.Incident.Occurrences.
func (e *entry) occurrences(now time.Time) (all []satl.Occurrence) {
	if e.Times < 2 {
		return nil
	}
	for _, s := range e.spans(e.Active, now) {
		all = append(all, satl.Occurrence{Start: s.Start, End: s.End, Duration: s.lasted()})
	}
	return all
}

// painting collects the spans of a service between two times.
type painting struct {
	from, to time.Time
	strokes  []stroke
}

// stroke is a span in a layer.
type stroke struct {
	start, end time.Time
	layer      layer
	share      float64 // of its time that is no break
}

func (p *painting) add(l layer, spans ...span) {
	for _, s := range spans {
		// Stored times have no monotonic reading, and a mix would not add up.
		start, end := loop.Later(s.Start, p.from).Round(0), loop.Earlier(s.End, p.to).Round(0)
		if start.Before(end) {
			p.strokes = append(p.strokes, stroke{start, end, l, float64(s.lasted()) / float64(s.End.Sub(s.Start))})
		}
	}
}

func (p *painting) addPauses(known pauses) {
	if known.Since.IsZero() {
		return
	}
	p.add(layerUp, span{Start: known.Since, End: p.to})
	p.add(layerIdle, known.Idle.spans(p.to)...)
	p.add(layerDown, known.Outages.spans(p.to)...)
}

// periods cuts the time wherever a stroke begins or ends, so that no moment counts twice.
func (p *painting) periods() (all []satl.Period) {
	cuts := make([]time.Time, 0, 2*len(p.strokes))
	for _, s := range p.strokes {
		cuts = append(cuts, s.start, s.end)
	}
	slices.SortFunc(cuts, time.Time.Compare)
	cuts = slices.CompactFunc(cuts, time.Time.Equal)
	coming := slices.SortedFunc(slices.Values(p.strokes), func(a, b stroke) int { return a.start.Compare(b.start) })
	var current []stroke
	for i := 1; i < len(cuts); i++ {
		start, end := cuts[i-1], cuts[i]
		for len(coming) > 0 && !coming[0].start.After(start) {
			current, coming = append(current, coming[0]), coming[1:]
		}
		current = slices.DeleteFunc(current, func(s stroke) bool { return !s.end.After(start) })
		if next := periodOf(start, end, current); next.Up+next.Degraded+next.Down+next.Idle > 0 {
			all = append(all, next)
		}
	}
	return all
}

// periodOf returns a period that all of the strokes cover. Each layer gets what its share has beyond the layers above it.
// For example, in an hour with an incident for 30 minutes, of which 10 were down, 20 are degraded and 30 are up.
func periodOf(start, end time.Time, strokes []stroke) satl.Period {
	var shares [layers]float64
	for _, s := range strokes {
		shares[s.layer] = max(shares[s.layer], s.share)
	}
	var got [layers]time.Duration
	var used time.Duration
	for l, share := range shares {
		got[l] = max(time.Duration(math.Round(share*float64(end.Sub(start))))-used, 0)
		used += got[l]
	}
	return satl.Period{Start: start, End: end, Up: got[layerUp], Degraded: got[layerDegraded], Down: got[layerDown], Idle: got[layerIdle]}
}
