// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/cluster/objects"
	"satld/internal/model/condition"
	"satld/internal/model/reason"
	"satld/swarmspec"
)

// pullFailures explains each result of reason.OfPull, and lookupFailures those of reason.OfLookup.
var (
	pullFailures = map[reason.Reason]problem.Statement{
		reason.RateLimited: problem.RateLimited, reason.NoMatchingManifest: problem.NoManifest, reason.NoSpace: problem.NoRoomForImage,
		reason.OtherDigest: problem.OtherDigest, reason.BadCertificate: problem.BadCertificate,
	}
	lookupFailures = map[reason.Lookup]problem.Statement{
		reason.Unreachable: problem.RegistryUnreachable, reason.NoSuchImage: problem.NoSuchImage, reason.Denied: problem.PullDenied,
	}
)

// imageName returns an image without its digest.
func imageName(image string) string {
	name, _, _ := strings.Cut(image, "@")
	return name
}

// imageMissing returns the problem of a task whose node has failed to get its image with this message.
func imageMissing(in *Input, image, message string) *problem.Problem {
	p := in.has(problem.ImageMissing.With(given{Image: imageName(image)}))
	if why, known := reason.OfPull(message); known {
		p.Instead(pullFailures[why])
	} else if why, _ := reason.OfLookup(message); why != reason.OtherLookup {
		p.Instead(lookupFailures[why])
	}
	return p
}

// failedPull is imageMissing for a task whose spec is known.
func failedPull(in *Input, spec *api.TaskSpec, message string) *problem.Problem {
	p := imageMissing(in, objects.ImageOf(*spec), message)
	if _, known := reason.OfPull(message); !known && fromCluster(spec) {
		p.Instead(problem.NoCopy)
	}
	return p
}

// retriedPull returns the problem of a task whose node has failed to get its image, and tries again.
func retriedPull(in *Input, t *api.Task) *problem.Problem {
	f := given{Image: imageName(objects.ImageOf(t.Spec)), Text: condition.Of(t).PullError}
	p := failedPull(in, &t.Spec, f.Text).Add(problem.PullRetried.With(f), problem.KeepsTrying)
	if why, detail := reason.OfLookup(f.Text); why == reason.Unreachable && !fromCluster(&t.Spec) {
		p.Add(problem.NoRegistry.With(given{Text: detail}))
	}
	return p
}

// fromCluster reports whether nodes copy the image of a spec from each other, without asking a registry.
func fromCluster(spec *api.TaskSpec) bool {
	c := spec.GetContainer()
	return c != nil && c.PullOptions != nil && c.PullOptions.RegistryAuth == swarmspec.FromCluster
}

// mistakeOfImage names the mistake of a Dockerfile that the error or the log of a task shows, if any.
func mistakeOfImage(message string) []problem.Statement {
	switch reason.FaultOf(message) {
	case reason.NoCommand:
		return []problem.Statement{problem.NoCommand}
	case reason.NoUser:
		return []problem.Statement{problem.NoUser}
	case reason.NoJSONList:
		return []problem.Statement{problem.NoJSONList}
	}
	return nil
}
