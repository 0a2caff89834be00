// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"fmt"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/reason"
)

// pin is an image as a spec names it.
type pin struct {
	ref       string
	platforms []swarm.Platform
}

// nodeImage is the image that has a tag on the daemon's node.
type nodeImage struct {
	pin
	id       string
	platform swarm.Platform
	own      bool // it was built or loaded, and not pushed
	created  time.Time
	tagged   time.Time // zero if an earlier release set the tag
}

// deployedImage is the image that a service has for the same tag.
type deployedImage struct {
	pin
	id      string // "" if the daemon's node lacks it
	own     bool
	since   time.Time // when the service first got it
	earlier []string  // the images that the service had before that
}

// candidates are the images that a tag can mean. Each may be nil.
type candidates struct {
	name     string
	registry *pin
	node     *nodeImage
	deployed *deployedImage

	failure   error // why the registry's is missing; nil if it was not asked
	strict    bool  // an outage of the registry is no reason to keep the deployed one
	hasPolicy bool  // the service has a PullPolicy, so nodes must not resolve the tag either
}

const withoutRegistry = "use --resolve-image never (--no-resolve-image for a single service)"

// choose returns the image that the user means, perhaps with a warning.
func (c candidates) choose() (_ pin, warning string, _ error) {
	switch {
	case c.registry != nil:
		return c.fromRegistry()
	case c.nodeIsNewer():
		return c.fromNode()
	case c.deployed != nil:
		return c.keep()
	}
	return pin{ref: c.name}, c.unknown(), nil
}

// unknown returns the warning about an image of which neither the node nor the registry knows, or "".
func (c candidates) unknown() string {
	if c.failure == nil {
		return ""
	}
	var why string
	switch kind, detail := reason.OfLookup(c.failure.Error()); kind {
	case reason.Unreachable:
		why = "cannot be reached (" + detail + ")"
	case reason.NoSuchImage:
		why = "does not have it"
	case reason.Denied:
		why = "does not have it, or wants a login"
	default:
		return c.unresolved("each node resolves it by itself")
	}
	return fmt.Sprintf("cannot look up image %s: its registry %s. Each node tries to get it by itself.", c.name, why)
}

func (c candidates) fromRegistry() (pin, string, error) {
	if c.node == nil || !c.node.own {
		return *c.registry, "", nil
	}
	unchanged := c.deployed != nil && c.deployed.ref == c.registry.ref
	if unchanged && c.nodeIsNewer() {
		return pin{}, "", fmt.Errorf("image %s was built or loaded since the last deploy, but its registry still has the deployed one: push or remove the new image, or %s", c.name, withoutRegistry)
	}
	return *c.registry, fmt.Sprintf("image %s comes from its registry: for the one that was built or loaded on this node, %s", c.name, withoutRegistry), nil
}

func (c candidates) fromNode() (pin, string, error) {
	chosen := c.node.pin
	if c.node.own {
		if c.hasPolicy { // no look-up has found its platform
			chosen.platforms = []swarm.Platform{c.node.platform}
		}
		return chosen, "", nil
	}
	switch {
	case c.deployed != nil:
		chosen.platforms = c.deployed.platforms // the node knows only its own
	case c.failure == nil && !c.hasPolicy:
		chosen.ref = c.name // the user wants no digest, and none is needed to replace tasks
	}
	return chosen, c.unresolved("the one that this node has pulled is used"), nil
}

func (c candidates) keep() (pin, string, error) {
	kept := c.deployed.pin
	switch {
	case c.failure == nil, c.deployed.own:
		if c.node != nil && c.node.id != c.deployed.id {
			return kept, fmt.Sprintf("this node's image %s is from before the deployed one, which stays: to deploy it, tag it again", c.name), nil
		}
		return kept, "", nil
	case digestOf(c.name) != "": // it cannot have changed
		return kept, "", nil
	case digestOf(kept.ref) == "" && c.node == nil: // it may have been built on a worker
		return kept, c.unresolved("running tasks keep their image until they are restarted"), nil
	case c.strict, refused(c.failure):
		return pin{}, "", fmt.Errorf("cannot tell whether image %s has changed: %w; to go on without the registry, %s", c.name, c.failure, withoutRegistry)
	}
	// An outage of the registry must neither replace tasks nor prevent other changes.
	return kept, c.unresolved("deployed services keep their digest"), nil
}

// unresolved returns the warning about a failed look-up, or "".
func (c candidates) unresolved(outcome string) string {
	if c.failure == nil {
		return ""
	}
	return fmt.Sprintf("cannot look up image %s, so %s: %v", c.name, outcome, c.failure)
}

// nodeIsNewer reports whether the node's image should replace the deployed one. Tasks get their images by digest,
// which moves no tag, so the node's tag may well be the older one.
func (c candidates) nodeIsNewer() bool {
	n, d := c.node, c.deployed
	switch {
	case n == nil:
		return false
	case d == nil:
		return true
	case n.id == d.id:
		return false
	case n.tagged.After(d.since), n.created.After(d.since):
		return true
	}
	// Of two builds, the node's counts, unless one from another manager has replaced it.
	bothOwn := n.own && d.own
	replaced := slices.Contains(d.earlier, n.ref) && !n.tagged.IsZero()
	return bothOwn && !replaced
}

// refused reports whether a registry has answered a look-up with a refusal.
func refused(err error) bool {
	denied := errdefs.IsUnauthorized(err) || errdefs.IsNotFound(err) // as in Docker, status 403 arrives as 404
	return denied || reason.RateLimited.Caused(err)
}
