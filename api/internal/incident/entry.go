// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"satld/api/satl"
	"satld/internal/model/revision"
	"satld/internal/util/escape"
	"satld/internal/util/loop"
)

// The limits of an entry.
const (
	maxCauses = 3
	maxText   = 500 // bytes
)

// key is what successive incidents about one thing share.
type key struct {
	satl.Subject
	Topic topic
}

// entry is an incident as it is stored. Nothing in it changes merely because time passes.
type entry struct {
	Number uint64
	key
	Stack  string `json:",omitempty"`
	Job    bool   `json:",omitempty"`
	Kind   satl.FindingKind
	Causes []satl.Cause `json:",omitempty"`
	// AfterDeploy is the last satl.Problem.Deploy. It is shown after the causes, however many there are.
	AfterDeploy string `json:",omitempty"`

	Start        time.Time
	End          time.Time `json:",omitzero"`
	Times        int
	Active, Down stopwatch `json:",omitzero"`

	Crashes   int                  `json:",omitzero"`
	LastCrash time.Time            `json:",omitzero"`
	Counted   map[string]time.Time `json:",omitempty"` // the last crash on each node, by that node's clock

	// Earlier is how many of Crashes came before the last deploy, and Resumed is when the first came after it.
	Earlier int       `json:",omitzero"`
	Resumed time.Time `json:",omitzero"`

	Overload *entry `json:",omitempty"` // this incident at the end of its overload; it is shared, so never changed
	Machine  string `json:",omitempty"` // the node whose loss or reboot the incident has followed
	Reboot   bool   `json:",omitempty"` // this node was down because its machine restarted
	// SlowStart means that its causes are no failures, whatever their kinds: they were tentative, or among rebootProblems.
	SlowStart bool `json:",omitempty"`

	Deploy deployed `json:",omitzero"`
}

// deployed is the revision that a deploy has brought.
type deployed struct {
	ServiceID string
	Number    uint64
	Rollback  bool `json:",omitempty"`
	Outcome   revision.Outcome
}

func (e *entry) id() string { return strconv.FormatUint(e.Number, 10) }

func (e *entry) open() bool { return e.End.IsZero() }

func (e *entry) begin(at time.Time) {
	e.Start, e.End = cmp.Or(e.Start, at), time.Time{}
	e.Active.start(at)
	e.Times++
}

func (e *entry) end(at time.Time) {
	e.End = loop.Later(at, e.Active.Since)
	e.Active.stop(e.End)
	e.Down.stop(e.End)
	if e.Deploy.runs() { // its service was removed
		e.Deploy.Outcome = revision.Superseded
	}
}

// severity lists the kinds that an incident other than a deploy can have, the mildest first.
var severity = []satl.FindingKind{
	satl.FindingDegraded, satl.FindingDown, satl.FindingCrashes, satl.FindingSnapshot, satl.FindingMemory, satl.FindingDisk, satl.FindingLeader, satl.FindingAddress,
}

// note takes in the kind and the cause of a finding.
func (e *entry) note(f satl.Finding) {
	if slices.Index(severity, f.Kind) > slices.Index(severity, e.Kind) {
		e.Kind = f.Kind
	}
	e.noteCause(f)
}

func (e *entry) noteCause(f satl.Finding) {
	if f.Cause != "" && len(e.Causes) < maxCauses && !e.hasCause(f) {
		e.Causes = append(e.Causes, causeOf(f))
	}
}

func causeOf(f satl.Finding) satl.Cause {
	f.Facts.Image, f.Facts.Path = Line(f.Facts.Image), Line(f.Facts.Path)
	return satl.Cause{Problem: f.Problem, Reason: f.Reason, Facts: f.Facts, TaskID: f.TaskID, Text: Line(f.Cause)}
}

// noteDeploy keeps the deploy that a problem names. p may be nil.
func (e *entry) noteDeploy(p *satl.Problem) {
	if p != nil && p.Deploy != "" {
		e.AfterDeploy = Line(p.Deploy)
	}
}

func (e *entry) hasCause(f satl.Finding) bool {
	cause := causeOf(f)
	return slices.ContainsFunc(e.Causes, func(c satl.Cause) bool { return sameCause(c, cause) })
}

// sameCause compares two causes by their facts. Only the text tells apart those that have none besides their node, such
// as the errors of a runtime, the faults of nodes and all that earlier releases have recorded.
func sameCause(a, b satl.Cause) bool {
	typed := func(c satl.Cause) bool { return c.Facts != satl.Facts{Node: c.Facts.Node} }
	if typed(a) && typed(b) {
		return a.Reason == b.Reason && a.Facts == b.Facts
	}
	return Gist(a.Text) == Gist(b.Text)
}

// Line returns text as one short line without control characters.
func Line(text string) string { return LineUpTo(maxText, text) }

// LineUpTo is like Line, with another limit in bytes.
func LineUpTo(limit int, text string) string {
	text = escape.Line(strings.ToValidUTF8(text, "\uFFFD"))
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit-len("...")], "") + "..."
}

// shown returns the entry as clients get it.
func (e *entry) shown(now time.Time) satl.Incident {
	causes := e.Causes
	if e.AfterDeploy != "" {
		causes = append(slices.Clone(causes), satl.Cause{Text: e.AfterDeploy})
	}
	return satl.Incident{
		ID: e.id(), Subject: e.Subject, Stack: e.Stack, Kind: e.Kind, Title: e.title(now), Causes: causes,
		Start: e.Start, End: e.End, Times: e.Times, Duration: e.Active.read(now), Downtime: e.Down.read(now),
		Crashes: e.Crashes, Revision: e.Deploy.Number, Occurrences: e.occurrences(now),
	}
}

// pastFaults says what has happened to a node or the cluster.
var pastFaults = map[topic]string{
	topicLeader:               "had no leader",
	topicMove:                 "got a new address",
	topicDown:                 "was down",
	topic(satl.FaultFilter):   "could not publish ports",
	topic(satl.FaultRelease):  "ran a release that is too old",
	topic(satl.FaultAddress):  "could not be reached",
	topic(satl.FaultDNS):      "had a container without DNS",
	topic(satl.FaultClone):    "had a clone",
	topic(satl.FaultMemory):   "was short of memory",
	topic(satl.FaultDisk):     "was short of disk space",
	topic(satl.FaultSnapshot): "could not take a snapshot",
}

func (e *entry) title(now time.Time) string {
	switch {
	case e.Topic == topicDeploy:
		return e.deployTitle()
	case e.Reboot && !e.open():
		return Name(e.Subject) + " was down for a reboot" + times(e.Times)
	case e.Type != satl.SubjectService:
		return Name(e.Subject) + " " + cmp.Or(pastFaults[e.Topic], "was degraded") + times(e.Times)
	case e.Job && e.Crashes > 0:
		return "job " + e.Name + " failed" + times(e.Crashes)
	case e.Job:
		return "job " + e.Name + " did not complete" + times(e.Times)
	}
	title, down := e.Name+" was degraded"+times(e.Times), e.Down.read(now).Round(time.Second)
	if e.Crashes > 0 {
		title = e.Name + " crashed" + times(e.Crashes)
	} else if e.Kind == satl.FindingDown && down == e.Active.read(now).Round(time.Second) {
		return e.Name + " was down" + times(e.Times)
	}
	if down > 0 {
		title += ", and was down for " + down.String()
	}
	return title
}

func (e *entry) deployTitle() string {
	what := "deploy"
	if e.Deploy.Rollback {
		what = "rollback"
	}
	return fmt.Sprintf("%s of %s (revision %d, %s)", what, e.Name, e.Deploy.Number, e.Deploy.Outcome)
}

func times(n int) string {
	if n < 2 {
		return ""
	}
	return fmt.Sprintf(" %d times", n)
}

// Name returns a subject as it begins a sentence.
func Name(s satl.Subject) string {
	switch s.Type {
	case satl.SubjectCluster:
		return "the cluster"
	case satl.SubjectNode:
		return "node " + s.Name
	}
	return s.Name
}
