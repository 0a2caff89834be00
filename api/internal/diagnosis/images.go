// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"maps"
	"slices"
	"strings"

	"github.com/containerd/platforms"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/scheduler"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/reason"
	"satld/internal/util/fault"
	"satld/orchestrator"
	"satld/swarmspec"
)

// pullFailures explains each result of reason.OfPull.
var pullFailures = map[reason.Reason]struct{ cause, advice string }{
	reason.RateLimited: {
		"its registry limits the rate of pulls",
		"Wait until the limit ends. For a higher one, log in and add --with-registry-auth. For Docker Hub, you can also set registry_mirrors.",
	},
	reason.NoMatchingManifest: {
		"it is not built for the node's platform or CPU",
		"Use an image that is built for this node, or add a constraint that selects other nodes.",
	},
	reason.NoSpace: {
		"the node's disk is full",
		"Free space on the node, for example with `satl image prune -a`.",
	},
	reason.OtherDigest: {
		"the node has an image of that name, but its digest differs",
		"The service is pinned to the digest that was deployed. To use a rebuilt image, deploy again, or give the service its image again. Otherwise load or push the original.",
	},
	reason.BadCertificate: {
		"the node does not trust its registry's certificate",
		"Check the certificate's names and dates. If your own CA has signed it, add that CA to certs.d on each node.",
	},
}

// imageMissing returns the problem of a task whose node has failed to get its image with this message.
func imageMissing(image, message string) *satl.Problem {
	name, _, _ := strings.Cut(image, "@")
	p := &satl.Problem{
		Kind: satl.ImageMissing, Cause: "image " + name + " is not available",
		Advice: "Check its name and tag, and that the node reaches its registry. For a private image, log in and add --with-registry-auth.",
	}
	if why, known := reason.OfPull(message); known {
		p.Cause += ": " + pullFailures[why].cause
		p.Advice = pullFailures[why].advice
	} else if why, _ := reason.OfLookup(message); why != reason.OtherLookup {
		p.Advice = lookupAdvice[why]
	}
	return p
}

// lookupAdvice leaves the cause as it is, because the record of a failure lacks the registry's words.
var lookupAdvice = map[reason.Lookup]string{
	reason.Unreachable: "Check its name and tag: `satl images` lists those that need no registry. If they are right, check the node's network, DNS and proxy, " +
		"or bring the image with `satl load` and deploy again.",
	reason.NoSuchImage: "Check its name and tag, because its registry does not have it. If it is an image of your own, build or push it, and deploy again.",
	reason.Denied:      "Check its name and tag, because registries also refuse images that do not exist. For a private image, run `satl login` for its registry, and deploy again with --with-registry-auth.",
}

// failedPull is imageMissing for a task whose spec is known.
func failedPull(spec *api.TaskSpec, message string) *satl.Problem {
	p := imageMissing(objects.ImageOf(*spec), message)
	if _, known := reason.OfPull(message); !known && fromCluster(spec) {
		p.Advice = "Check that the node which has built or loaded it is up and still has it, and that the nodes reach each other."
	}
	return p
}

// retriedPull returns the problem of a task whose node has failed to get its image with this message, and tries again.
func retriedPull(spec *api.TaskSpec, message string) *satl.Problem {
	p := failedPull(spec, message)
	p.Kind, p.Evidence = satl.Pulling, []string{"the last attempt: " + fault.Line(message), "the node keeps trying"}
	if why, detail := reason.OfLookup(message); why == reason.Unreachable && !fromCluster(spec) {
		p.Cause += ": the node cannot reach its registry (" + detail + ")"
	}
	return p
}

// fromCluster reports whether nodes copy the image of a spec from each other, without asking a registry.
func fromCluster(spec *api.TaskSpec) bool {
	c := spec.GetContainer()
	return c != nil && c.PullOptions != nil && c.PullOptions.RegistryAuth == swarmspec.FromCluster
}

// blameImage rewrites a problem if the error or the log of its task shows a mistake of the Dockerfile, and reports whether it does.
func (in Input) blameImage(p *satl.Problem, message string) bool {
	rebuild := " in the Dockerfile of the image, and " + in.words().Rebuild() + "."
	switch reason.FaultOf(message) {
	case reason.NoCommand:
		p.Cause = "cannot be started: neither the service nor its image has a command"
		p.Advice = "Give the service a command. Or add a line CMD" + rebuild
	case reason.NoUser:
		p.Advice = "The image has no such user. Correct the name, or use a number such as 1000. Or create the user with RUN, before any line USER," + rebuild
	case reason.NoJSONList:
		p.Cause += ": its command is a list that is not valid JSON, so a shell has taken it for the name of a program"
		p.Advice = `Write CMD and ENTRYPOINT with double quotes and commas, like ["program", "argument"],` + rebuild
	default:
		return false
	}
	return true
}

// unmetPlatform returns the problem of a spec whose image runs on none of the available nodes that meet its constraints, or nil.
func (in Input) unmetPlatform(spec *api.TaskSpec) *satl.Problem {
	task := &api.Task{Spec: *spec}
	scheduled := orchestrator.PlaceImage(task, true)
	var others []*api.Platform // of the nodes that only the image excludes
	var unavailable string     // a node that could run it
	for _, id := range slices.Sorted(maps.Keys(in.Nodes)) {
		n := in.Nodes[id]
		described := n.Description != nil && n.Description.Platform != nil
		if !described || !passesFilter(new(scheduler.ConstraintFilter), task, n) {
			continue
		}
		runs := passesFilter(new(scheduler.PlatformFilter), scheduled, n)
		switch {
		case runs && available(n):
			return nil
		case runs:
			unavailable = objects.HostName(n)
		case available(n):
			others = append(others, n.Description.Platform)
		}
	}
	if len(others) == 0 {
		return nil
	}
	name, _, _ := strings.Cut(objects.ImageOf(*spec), "@")
	needed := platformNames(orchestrator.PlaceImage(task, false).Spec.Placement.Platforms)
	p := &satl.Problem{
		Kind: satl.Placement, Evidence: []string{},
		Cause:  "image " + name + " is for " + needed + ", but the available nodes run " + platformNames(others),
		Advice: "Use an image that is built for " + platformNames(others) + ", or add a node that can run this one.",
	}
	if unavailable != "" {
		p.Advice = "Node " + unavailable + " can run it, but is down, drained or paused: see `satl node ls`."
	}
	return p
}

func passesFilter(f scheduler.Filter, t *api.Task, n *api.Node) bool {
	return !f.SetTask(t) || f.Check(&scheduler.NodeInfo{Node: n})
}

// platformNames names platforms as registries do: "linux/amd64 or linux/arm64".
func platformNames(all []*api.Platform) string {
	var names []string
	for _, p := range all {
		if p.OS != "unknown" { // attestations have that
			names = append(names, platforms.Format(platforms.Normalize(ocispec.Platform{OS: p.OS, Architecture: p.Architecture})))
		}
	}
	slices.Sort(names)
	return fault.Line(strings.Join(slices.Compact(names), " or "))
}
