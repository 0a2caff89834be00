// SPDX-License-Identifier: BSD-2-Clause

package problem

import (
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/model/remedy"
)

// A rollout does not go on.
var (
	Paused = Statement{
		reason: "paused", class: satl.RolloutPaused, cause: "the rollout is paused after a failure", seen: "{text}",
		try: "Update the service again to continue, or run {roll back}.",
	}
	PausedBy        = Statement{reason: Paused.reason, class: satl.RolloutPaused, cause: "{cause}: {its cause}"}
	CanariesHealthy = Statement{cause: "{cause}, but its canaries are healthy now", try: "Continue with `satl service promote {service}`, or run {roll back}."}
	JobHasFailed    = Statement{cause: "job {other}: {text}", try: "Deploy again."}
	PausedByJob     = Statement{reason: "paused-by-job", class: satl.RolloutPaused, cause: "the rollout is paused: {cause}", try: "To give the update up, run {roll back}."}
	Stalled         = Statement{
		reason: "stalled", class: satl.Overdue, cause: "the rollout makes no progress", seen: "{text}",
		try: "See what its tasks wait for with `satl health {service}`, or run {roll back}.",
	}
	CanariesFlap = Statement{cause: "{cause}: its canaries do not stay healthy"}
	OfCanary     = Statement{cause: "canary: {cause}", try: "{roll back} removes only the canaries."}
)

// A deploy may have brought the problem.
var (
	AfterDeploy  = Statement{try: "It fails soon after the deploy of {deploy}. To undo that, run {undo}."}
	AfterUpgrade = Statement{try: "It fails soon after the deploy of {deploy}. Unless that has upgraded its data, undo it: run {undo}."}

	EndTheWait         = Statement{try: "If the new version is broken, end the wait with {roll back}."}
	EndTheWaitWithCare = Statement{try: "If the new version is broken and has not upgraded any data, end the wait with {roll back}."}

	RanBesideOld = Statement{
		try:  "The old task was still running with the same data. If the two cannot run at once, as with a lock, stop it first",
		edit: edit{remedy.UpdateOrder.To(swarm.UpdateOrderStopFirst)}, then: "Then deploy again.",
	}

	DataConverted = Statement{try: "satld has not gone back to the old version, because the new one may have changed its data. " +
		"Either deploy a version that works, or, if the old version can read that data, run {roll back}."}
	RestoreData = Statement{try: "To go back to the data from just before the update too, which discards all later writes, run these in turn: {restore}."}
)

// A rollback has failed.
var (
	ResumeRollback       = Statement{try: "Continue the rollback with {resume}."}
	ResumeOrUndoRollback = Statement{try: "Continue the rollback with {resume}, or undo it with {roll back}."}
	NothingToUndo        = Statement{try: "The restart has changed no setting, so no rollback helps: check the files that it mounts, and what it depends on."}
	RestoredFails        = Statement{try: "The restored version fails."}
	RestoredCannotRead   = Statement{try: "The restored version fails, perhaps because revision {revision} has upgraded its data."}
	GoForward            = Statement{try: "To go forward again, run {roll back}."}
	BothFail             = Statement{try: "Revision {revision} has failed too, so deploy a corrected version."}
)
