// SPDX-License-Identifier: BSD-2-Clause

package problem

import (
	"satld/api/satl"
	"satld/internal/model/depends"
	"satld/internal/model/jobrun"
	"satld/internal/model/remedy"
	"satld/orchestrator"
)

const (
	askLeader = "This step normally takes a moment. See the log of satld on the leader."
	askNode   = "This step normally takes a moment. See the log of satld on that node."
)

// A task is late.
var (
	StillStarting = Statement{
		reason: "still-starting", class: satl.Overdue, cause: "still starting after its limit of {limit}",
		try: "See what its probes get with `satl health {service}`.",
	}
	PastStartLimit = Statement{seen: StillStarting.cause}

	StopHangs    = Statement{reason: "stop-hangs", class: satl.Overdue, cause: "waits for task {task} on node {node} to stop", try: askNode}
	SeeProcesses = Statement{try: "See with `satl top {text}` on that node why its process does not end."}
	NoSuccessor  = Statement{reason: "no-successor", class: satl.Overdue, cause: "its task has ended, and gets no successor", try: askLeader}
	NotAssigned  = Statement{reason: "not-assigned", class: satl.Overdue, cause: "its task gets no node", try: askLeader}
	NotReleased  = Statement{reason: "not-released", class: satl.Overdue, cause: "its task is prepared, but is not started", try: askLeader}
	NotStarted   = Statement{reason: "not-started", class: satl.Overdue, cause: "node {node} does not start its task", try: askNode}
	NotCreated   = Statement{reason: "not-created", class: satl.Overdue, cause: "some of its tasks are not created", try: askLeader}

	NoTaskServes = Statement{reason: "no-task-serves", class: satl.Overdue, cause: "no task serves yet", try: "See what its tasks wait for with `satl health {service}`."}
	OldOneStops  = Statement{cause: "{cause}: the old one is still stopping"}
	NewOneStarts = Statement{cause: "{cause}: the new one is still starting"}
	StateOfTask  = Statement{seen: "its task: {text}"}

	MissedDeadline = Statement{reason: "missed-deadline", class: satl.StartFails, cause: "{text}"}
	Reworded       = Statement{cause: "{text}"}
	NeverPrepared  = Statement{try: "Check that node {node} can get the image and mount the volumes. The log of satld there says what it has waited for."}
	NeverListened  = Statement{try: "Make it listen on port {port} of all addresses, or publish the port on which it listens."}
	NeverServed    = Statement{try: "See what its probes get with `satl health {service}`, and what it logs with `satl service logs {service}`."}
)

// A task depends on another service.
var (
	AwaitsHealthy = Statement{
		reason: "awaits-service", class: satl.Waiting, key: "depends_on", cause: "waits until healthy: {names}",
		try: "It starts once a task of each of them serves (label " + depends.LabelAfter + "). See their status.",
	}
	AwaitsStopped = Statement{
		reason: "awaits-stopped", class: satl.Waiting, key: "depends_on", cause: "waits until healthy: {other}, which is stopped",
		try: "Scale {other} up, or deploy its file again.",
	}
	AwaitsJobs = Statement{
		reason: "awaits-job", class: satl.Waiting, key: "depends_on", cause: "waits until complete: {names}",
		try: "It starts once these jobs have completed (label " + depends.LabelAfter + "). See their logs.",
	}
	JobFails        = Statement{reason: "job-fails", class: satl.Waiting, key: "depends_on", cause: "job {other}: {its cause}", try: "See `satl status {other}`."}
	RepeatJob       = Statement{try: "Correct the job and deploy again, or repeat it with {its restart}."}
	AwaitsFailedJob = Statement{cause: "waits until complete: {cause}"}

	RequiredDown = Statement{
		reason: "required-down", class: satl.RequiredDown, cause: "{text}", demotes: true,
		try: "See `satl status {other}`. Until it is back, these failures spend no restart budget, and replace no task that runs.",
	}
	RequiredMissing = Statement{
		reason: "required-missing", class: satl.RequiredDown, note: satl.RequiredMissing, cause: "requires {other}, but no service has that name",
		try: "Meanwhile no unhealthy task is replaced. Create that service, correct the name, or drop it", edit: edit{remedy.Requires.To("{text}")},
	}
	RequiredMayHang = Statement{try: "It requires {all names}, which may hang although its own probe has not said so yet: see `satl status`."}

	StartedEarly     = Statement{cause: "{cause}; not counted, because {other} was still starting or migrating"}
	DependencyIsUp   = Statement{try: "{other} is up now, so its next start may succeed. If not:"}
	AwaitsDependency = Statement{try: "It is restarted until its dependencies are up. See `satl status {other}`."}
	SpentNoRestart   = Statement{seen: "this failure has spent no restart, because the task started before {other} was up"}
)

// A job.
var (
	RunInterrupted = Statement{
		reason: "run-interrupted", class: satl.NodeLost, cause: "{text}",
		try: "See how far it got with `satl service logs {service}`. To repeat it, run {restart}.",
	}
	RunTimedOut    = Statement{reason: "run-timed-out", class: satl.Overdue, cause: "{text}", try: RunInterrupted.try}
	RaiseTimeout   = Statement{try: "If it needs more time, raise its limit", edit: edit{remedy.JobTimeout.To("{longer}")}}
	RunMayContinue = Statement{try: "The run may be continuing there, so it is not repeated. If the machine is off, run {restart}."}
	NoRunSince     = Statement{seen: "no run has completed since"}
	RunOverdue     = Statement{
		reason: "run-overdue", class: satl.Overdue, cause: "the job has not completed within {limit}",
		try: "See what it waits for with `satl service logs {service}`. If it needs this long, give it more time", edit: edit{remedy.JobOverdue.To("{longer}")},
	}
	RunsMissed = Statement{
		reason: "runs-missed", class: satl.Overdue, cause: "scheduled runs are missed, because the last one has not ended", seen: "its schedule is {text}",
		try: "See what it waits for with `satl service logs {service}`. " +
			"The label " + jobrun.LabelTimeout + " stops such runs, and " + orchestrator.LabelOverdue + " allows them more time.",
	}
	AwaitsRun = Statement{reason: "awaits-run", class: satl.Waiting, cause: "waits until the previous run has ended", try: "To stop that run, use {restart}."}
	NoRun     = Statement{reason: "no-run", class: satl.Overdue, cause: "the job has not completed, and has no task", try: "Repeat it with {restart}."}

	ScheduleInvalid = Statement{
		reason: "schedule-invalid", class: satl.NeverDue, key: "deploy.labels." + jobrun.LabelSchedule, cause: "never runs: its schedule {source} cannot be read: {text}",
		try: "Correct the label " + jobrun.LabelSchedule + ". If the job should only run on demand, remove the label.",
	}
	ScheduleNever = Statement{
		reason: "schedule-never", class: satl.NeverDue, key: ScheduleInvalid.key, cause: "never runs: its schedule {source} names no day that exists",
		try: ScheduleInvalid.try,
	}
)
