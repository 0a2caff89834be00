// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/rolloutstate"
)

// rollbackLingers is how long a completed rollback stays a finding. It may begin and end between two passes.
const rollbackLingers = 30 * time.Second

// ref identifies a finding.
type ref struct {
	satl.Subject
	Kind satl.FindingKind
}

// view is what a status says to the planner.
type view struct {
	found   map[ref]satl.Finding   // whatever is down is also degraded
	unsure  map[satl.Subject]bool  // on their way to a state: their findings neither last nor end
	causes  map[satl.Subject][]ref // findings that would explain those of a service
	current map[satl.Subject]string
}

func newView() view {
	return view{map[ref]satl.Finding{}, map[satl.Subject]bool{}, map[satl.Subject][]ref{}, map[satl.Subject]string{}}
}

func (v view) add(f satl.Finding, kind satl.FindingKind, title string) {
	f.Kind, f.Title = kind, title
	v.found[ref{f.Subject, kind}] = f
}

// leaderView returns the view of a manager that only watches for the leader. missing is nil while it has one.
func leaderView(host string, missing error) view {
	v, subject := newView(), satl.Subject{Type: satl.SubjectCluster, Name: host}
	if missing != nil {
		v.add(satl.Finding{
			Subject: subject, Cause: missing.Error(),
			Advice: "Check the managers and the network between them. Tasks keep running, but other problems get no message until there is a leader.",
		}, satl.FindingLeader, "manager "+host+" finds no leader")
	}
	return v
}

// viewOf returns the view of a leader's status.
func viewOf(s satl.Status) view {
	v, others := newView(), slices.Clone(s.Problems)
	for _, d := range s.Services {
		v.addService(d, s.At)
	}
	for _, n := range s.Nodes {
		v.addNode(n)
		others = slices.DeleteFunc(others, func(p string) bool { return p == n.Problem })
	}
	if len(others) > 0 {
		v.add(satl.Finding{Subject: satl.Subject{Type: satl.SubjectCluster}, Cause: strings.Join(others, "; ")}, satl.FindingDegraded, "the cluster is degraded")
	}
	return v
}

func (v view) addNode(n satl.NodeStatus) {
	f := satl.Finding{Subject: satl.Subject{Type: satl.SubjectNode, Name: n.Name}, Since: n.DownSince, Cause: n.Problem}
	v.current[f.Subject], v.unsure[f.Subject] = string(n.State), n.State == swarm.NodeStateUnknown // as after an election
	if n.State == swarm.NodeStateDown {
		f.Cause, f.Advice = "", "Check the machine and its network."
		v.add(f, satl.FindingDown, "node "+n.Name+" is down")
	}
	if n.Problem != "" {
		v.add(f, satl.FindingDegraded, "node "+n.Name+" is degraded")
	}
}

func (v view) addService(d satl.Diagnosis, now time.Time) {
	subject := satl.Subject{Type: satl.SubjectService, Name: d.Name}
	if v.current[subject] = string(d.State); d.State != satl.Updating { // its summary may be the message of a rollout
		v.current[subject] += ", " + d.Summary
	}
	v.unsure[subject] = d.State == satl.Updating && (d.Serving < d.Desired || d.Rollout.Active() && !d.Rollout.Held)
	if r := d.Rollout; r.Paused() {
		v.add(explain(subject, r.Started, r.Message, cmp.Or(d.Problem, d.LastFailure)), satl.FindingRollout, "the rollout of "+d.Name+" has failed, and is paused")
	} else if rolledBackLately(r, now) {
		v.add(explain(subject, r.Started, r.Message, d.LastFailure), satl.FindingRollout, "the rollout of "+d.Name+" has failed, and is rolled back")
	}
	if !d.State.Broken() {
		return
	}
	f, serving := explain(subject, d.Since, d.Summary, d.Problem), ""
	if !d.Job {
		serving = fmt.Sprintf(" (%d/%d)", d.Serving, d.Desired)
	}
	v.add(f, satl.FindingDegraded, d.Name+" is degraded"+serving)
	if d.State == satl.Down {
		v.add(f, satl.FindingDown, d.Name+" is down")
	}
	if d.Exhausted {
		v.add(f, satl.FindingBudget, d.Name+" has exhausted its restart budget")
	}
	for _, name := range d.Needs {
		v.causes[subject] = append(v.causes[subject], ref{satl.Subject{Type: satl.SubjectService, Name: name}, satl.FindingDown})
	}
	if d.Job {
		return // its problem may be a past loss of its node
	}
	if p := d.Problem; p != nil && p.Kind == satl.NodeLost && p.Node != "" { // the leader marks the node Down only later
		node := satl.Finding{Subject: satl.Subject{Type: satl.SubjectNode, Name: p.Node}, Cause: p.Cause, Advice: p.Advice}
		v.add(node, satl.FindingDown, "node "+p.Node+" is down")
		v.add(node, satl.FindingDegraded, "node "+p.Node+" is degraded")
		v.causes[subject] = append(v.causes[subject], ref{node.Subject, satl.FindingDown})
	}
}

// explain returns a finding with the texts of p. Without one, message is its evidence: it may quote a probe's output.
func explain(subject satl.Subject, since time.Time, message string, p *satl.Problem) satl.Finding {
	if p == nil {
		return satl.Finding{Subject: subject, Since: since, Advice: "See `satl status " + subject.Name + "`.", Evidence: []string{message}}
	}
	return satl.Finding{Subject: subject, Since: since, Problem: p.Kind, Cause: p.Cause, Advice: p.Advice, Evidence: p.Evidence, Console: p.Console}
}

// ended returns the finding that reports the end of r.
func (v view) ended(r ref) satl.Finding {
	f, name := satl.Finding{Subject: r.Subject, Kind: r.Kind, State: satl.FindingEnded, Cause: v.current[r.Subject]}, r.Name
	switch r.Type {
	case satl.SubjectCluster:
		name = "the cluster"
	case satl.SubjectNode:
		name = "node " + name
	}
	switch _, degraded := v.found[ref{r.Subject, satl.FindingDegraded}]; {
	case r.Kind == satl.FindingLeader:
		f.Title = "manager " + r.Name + " has a leader again"
	case f.Cause == "" && r.Type != satl.SubjectCluster:
		f.Title = name + " was removed"
	case r.Kind == satl.FindingRollout:
		f.Title = "the failed rollout of " + name + " is over"
	case r.Kind == satl.FindingBudget:
		f.Title = "the restart budget of " + name + " is no longer exhausted"
	case degraded:
		f.Title = name + " is no longer down"
	default:
		f.Title = name + " has recovered"
	}
	return f
}

// rolledBackLately reports whether a rollout, which may be nil, is an automatic rollback that runs or has just ended.
func rolledBackLately(r *satl.Rollout, now time.Time) bool {
	if r == nil || rolloutstate.Parse(string(r.State), r.Message).Trigger != rolloutstate.Automatic {
		return false
	}
	return r.Active() || now.Sub(r.Completed) < rollbackLingers
}
