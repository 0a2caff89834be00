// SPDX-License-Identifier: BSD-2-Clause

package satl

import (
	"time"

	"satld/internal/model/remedy"
)

// WebhookType is the format of the requests to a webhook.
type WebhookType string

// The types of webhooks.
const (
	WebhookJSON  WebhookType = "json"  // a Notification
	WebhookSlack WebhookType = "slack" // an incoming webhook of Slack, or of a compatible chat
	WebhookNtfy  WebhookType = "ntfy"  // a topic of ntfy
)

// Receiver is a URL that the cluster calls.
type Receiver struct {
	URL string // a secret: responses have only its scheme and host
	CA  string `json:",omitempty"` // PEM certificates to trust instead of the system's
}

// Webhook is the body of PUT /satl/v1/notifications/webhook.
type Webhook struct {
	Receiver
	Type  WebhookType   // by default, the URL's host decides
	After time.Duration // how long a problem lasts before its message; 0 is a minute
	Logs  bool          // messages quote the logs of tasks and the output of probes
}

// Heartbeat is the body of PUT /satl/v1/notifications/heartbeat.
type Heartbeat struct {
	Receiver
	Interval time.Duration // 0 is a minute
}

// Notifications is the response of GET /satl/v1/notifications.
type Notifications struct {
	Webhook    *Webhook   `json:",omitempty"`
	Heartbeat  *Heartbeat `json:",omitempty"`
	Deliveries Deliveries
	Incidents  []string // the keys of the alarms that await their recovery
	Mutes      []Mute   `json:",omitempty"`
	Problems   []string // as in Status
}

// Mute holds alarms and updates back.
type Mute struct {
	Service string `json:",omitempty"` // "" is everything
	Until   time.Time
}

// MuteRequest is the body of POST /satl/v1/notifications/mutes.
type MuteRequest struct {
	Services []string // or stacks, by name; none is everything
	For      time.Duration
}

// Deliveries has the outcome of the last calls. It is the response of POST /satl/v1/notifications/test.
type Deliveries struct {
	Webhook   Delivery `json:",omitzero"`
	Heartbeat Delivery `json:",omitzero"`
}

// Delivery is the outcome of a call to a receiver.
type Delivery struct {
	At           time.Time
	Error        string    `json:",omitempty"` // it quotes no part of the URL
	FailingSince time.Time `json:",omitzero"`
}

// NotificationEvent says what a Notification reports.
type NotificationEvent string

// An alarm is followed by any number of updates, and one recovery.
const (
	EventAlarm    NotificationEvent = "alarm"
	EventUpdate   NotificationEvent = "update"
	EventRecovery NotificationEvent = "recovery"
	EventTest     NotificationEvent = "test"
)

// Notification is a message to a webhook.
type Notification struct {
	ID       string // the same if the message is repeated
	Key      string // the same in an alarm, its updates and its recovery
	Event    NotificationEvent
	At       time.Time
	Cluster  string // its ID
	Sender   string // the hostname of the manager
	Title    string // one line
	Findings []Finding
	Omitted  int `json:",omitempty"` // how many findings did not fit
}

// SubjectType is the type of a Subject.
type SubjectType string

// The types of subjects.
const (
	SubjectCluster SubjectType = "cluster"
	SubjectNode    SubjectType = "node"
	SubjectService SubjectType = "service"
)

// Subject is what a Finding is about.
type Subject struct {
	Type SubjectType
	Name string `json:",omitempty"` // for FindingLeader, the manager that misses it
}

// FindingKind says what is wrong with a Subject.
type FindingKind string

// The kinds of findings.
const (
	FindingLeader   FindingKind = "leader"
	FindingDown     FindingKind = "down"
	FindingRollout  FindingKind = "rollout"
	FindingBudget   FindingKind = "budget"
	FindingDegraded FindingKind = "degraded"
	FindingCrashes  FindingKind = "crashes" // a service crashes again and again
	FindingDisk     FindingKind = "disk"    // a disk is full, or almost full
	FindingMemory   FindingKind = "memory"
	FindingSnapshot FindingKind = "snapshot"
	FindingDeploy   FindingKind = "deploy"  // only of an Incident, and no problem
	FindingAddress  FindingKind = "address" // likewise: a node has a new one
)

// FindingState says whether a Finding is news.
type FindingState string

// The states of a finding.
const (
	FindingNew   FindingState = "new"
	FindingEnded FindingState = "ended"
	FindingOpen  FindingState = "open" // it lasts, and is no news
)

// Finding is one problem in a Notification. Its texts may quote users.
type Finding struct {
	Subject
	Incident string `json:",omitempty"` // the ID of its Incident; a missing leader has none yet
	Kind     FindingKind
	State    FindingState
	Title    string        // "db is down"
	Since    time.Time     `json:",omitzero"`
	Problem  ProblemKind   `json:",omitempty"`
	Reason   Reason        `json:",omitempty"`
	Facts    Facts         `json:",omitzero"`
	TaskID   string        `json:",omitempty"` // the task that has the problem
	Cause    string        `json:",omitempty"` // once it has ended, the subject's current state
	Advice   string        `json:",omitempty"`
	Steps    remedy.Advice `json:",omitempty"` // Advice as data, if that asks for a change of settings and was not cut

	// As in Problem, and only with Webhook.Logs.
	Evidence []string `json:",omitempty"`
	Console  []string `json:",omitempty"`
}

// Try returns its advice.
func (f Finding) Try() remedy.Advice { return stepsOr(f.Steps, f.Advice) }
