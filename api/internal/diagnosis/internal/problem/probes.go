// SPDX-License-Identifier: BSD-2-Clause

package problem

import (
	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/advisory"
	"satld/internal/model/remedy"
)

const (
	tryProbe    = "`satl health try {service}`"
	listenOnAll = "Let the application listen on all addresses, 0.0.0.0"
)

// What the last probes got.
var (
	LastProbe   = Statement{seen: "the last probe: {text}"}
	LastProbes  = Statement{seen: "the last {count} probes: {text}"}
	ProbeOutput = Statement{seen: "probe output: {text}"}
	NotReady    = Statement{cause: "not ready: {cause}"}
)

// A probe fails.
var (
	ProbeUnknown = Statement{reason: "probe-unknown", class: satl.ProbeFails, cause: "its probe fails", seen: "{text}", try: "Run it with " + tryProbe + " to see its result."}
	ProbeFails   = Statement{reason: "probe-fails", class: satl.ProbeFails, cause: "its {probe} fails: {text}"}
	ProbeRemedy  = Statement{try: "{text}"}
	PassesAgain  = Statement{
		reason: "probe-recovers", class: satl.ProbeFails, cause: "its {probe} passes again: {count} of {total} passes in a row",
		try: "Wait: it gets traffic again after the last of them.",
	}
	NodeCannotProbe = Statement{
		reason: "probe-setup", class: satl.ProbeFails, cause: "its node cannot run its probe",
		try: "This says nothing about the application. See the probe's output, and the log of satld on that node.",
	}
	NodeStarved = Statement{
		cause: "its {probe} times out while node {node} is short of CPU", seen: "its tasks or satld wait for a CPU much longer than they run",
		try: "More tasks on that node will not help. Find what uses its CPUs with `satl stats` and top(1) there. Limit or move that, or give the node more CPUs.",
	}
	Starved = Statement{reason: "probe-starved", class: satl.ProbeFails}

	NoConnection = Statement{
		reason: "probe-connect", class: satl.ProbeFails, cause: "its {probe} gets no connection to port {port} in time",
		try: "The application may hang with a full queue of connections, or a packet filter may drop them.",
	}
	NoHandshake = Statement{
		reason: "probe-handshake", class: satl.ProbeFails, cause: "its {probe} connects, but the TLS handshake times out",
		try: "The application may hang, or the port may not speak TLS.",
	}
	NoResponse  = Statement{reason: "probe-closed", class: satl.ProbeFails, cause: "its {probe} connects, but gets no response: the connection is {text}"}
	NoWebServer = Statement{
		try:      "If it is no web server, replace {setting} by {setting}, or by a command such as pg_isready for PostgreSQL.",
		settings: settings{remedy.ProbeHTTP, remedy.ProbeTCP},
	}
	WrongBody = Statement{reason: "probe-body", class: satl.ProbeFails, cause: "its {probe} gets a response whose body does not pass"}

	TimesOut = Statement{
		reason: "probe-timeout", class: satl.ProbeFails, cause: "its {probe} connects, but gets no complete response in time",
		try: "The application hangs, is too busy, or waits for another service.",
	}
	CommandTimesOut = Statement{cause: "its {probe} times out: the command does not end in time"}
	TryPatiently    = Statement{try: "See how long it takes with `satl health try {service} {probe flag}timeout 1m`."}
	MayBeLoad       = Statement{try: "It has passed before, so load may be the reason."}

	GetsStatus     = Statement{reason: "probe-status", class: satl.ProbeFails, cause: "its {probe} gets HTTP {status}", try: "{status remedy}"}
	Unavailable    = Statement{try: "The application says that it is not available: its answer or its log may say why."}
	UnavailableLog = Statement{try: "The application says that it is not available: its log may say why."}
	LetStatusPass  = Statement{try: "The probe passes only on {text}. Change the answer, or let it pass", edit: edit{remedy.ProbePass.To("{text},{status}")}}
	TryOtherPath   = Statement{try: tryProbe + " tests another path with {probe flag}{protocol}, without a deploy."}
)

// The task may only be slow to start, or to recover.
var (
	WithinStartPeriod = Statement{try: "It may only be slow: it has used {time} of its start period of {limit}."}
	WithinStartLimit  = Statement{try: "It may only be slow: it has used {time} of its start limit of {limit}."}
	RaiseStartPeriod  = Statement{try: "If it only needs longer to start, raise its start period", edit: edit{remedy.StartPeriod.To("{longer}")}}
	RaiseStartLimit   = Statement{try: "If it only needs longer to start, raise its start limit", edit: edit{remedy.StartLimit.To("{longer}")}}
	RaiseReadyLimit   = Statement{try: RaiseStartLimit.try, edit: edit{remedy.ReadyStartLimit.To("{longer}")}}
	MayOpenLater      = Statement{try: "Its start may take {limit}, and it may open the port later. If not:"}

	RecoversByCPU     = Statement{try: recovers + "because it uses the CPU."}
	RecoversByDisk    = Statement{try: recovers + "because it uses the disk, or waits for it."}
	RecoversClosed    = Statement{try: recovers + "because it has closed its port, as a database does during a recovery."}
	MayRecover        = Statement{try: recovers + "but only if it begins to use the CPU or the disk."}
	RecoveryUnwatched = Statement{try: recovers + "because its node cannot tell a recovery from a hang."}

	MayBeLongJob = Statement{
		try: "If it fails its probe while it works on a long job, let it fail for longer than a job takes", edit: edit{remedy.ReplaceAfter.To("{longer}")},
	}
	AwaitsPeers = Statement{
		try:  "If it needs its peers to pass, they cannot meet: a service's name leads only to healthy tasks. Change that for each of their services",
		edit: edit{remedy.NotReady.On()},
	}
)

const recovers = "satld waits about {minutes} for it to recover, "

// The probed port is closed.
var (
	Refused       = Statement{reason: "probe-refused", class: satl.ProbeFails, cause: "nothing listens on {port}"}
	PortUnknown   = Statement{cause: "nothing listens on the probed port"}
	ClosedAgain   = Statement{try: "The application has closed the port, but still runs: its log may say why."}
	NeverOpened   = Statement{try: "Its log may say what it waits for, or that it serves elsewhere."}
	UntilTheEnd   = Statement{cause: "{cause} by the end of the time for its start"}
	SeenOnlyIPv6  = Statement{seen: "the task listens on {port} only over IPv6"}
	SeenOnlyLocal = Statement{seen: "the task listens only on its loopback, on {ports}"}

	OnlyIPv6 = Statement{
		reason: "probe-ipv6", class: satl.ProbePort, cause: "the task listens on {port} only over IPv6",
		try: listenOnAll + ": probes and clients reach it over IPv4.",
	}
	OnlyLoopback = Statement{
		reason: "probe-loopback", class: satl.ProbePort, cause: "the task listens on {port} only on its loopback",
		try: listenOnAll + ": neither probes nor clients reach 127.0.0.1.",
	}
	ListensElsewhere = Statement{reason: "probe-other-port", class: satl.ProbePort, cause: "nothing listens on {port}; the task listens on {ports}"}
	UseOpenPort      = Statement{try: "Let the application listen on {port}, or use its port {target}"}
	ChangeByHand     = Statement{try: "Let the application listen on {port}, or change {all names} to {target}."}
	AlsoByHand       = Statement{try: "Also change {all names} to {target}."}
)

// The probe is a command.
var (
	ProgramMissing = Statement{
		reason: "probe-program-missing", class: satl.ProbeCommand, key: "healthcheck.test", cause: "the {probe} needs {path}, which is not in the image",
		try: "Install it in the image, or let satld probe from outside, which needs no program.",
	}
	SeeOutsideProbes = Statement{try: "See {setting} and {setting}.", settings: settings{remedy.ProbeHTTP, remedy.ProbeTCP}}
	ProbeOpenPort    = Statement{try: "Use {setting} with a path, or at least probe its port", settings: settings{remedy.ProbeHTTP}, edit: edit{remedy.ProbeTCP.To("{port}")}}
	ProgramDefective = Statement{reason: "probe-program-defective", class: satl.ProbeCommand, key: "healthcheck.test", cause: "the {probe} cannot run: {defect}", try: "{defect remedy}"}
	NotExecutable    = Statement{
		reason: "probe-not-executable", class: satl.ProbeCommand, key: "healthcheck.test", cause: "the probe's command cannot be executed",
		try: "Its output says more: see " + tryProbe + ".",
	}
	ProgramNotFound = Statement{
		reason: "probe-program-not-found", class: satl.ProbeCommand, key: "healthcheck.test", cause: "the {probe} needs a program that is not found",
		try: NotExecutable.try,
	}
	ProbeNotStarted = Statement{reason: "probe-not-started", class: satl.ProbeFails, cause: "its {probe} cannot be started", try: "Its output says why: see " + tryProbe + "."}
	ProbeNoExit     = Statement{reason: "probe-no-exit", class: satl.ProbeFails, cause: "its {probe} times out, or cannot run", try: "Its output says which."}
	ProbeExits      = Statement{
		reason: "probe-exit-code", class: satl.ProbeFails, cause: "its {probe} fails with exit code {exit code}",
		try: "Run it with " + tryProbe + " to see all its output.",
	}
	GetsHTTPError = Statement{cause: "{cause}: it gets an HTTP error"}

	ProbeOfImage      = Statement{seen: "the probe is the HEALTHCHECK of its image"}
	ImageProbeUntried = Statement{
		try: "Wait: the image's HEALTHCHECK has never passed in this service, so the task runs without it once its time to start is over. " +
			"If it is meant for another program, avoid the wait by turning it off",
		edit: edit{remedy.NoProbe.On()},
	}
)

// What a task waits for while its probe hangs.
var (
	Throttled = Statement{
		cause: "{cause}; its CPU limit of {cpus} stops it {count}% of the time",
		try:   "Unless the application is caught in a loop, raise the limit", edit: edit{remedy.CPULimit.To("{more cpus}")},
	}
	ThrottledSomehow = Statement{
		cause: "{cause}; its CPU limit stops it {count}% of the time",
		try:   Throttled.try + " ({setting}).", settings: settings{remedy.CPULimit},
	}
	AwaitsVacant = Statement{
		cause: "{cause}; it waits {server}, an address that no task has",
		try:   "It may have resolved a name before that service was removed. If so, restart it: {restart}.",
	}
	AwaitsService = Statement{cause: "{cause}; it waits {server}", try: "That service may hang or hold a lock, even if its own probe passes: see `satl service logs {other}`."}
	AwaitsServer  = Statement{cause: "{cause}; it waits {server}", try: "Check that server, and the way to it."}
)

// The probe passes only late.
var (
	Overloaded     = Statement{reason: "overloaded", class: satl.Overloaded, cause: "overloaded: its probe times out, but passes late"}
	LateTasks      = Statement{seen: "{count} of {total} running tasks have passed their probe only late"}
	KilledTasks    = Statement{seen: "tasks that were stopped for their health although they passed late: {count}"}
	AddWorkers     = Statement{try: "Give it more workers or CPU, or less work."}
	AddTasks       = Statement{try: "Give each task more workers or CPU, or add tasks", edit: edit{remedy.Replicas.To("{count}")}}
	ProbeLacksRoom = Statement{
		reason: "probe-lacks-room", class: satl.Overloaded, cause: "overloaded: its probe cannot run at times, but passes in between",
		try:      "The probe's command needs a process and memory in the task. Raise {setting} or {setting}, or probe with {setting}.",
		settings: settings{remedy.ProcessLimit, remedy.MemoryLimit, remedy.ProbeHTTP},
	}
	SlowAlone = Statement{
		reason: "slow-alone", class: satl.Overloaded, cause: "slow without traffic: its probe times out, but passes late",
		try: "Other tasks pass in time, so this one is withdrawn. It is not replaced while it passes. " +
			"If it stays slow, see `satl service logs {task}`, or restart the tasks with {restart}.",
	}
)

// Checks that keep a task's traffic.
var (
	FailsHealthLabel = Statement{
		reason: "health-label", class: satl.ImageHealth, note: satl.HealthLabel, cause: "{text}",
		seen: "the check comes from the label " + advisory.Label + ", and neither withdraws nor replaces a task",
		try: "The image's supervisor restarts a program that crashes, so see `satl service logs {service}`. " +
			"If the label does not fit this service, give it its own probe, or none",
		edit: edit{remedy.NoProbe.On()},
	}
	LabelInDoubt  = Statement{try: "The application may have moved to another port, or the label may not fit this service."}
	MayBeStarting = Statement{try: "It may be starting, for which it has {limit}."}

	AppUnhealthy    = Statement{reason: "status-file", class: satl.AppUnhealthy, cause: "the application's status file is not healthy: {text}", try: "See the task's logs."}
	AppKeepsTraffic = Statement{try: "Traffic avoids its node only for services with the label " + healthcheck.LabelAppHealth + "=true."}
)
