// SPDX-License-Identifier: BSD-2-Clause

package rolloutstate

import (
	"strings"
	"time"

	"github.com/docker/docker/api/types/swarm"
	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
)

// form is how a phase is stored.
type form struct {
	phase   Phase
	trigger Trigger
	state   api.UpdateStatus_UpdateState
	prefix  string // of the message
}

// forms never change: a manager of an earlier release may become leader in the middle of a rollout, and matches
// the same texts. The last form of each state also stands for all messages that are not listed.
var forms = []form{
	{SparingLastTask, NoTrigger, api.UpdateStatus_UPDATING, "update in progress: the last serving task stays until another one serves"},
	{StartingCanaries, NoTrigger, api.UpdateStatus_UPDATING, "waiting for canaries: "},
	{WatchingCanaries, NoTrigger, api.UpdateStatus_UPDATING, "watching canaries: "},
	{AwaitingJob, NoTrigger, api.UpdateStatus_UPDATING, "update waits for job "},
	{Updating, NoTrigger, api.UpdateStatus_UPDATING, "update in progress"},

	// Clients return when an update pauses, and a leader that knows no canaries leaves it alone.
	{AwaitingPromotion, NoTrigger, api.UpdateStatus_PAUSED, "canaries await promotion: "},
	{PausedByJob, NoTrigger, api.UpdateStatus_PAUSED, "update paused due to job "},
	{Paused, NoTrigger, api.UpdateStatus_PAUSED, "update paused "},

	{KeptRun, NoTrigger, api.UpdateStatus_COMPLETED, "updated without a run"},
	{AwaitingSchedule, NoTrigger, api.UpdateStatus_COMPLETED, "waiting for its first scheduled run"},
	{Completed, NoTrigger, api.UpdateStatus_COMPLETED, "update completed"},

	{RollingBack, Automatic, api.UpdateStatus_ROLLBACK_STARTED, "update rolled back "},
	{RollingBack, Requested, api.UpdateStatus_ROLLBACK_STARTED, "manually requested rollback"}, // SwarmKit writes it too
	{RollingBack, NoTrigger, api.UpdateStatus_ROLLBACK_STARTED, "rollback in progress"},

	{RollbackPaused, NoTrigger, api.UpdateStatus_ROLLBACK_PAUSED, "rollback paused "},

	{RolledBack, Automatic, api.UpdateStatus_ROLLBACK_COMPLETED, "update rolled back "},
	{RolledBack, NoTrigger, api.UpdateStatus_ROLLBACK_COMPLETED, "rollback completed"},
}

// jobSeparator stands between the name of a job and the detail.
const jobSeparator = ": "

// membersSeparator stands before State.AwaitedMembers. Earlier releases take both for part of the detail.
const membersSeparator = "; to keep a majority of the members serving (unless its parallelism is 0), it waits for "

// mayAwaitMembers reports whether the message of a phase may end with State.AwaitedMembers. In all others,
// membersSeparator is part of the detail.
func (p Phase) mayAwaitMembers() bool { return p == Updating || p == RollingBack }

// Of decodes the status of a service, which may be nil.
func Of(status *api.UpdateStatus) State {
	if status == nil {
		return State{}
	}
	s := decode(status.State, status.Message)
	s.StartedAt, s.CompletedAt = decodeTime(status.StartedAt), decodeTime(status.CompletedAt)
	return s
}

// FromAPI decodes a status as Docker's API shows it, which may be nil.
func FromAPI(status *swarm.UpdateStatus) State {
	if status == nil {
		return State{}
	}
	var s State
	if status.State != "" {
		number := api.UpdateStatus_UpdateState_value[strings.ToUpper(string(status.State))]
		s = decode(api.UpdateStatus_UpdateState(number), status.Message)
	}
	if status.StartedAt != nil {
		s.StartedAt = *status.StartedAt
	}
	if status.CompletedAt != nil {
		s.CompletedAt = *status.CompletedAt
	}
	return s
}

func decode(state api.UpdateStatus_UpdateState, message string) State {
	s := State{Phase: Unknown}
	for _, f := range forms {
		if f.state != state {
			continue
		}
		s.Phase, s.Trigger = f.phase, f.trigger
		detail, matches := strings.CutPrefix(message, f.prefix)
		if matches {
			s.Detail = detail
			break
		}
	}
	if s.HeldByJob() {
		s.Job, s.Detail, _ = strings.Cut(s.Detail, jobSeparator)
	}
	if s.Phase.mayAwaitMembers() {
		s.Detail, s.AwaitedMembers, _ = strings.Cut(s.Detail, membersSeparator)
	}
	return s
}

// Status returns the stored form of the state, which is nil for NotBegun.
func (s State) Status() *api.UpdateStatus {
	if s.Phase == NotBegun {
		return nil
	}
	return &api.UpdateStatus{State: s.form().state, Message: s.Message(), StartedAt: encodeTime(s.StartedAt), CompletedAt: encodeTime(s.CompletedAt)}
}

// Message describes the state for people.
func (s State) Message() string {
	if s.HeldByJob() {
		return s.form().prefix + s.Job + jobSeparator + s.Detail
	}
	if !s.Phase.mayAwaitMembers() {
		return s.form().prefix + s.Detail
	}
	// The detail of a rollback quotes a task's error. If that has the separator, a comma replaces its semicolon.
	message := s.form().prefix + strings.ReplaceAll(s.Detail, membersSeparator, ","+membersSeparator[1:])
	if s.AwaitedMembers != "" {
		message += membersSeparator + s.AwaitedMembers
	}
	return message
}

// ShownBy reports whether a status has the phase and the message of this state already.
func (s State) ShownBy(status *api.UpdateStatus) bool {
	if status == nil {
		return s.Phase == NotBegun
	}
	return status.State == s.form().state && status.Message == s.Message()
}

// form returns how the state is stored. It is zero for NotBegun and Unknown.
func (s State) form() form {
	for _, f := range forms {
		fitsTrigger := f.trigger == s.Trigger || f.trigger == NoTrigger
		if f.phase == s.Phase && fitsTrigger {
			return f
		}
	}
	return form{}
}

// decodeTime returns the zero time for a timestamp that is absent or out of range.
func decodeTime(ts *gogotypes.Timestamp) time.Time {
	if ts == nil {
		return time.Time{} // the usual case, for which the conversion would allocate an error
	}
	at, err := gogotypes.TimestampFromProto(ts)
	if err != nil {
		return time.Time{}
	}
	return at
}

func encodeTime(at time.Time) *gogotypes.Timestamp {
	if at.IsZero() {
		return nil
	}
	return &gogotypes.Timestamp{Seconds: at.Unix(), Nanos: int32(at.Nanosecond())} //nolint:gosec // it is less than 1e9
}
