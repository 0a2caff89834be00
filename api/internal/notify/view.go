// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"slices"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/internal/incident"
	"satld/api/satl"
)

// causeSeparator joins the causes of one finding.
const causeSeparator = "; also: "

// ref identifies a finding.
type ref struct {
	satl.Subject
	Kind satl.FindingKind
}

// view is what a status says to the planner.
type view struct {
	found    map[ref]satl.Finding   // whatever is down is also degraded
	unsure   map[satl.Subject]bool  // on their way to a state: their findings neither last nor end
	causes   map[satl.Subject][]ref // findings that would explain those of a service
	current  map[satl.Subject]string
	serving  map[satl.Subject]uint64 // tasks of the broken services
	recovers map[satl.Subject]bool
	outages  map[satl.Subject]time.Time // see satl.Diagnosis.OutageSince
}

func newView() view {
	return view{
		found: map[ref]satl.Finding{}, unsure: map[satl.Subject]bool{}, causes: map[satl.Subject][]ref{},
		current: map[satl.Subject]string{}, serving: map[satl.Subject]uint64{}, outages: map[satl.Subject]time.Time{}, recovers: map[satl.Subject]bool{},
	}
}

// add adds a finding. A subject can have several of one kind, whose causes are then joined.
func (v view) add(f satl.Finding) {
	r := ref{f.Subject, f.Kind}
	if first, ok := v.found[r]; ok {
		first.Cause += causeSeparator + f.Cause
		f = first
	}
	v.found[r] = f
}

// leaderView returns the view of a manager that only watches for the leader. missing is nil while it has one.
func leaderView(host string, missing error) view {
	v, subject := newView(), satl.Subject{Type: satl.SubjectCluster, Name: host}
	if missing != nil {
		v.add(satl.Finding{
			Subject: subject, Kind: satl.FindingLeader, Title: "manager " + host + " finds no leader", Cause: missing.Error(),
			Advice: "Check the managers, their disks and the network between them. Tasks keep running, but other problems get no message until there is a leader.",
		})
	}
	return v
}

// viewOf returns the view of a leader's status and of its sightings.
func viewOf(s satl.Status, sightings []incident.Sighting) view {
	v := newView()
	for _, sighting := range sightings {
		v.add(sighting.Finding)
	}
	for _, n := range s.Nodes {
		subject := incident.Node(n.Name)
		v.current[subject] = string(n.State)
		v.unsure[subject] = n.State != swarm.NodeStateReady // it reports nothing
	}
	for _, d := range s.Services {
		v.addService(d)
	}
	return v
}

func (v view) addService(d satl.Diagnosis) {
	subject := incident.Service(d.Name)
	if v.current[subject] = string(d.State); d.State != satl.Updating { // its summary may be the message of a rollout
		v.current[subject] += ", " + d.Summary
	}
	v.unsure[subject] = d.State == satl.Updating && (d.Serving < d.Desired || d.Rollout.Decoded().Advancing())
	if !d.State.Broken() {
		return
	}
	v.recovers[subject] = recovers(d)
	v.serving[subject] = d.Serving
	if !d.OutageSince.IsZero() {
		v.outages[subject] = d.OutageSince
	}
	for _, name := range d.Needs {
		v.causes[subject] = append(v.causes[subject], ref{incident.Service(name), satl.FindingDown})
	}
	if node := incident.LostNode(d); node != "" {
		v.causes[subject] = append(v.causes[subject], ref{incident.Node(node), satl.FindingDown})
	}
}

// recovers reports whether all replicas of a service serve again after crashes, and it is degraded only until they count as stable.
func recovers(d satl.Diagnosis) bool {
	crashed := d.Problem != nil && slices.Contains(incident.CrashProblems, d.Problem.Kind)
	return d.State == satl.Degraded && crashed && !d.Rollout.Active() && !d.Rollout.Paused() && d.Serving >= d.Desired && d.Stable < d.Desired
}

// ended returns the finding that reports the end of r.
func (v view) ended(r ref) satl.Finding {
	f, name := satl.Finding{Subject: r.Subject, Kind: r.Kind, State: satl.FindingEnded, Cause: v.current[r.Subject]}, incident.Name(r.Subject)
	switch _, degraded := v.found[ref{r.Subject, satl.FindingDegraded}]; {
	case r.Kind == satl.FindingLeader:
		f.Title = "manager " + r.Name + " has a leader again"
	case f.Cause == "" && r.Type != satl.SubjectCluster:
		f.Title = name + " was removed"
	case r.Kind == satl.FindingRollout:
		f.Title = "the failed rollout of " + name + " is over"
	case r.Kind == satl.FindingBudget:
		f.Title = "the restart budget of " + name + " is no longer exhausted"
	case r.Kind == satl.FindingCrashes:
		f.Title = name + " has stopped crashing"
	case r.Kind == satl.FindingDisk:
		f.Title = name + " has enough disk space"
	case r.Kind == satl.FindingMemory:
		f.Title = name + " has enough memory"
	case r.Kind == satl.FindingSnapshot:
		f.Title = name + " takes its snapshots again"
	case degraded:
		f.Title = name + " is no longer down"
	default:
		f.Title = name + " has recovered"
	}
	return f
}
