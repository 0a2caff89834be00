// SPDX-License-Identifier: BSD-2-Clause

package satl

import (
	"fmt"
	"time"
)

// Incidents is the response of GET /satl/v1/incidents. The parameter "since" is a duration or a time in RFC 3339,
// and 24h by default. Each parameter "service" selects a service, stack or node by name, also a removed one.
type Incidents struct {
	At        time.Time  // the daemon's clock
	Since     time.Time  // incidents that ended earlier are left out
	Incidents []Incident // oldest first
	Warnings  []string   `json:",omitempty"` // why some may be missing
}

// Folded returns the incidents for display. The parts of a reboot that is in the list become the lines below it, in
// place of its causes, and it lasts until the last of them has ended.
func (l Incidents) Folded() []Incident {
	listed, parts := map[string]bool{}, map[string][]Incident{}
	for _, in := range l.Incidents {
		listed[in.ID] = true
		if in.PartOf != "" {
			parts[in.PartOf] = append(parts[in.PartOf], in)
		}
	}
	var all []Incident
	for _, in := range l.Incidents {
		if in.PartOf == "" || !listed[in.PartOf] {
			all = append(all, in.with(parts[in.ID]))
		}
	}
	return all
}

func (in Incident) with(parts []Incident) Incident {
	if len(parts) > 0 {
		in.Causes = nil
	}
	for _, part := range parts {
		in.Causes = append(in.Causes, Cause{Text: fmt.Sprintf("%s (%v)", part.Title, part.Duration.Round(time.Second))})
		if longer := part.End.Sub(in.End); longer > 0 {
			in.End, in.Duration = part.End, in.Duration+longer
		}
	}
	return in
}

// Incident is an outage, a crash, a failed run, a deploy or a fault of a node. One that soon recurs continues.
// Its texts may quote users, but no output of tasks or probes.
type Incident struct {
	ID string
	Subject
	Stack  string      `json:",omitempty"`
	Kind   FindingKind // the worst that it has had
	Title  string      // "web crashed 6 times, and was down for 2m24s"
	Causes []Cause     `json:",omitempty"` // the first few, in their order
	PartOf string      `json:",omitempty"` // the ID of the reboot of a node that explains it

	Start    time.Time
	End      time.Time     `json:",omitzero"` // zero while it lasts
	Times    int           // how often it has begun
	Duration time.Duration // without the breaks between these times
	Downtime time.Duration `json:",omitzero"` // the part of Duration in which no task served, or its node was down
	Crashes  int           `json:",omitzero"` // tasks that failed after they had served, or attempts of a job
	Revision uint64        `json:",omitzero"` // of a deploy

	// Occurrences are its times, oldest first, if it has begun more than once. Beyond 32, close ones are joined.
	Occurrences []Occurrence `json:",omitempty"`
}

// Occurrence is one of the times of an Incident, or several that were joined.
type Occurrence struct {
	Start, End time.Time     // End is the daemon's clock while it lasts
	Duration   time.Duration // without the breaks between joined ones
}

// Cause is why an Incident happened. The first one of a deploy says what has changed.
type Cause struct {
	Problem ProblemKind `json:",omitempty"`
	Reason  Reason      `json:",omitempty"` // an earlier release has recorded none
	Facts   Facts       `json:",omitzero"`
	TaskID  string      `json:",omitempty"` // the first task that had it
	Text    string
}
