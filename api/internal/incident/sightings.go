// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/model/rolloutstate"
)

// rollbackLingers is how long a completed rollback stays a finding. It may begin and end between two passes.
const rollbackLingers = 30 * time.Second

// maxClusterProblems is more than a message or an incident has room for.
const maxClusterProblems = 10

// topic tells apart the incidents that one subject can have at a time. The topics of a node are its satl.FaultKind.
type topic string

const (
	topicHealth topic = "health"
	topicDeploy topic = "deploy"
	topicLeader topic = "leader"
	topicMove   topic = "move"
	topicDown         = topic(satl.FaultDown)
)

// Sighting is a finding of one pass. Whatever is down is also degraded.
type Sighting struct {
	satl.Finding
	topic topic
}

type sightings []Sighting

func (all *sightings) add(t topic, f satl.Finding, kind satl.FindingKind, title string) {
	f.Kind, f.Title = kind, title
	*all = append(*all, Sighting{f, t})
}

// Service returns the subject that a service is.
func Service(name string) satl.Subject { return satl.Subject{Type: satl.SubjectService, Name: name} }

// Node returns the subject that a node is.
func Node(name string) satl.Subject { return satl.Subject{Type: satl.SubjectNode, Name: name} }

// Find returns what is wrong according to a status.
func Find(s satl.Status) []Sighting {
	var all sightings
	others := slices.Clone(s.Problems)
	for _, f := range s.Faults {
		all.addFault(f)
		others = slices.DeleteFunc(others, func(p string) bool { return p == f.Text })
	}
	lost := map[string]bool{}
	for _, n := range s.Nodes {
		if n.State == swarm.NodeStateDown {
			lost[n.Name] = true
			all.addLostNode(n.Name, n.DownSince)
		}
	}
	for _, d := range s.Services {
		all.addService(d, s.At)
		if name := LostNode(d); name != "" && !lost[name] { // the leader marks it Down only later
			lost[name] = true
			all.addLostNode(name, s.At)
		}
	}
	for _, problem := range others[:min(len(others), maxClusterProblems)] {
		f := satl.Finding{Subject: satl.Subject{Type: satl.SubjectCluster}, Cause: problem}
		all.add(topicHealth, f, satl.FindingDegraded, "the cluster is degraded")
	}
	return all
}

// LostNode returns the node whose silence breaks a service, or "".
func LostNode(d satl.Diagnosis) string {
	if !d.State.Broken() || d.Problem == nil || d.Problem.Reason != satl.NodeSilent {
		return ""
	}
	return d.Problem.Node
}

// addLostNode adds a node that is down, in place of a fault that says why.
func (all *sightings) addLostNode(name string, since time.Time) {
	f := satl.Finding{Subject: Node(name), Since: since, Cause: "its satld does not answer", Advice: "Check the machine and its network."}
	if i := slices.IndexFunc(*all, func(s Sighting) bool { return s.Subject == f.Subject && s.topic == topicDown }); i >= 0 {
		f.Cause, f.Advice = (*all)[i].Cause, ""
		*all = slices.Delete(*all, i, i+1)
	}
	all.add(topicDown, f, satl.FindingDown, "node "+name+" is down")
	all.add(topicDown, f, satl.FindingDegraded, "node "+name+" is degraded")
}

func (all *sightings) addFault(fault satl.NodeFault) {
	f, t, name := satl.Finding{Subject: Node(fault.Node), Cause: fault.Text}, topic(fault.Kind), "node "+fault.Node
	switch fault.Kind {
	case satl.FaultDown:
		return // see addLostNode
	case satl.FaultShutdown, satl.FaultCertificate:
		t = topicDown // they are why it is down
	case satl.FaultDisk:
		all.add(t, f, satl.FindingDisk, name+" is short of disk space")
	case satl.FaultMemory:
		all.add(t, f, satl.FindingMemory, name+" is short of memory")
	case satl.FaultSnapshot:
		all.add(t, f, satl.FindingSnapshot, name+" cannot take a snapshot")
	}
	if !fault.Warning {
		all.add(t, f, satl.FindingDegraded, name+" is degraded")
	}
}

func (all *sightings) addService(d satl.Diagnosis, now time.Time) {
	subject, r := Service(d.Name), d.Rollout
	failed := "the rollout of " + d.Name + " has failed, and is "
	if r.Paused() {
		all.add(topicDeploy, explain(subject, r.Started, r.Message, causeOfPause(d)), satl.FindingRollout, failed+"paused")
	} else if rolledBackLately(r, now) {
		all.add(topicDeploy, explain(subject, r.Started, r.Message, r.Failure), satl.FindingRollout, failed+"rolled back")
	}
	if !d.State.Broken() {
		return
	}
	f, t, serving := explain(subject, d.Since, d.Summary, d.Problem), topicHealth, ""
	if !d.Job {
		serving = fmt.Sprintf(" (%d/%d)", d.ServingReplicas(), d.Desired)
	}
	if !d.Job && d.Stable >= d.Desired && (r.Active() || r.Paused()) {
		t = topicDeploy // only its new tasks fail
	}
	causes := []satl.Finding{f}
	if d.Also != nil {
		causes = append(causes, explain(subject, d.Since, "", d.Also))
	}
	for _, f := range causes {
		all.add(t, f, satl.FindingDegraded, d.Name+" is degraded"+serving)
		if d.State == satl.Down {
			all.add(t, f, satl.FindingDown, d.Name+" is down")
		}
	}
	if d.Exhausted {
		all.add(t, f, satl.FindingBudget, d.Name+" has exhausted its restart budget")
	}
}

// causeOfPause returns why the rollout of a service is paused, or nil.
func causeOfPause(d satl.Diagnosis) *satl.Problem {
	failure := d.Rollout.Failure
	if failure == nil || d.Problem != nil && d.Problem.Kind == satl.RolloutPaused { // that quotes the failure, and has the ways out
		return d.Problem
	}
	if p := d.Problem; p != nil && p.Reason == failure.Reason && p.Facts == failure.Facts && p.Kind == failure.Kind {
		return p // its advice knows the circumstances
	}
	return failure
}

// explain returns a finding with the texts of p. Without one, message is its evidence: it may quote a probe's output.
func explain(subject satl.Subject, since time.Time, message string, p *satl.Problem) satl.Finding {
	if p == nil {
		return satl.Finding{Subject: subject, Since: since, Advice: "See `satl status " + subject.Name + "`.", Evidence: []string{message}}
	}
	return satl.Finding{
		Subject: subject, Since: since, Problem: p.Kind, Reason: p.Reason, Facts: p.Facts, TaskID: p.TaskID,
		Cause: p.Cause, Advice: p.Advice, Steps: p.Steps, Evidence: p.Evidence, Console: p.Console,
	}
}

// rolledBackLately reports whether a rollout, which may be nil, is an automatic rollback that runs or has just ended.
func rolledBackLately(r *satl.Rollout, now time.Time) bool {
	if r.Decoded().Trigger != rolloutstate.Automatic {
		return false
	}
	return r.Active() || now.Sub(r.Completed) < rollbackLingers
}

// measurement matches sizes, durations, shares and counts: 1.5MiB, 2m3s, 80%, 1 of 3.
var measurement = regexp.MustCompile(`\b(\d[\d.]*[a-zA-Z%][\w.]*|\d+ of \d+)`)

// Gist returns a cause without the measurements that change while it lasts.
func Gist(cause string) string { return measurement.ReplaceAllString(cause, "") }
