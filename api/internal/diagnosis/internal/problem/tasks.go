// SPDX-License-Identifier: BSD-2-Clause

package problem

import (
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/model/remedy"
)

type (
	edit     = []remedy.Change
	settings = []remedy.Setting
)

const (
	wholeLog = "`satl service logs {service}` shows the whole log."
	// ShortageAdvice is for a node that is short of memory.
	ShortageAdvice = "Find the largest tasks with `satl stats` on the node, and limit their memory, or give the node more memory."
)

// Seen is evidence in the words of a node or of the leader.
var Seen = Statement{seen: "{text}"}

// A process has ended.
var (
	Crashed   = Statement{reason: "crashed", class: satl.Exits, cause: "crashes with exit code {exit code}", try: wholeLog}
	BySignal  = Statement{cause: "{cause} ({signal})"}
	ShellCode = Statement{try: "Shells use this code for a program that is missing or cannot be executed: its last log lines may name it."}
	WholeLog  = Statement{try: wholeLog}

	ExitUnknown = Statement{
		reason: "exit-unknown", class: satl.Exits, cause: "has ended with an unknown exit code",
		try: "Its node has lost the exit status, as when satld's shim is killed. See the log of satld there.",
	}
	FailureDeleted = Statement{
		reason: "failure-deleted", class: satl.Exits, cause: "the last task has failed",
		try: "The cluster has deleted it. To see why tasks fail, run `satl swarm update --task-history-limit 5`.",
	}

	ExitsAndRestarts = Statement{
		reason: "exited-restarted", class: satl.Exits, cause: "exits with code 0, and is restarted",
		try: "Keep the application in the foreground. If it is meant to end, like a migration, say so", edit: edit{remedy.NoRestart.On()},
	}
	RunsWithoutShell = Statement{try: "Its command runs without a shell, so nothing after && is started: put the command in quotes after sh -c."}

	WorkerExited = Statement{
		reason: "worker-exited", class: satl.Exits, cause: "has exited with code 0 and is not restarted, although the service has run for over a minute",
		try: "If it is meant to keep running, say so", edit: edit{remedy.AlwaysRestart.On()},
	}
	MayRunOnce   = Statement{try: "If it is meant to run once in each deploy, say so", edit: edit{remedy.NoRestart.On()}}
	ServerExited = Statement{
		reason: "server-exited", class: satl.Exits, key: "ports", cause: "has exited with code 0 and is not restarted, so nothing serves port {port}",
		try: "Keep the application in the foreground. If it is meant to end, publish no port.",
	}
	SiteExited = Statement{
		reason: "site-exited", class: satl.Exits, key: "labels", cause: "has exited with code 0 and is not restarted, so nothing serves its routes",
		try: "Keep the application in the foreground. If it is meant to end, give it no route.",
	}
)

// What follows from a failure.
var (
	BudgetSpent   = Statement{seen: "not restarted: its restart budget is exhausted ({text})"}
	NotRestarted  = Statement{seen: "not restarted: its restart policy does not allow it"}
	SuccessorRuns = Statement{seen: "its successor runs, and counts as stable after {limit}"}
	MayRelapse    = Statement{seen: "its successor has passed the probe, but so did this task at first"}
	ThenRestart   = Statement{try: "Then run {restart}, unless you change the service anyway."}
)

const inDockerfile = " in the Dockerfile of the image, and {rebuild}."

// A process cannot be started.
var (
	CannotStart  = Statement{reason: "cannot-start", class: satl.StartFails, cause: "cannot be started: {text}"}
	StartUnknown = Statement{reason: "start-unknown", class: satl.StartFails, cause: "cannot be started", try: "The log of satld on its node has the error."}
	Defective    = Statement{reason: "defective-program", class: satl.StartFails, key: "command", cause: "cannot be started: {defect}", try: "{defect remedy} Then {redeploy}."}
	NoCommand    = Statement{
		reason: "no-command", class: satl.StartFails, key: "command", cause: "cannot be started: neither the service nor its image has a command",
		try: "Give the service a command. Or add a line CMD" + inDockerfile,
	}
	NoUser = Statement{
		reason: "no-user", class: satl.StartFails, key: "user",
		try: "The image has no such user. Correct the name, or use a number such as 1000. Or create the user with RUN, before any line USER," + inDockerfile,
	}
	NoJSONList = Statement{
		cause: "{cause}: its command is a list that is not valid JSON, so a shell has taken it for the name of a program",
		try:   `Write CMD and ENTRYPOINT with double quotes and commas, like ["program", "argument"],` + inDockerfile,
	}
	AddressTaken = Statement{
		reason: "address-taken", class: satl.StartFails, key: "networks", cause: CannotStart.cause,
		try: "Give the service another address, or take this one from the machine that has it. If a DHCP server has handed it out, exclude it from that server's range.",
	}
	HiddenFile = Statement{
		reason: "hidden-file", class: satl.StartFails, key: "volumes",
		try:  "If the service needs that data, mount a named volume only at the data's own directory. Otherwise give each task a new volume, with start-first",
		edit: edit{remedy.UpdateOrder.To(swarm.UpdateOrderStartFirst)}, then: "If the update was rolled back, repeat it afterwards.",
	}
)

// Its mounts.
var (
	SourceCreated       = Statement{try: "Check the path {source}, which is mounted at {path}: it did not exist at the deploy, and a missing source becomes an empty directory."}
	UnwritableVolume    = Statement{cause: "{cause}; its user {count} cannot write to {path}", seen: "volume {text} belongs to {owner}, and the task runs as {user}"}
	UnwritableDirectory = Statement{cause: UnwritableVolume.cause, seen: "directory {source} belongs to {owner}, and the task runs as {user}"}
	RunAsOwner          = Statement{try: "Run it as the owner of that directory", edit: edit{remedy.User.To("{owner}")}}
	GiveToUser          = Statement{try: "Unless something else uses {source}, give it to that user: as root on the task's node, run `chown -R {user} {source}`."}
	DiskFull            = Statement{cause: "{cause}; {disk}", try: "{disk remedy}"}
)

// Its resources.
var (
	OutOfMemory = Statement{
		reason: "out-of-memory", class: satl.OutOfMemory, cause: "out of memory", seen: "the kernel killed it",
		try: "Reduce what the tasks of its node use, or give the node more memory.",
	}
	MemoryLimit = Statement{
		reason: "memory-limit", class: satl.OutOfMemory, cause: "out of memory: killed at its limit of {bytes}", seen: "the kernel killed it",
		try: "Reduce what the application uses, or raise the limit to a first guess", edit: edit{remedy.MemoryLimit.To("{more memory}")},
	}
	ProbeNeedsMemory = Statement{seen: "its probe is a command, whose memory counts toward that limit", try: "An HTTP or TCP probe needs no memory in the task."}
	NodeMemory       = Statement{
		reason: "node-memory", class: satl.OutOfMemory, cause: "out of memory: killed because its node was short of memory",
		seen: "the kernel killed it, although it had reached no limit of its own", try: ShortageAdvice,
	}
	ProcessKilled = Statement{cause: "{cause}; the kernel has killed a process of it for memory"}
	RaiseMemory   = Statement{try: "Reduce what it uses, or raise its memory limit to a first guess", edit: MemoryLimit.edit}
	AddMemory     = Statement{try: "Reduce what it uses, or give the node more memory."}

	OutOfFiles = Statement{
		reason: "open-files", class: satl.OpenFiles, cause: "a process has used up its limit of {count} open files",
		try: "Unless the application leaks files or connections, raise the limit", edit: edit{remedy.OpenFiles.To("{more files}")},
	}
	FilesOfJail = Statement{try: OutOfFiles.try + ": in the application if it sets its own, or else with kern.maxfiles in the node's /boot/loader.conf and a reboot."}
)

// Its image.
var (
	ImageMissing = Statement{
		reason: "image-missing", class: satl.ImageMissing, key: "image", cause: "image {image} is not available",
		try: "Check its name and tag, and that the node reaches its registry. For a private image, log in and add --with-registry-auth.",
	}
	RateLimited = Statement{
		cause: "{cause}: its registry limits the rate of pulls",
		try:   "Wait until the limit ends. For a higher one, log in and add --with-registry-auth. For Docker Hub, you can also set registry_mirrors.",
	}
	NoManifest = Statement{
		cause: "{cause}: it is not built for the node's platform or CPU",
		try:   "Use an image that is built for this node, or add a constraint that selects other nodes.",
	}
	NoRoomForImage = Statement{cause: "{cause}: the node's disk is full", try: "Free space on the node, for example with `satl image prune -a`."}
	OtherDigest    = Statement{
		cause: "{cause}: the node has an image of that name, but its digest differs",
		try:   "The service is pinned to the digest that was deployed. To use a rebuilt image, deploy again, or give the service its image again. Otherwise load or push the original.",
	}
	BadCertificate = Statement{
		cause: "{cause}: the node does not trust its registry's certificate",
		try:   "Check the certificate's names and dates. If your own CA has signed it, add that CA to certs.d on each node.",
	}

	// These leave the cause as it is, because the record of a failure lacks the registry's words.
	RegistryUnreachable = Statement{try: "Check its name and tag: `satl images` lists those that need no registry. " +
		"If they are right, check the node's network, DNS and proxy, or bring the image with `satl load` and deploy again."}
	NoSuchImage = Statement{try: "Check its name and tag, because its registry does not have it. If it is an image of your own, build or push it, and deploy again."}
	PullDenied  = Statement{try: "Check its name and tag, because registries also refuse images that do not exist. " +
		"For a private image, run `satl login` for its registry, and deploy again with --with-registry-auth."}
	NoCopy = Statement{try: "Check that the node which has built or loaded it is up and still has it, and that the nodes reach each other."}

	PullRetried = Statement{reason: "pull-retried", class: satl.Pulling, key: "image", seen: "the last attempt: {text}"}
	KeepsTrying = Statement{seen: "the node keeps trying"}
	NoRegistry  = Statement{cause: "{cause}: the node cannot reach its registry ({text})"}

	Preparing = Statement{
		reason: "preparing", class: satl.Pulling, cause: "still being prepared, which includes getting image {image}", seen: "it has waited for {time}",
		try: "If the image is large, wait. Otherwise check the way from node {node} to its registry.",
	}
	GettingImage = Statement{cause: "still getting image {image}"}
	CopyingImage = Statement{try: "The image is copied from the node that has it. If it is large, wait. Otherwise check the way from node {node} to the other nodes."}
)
