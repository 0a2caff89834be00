// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/traits"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// checkedTogether is the check of a label whose value is checked with those of others.
func checkedTogether(string) string { return "" }

// admitCanaries checks the labels of canaries, and refuses services whose canaries could never start.
func admitCanaries(spec *swarm.ServiceSpec) error {
	c, err := swarmspec.CanariesOf(spec.Labels)
	switch port := traits.FromRequest(spec).HostPort; {
	case err != nil:
		return about(badCanaryLabel(spec.Labels), fault.Invalid("%v", err))
	case c.Count == 0:
		return nil
	case hasJobMode(spec):
		return errLabel(traits.LabelCanaries, "is not supported for jobs")
	case spec.Mode.Global != nil && port != 0:
		return errLabel(traits.LabelCanaries, "cannot be used with port %d (mode host) in mode global: a canary and the old task of its node cannot share the port", port)
	}
	return nil
}

// badCanaryLabel returns the label of canaries that makes those before it invalid.
func badCanaryLabel(labels map[string]string) string {
	some := map[string]string{}
	for _, name := range []string{traits.LabelCanaries, swarmspec.LabelCanaryTraffic, swarmspec.LabelPromoteAfter} {
		if value, set := labels[name]; set {
			some[name] = value
		}
		if _, err := swarmspec.CanariesOf(some); err != nil {
			return name
		}
	}
	return ""
}

// canariesOf reads labels that admitCanaries has checked.
func canariesOf(labels map[string]string) swarmspec.Canaries {
	c, _ := swarmspec.CanariesOf(labels)
	return c
}

// canaryWarnings warns about what hinders a canary beside the old task of its slot.
func canaryWarnings(spec *swarm.ServiceSpec, onHost bool) (warnings []string) {
	if canariesOf(spec.Labels).Count == 0 {
		return nil
	}
	warn := func(format string, args ...any) {
		warnings = append(warnings, fmt.Sprintf("service %s: with label %s, ", spec.Name, traits.LabelCanaries)+fmt.Sprintf(format, args...))
	}
	d := traits.OfRequest(spec)
	if onHost {
		warn("two tasks may run on one node, where they cannot listen on the same port of the host network")
	} else if port, held := d.Held(traits.HostPort); held {
		warn("each canary needs a free node, because two tasks on one node cannot share port %s (mode host): without one it stays pending", port.Name)
	}
	if limit, held := d.Held(traits.NodeLimit); held {
		warn("canaries count toward the limit of %s replicas per node: without room they stay pending", limit.Name)
	}
	if data, writes := d.Written(); writes {
		warn("an update runs two tasks with %s at the same time, which damages most databases", dataName(data))
	}
	return warnings
}

// checkCanaries refuses canaries that could not start, because the old task has an unnamed volume to itself.
func (c *Change) checkCanaries() error {
	hasCanaries := c.Current != nil && c.request.purpose.startsCanaries() && canariesOf(c.spec.Labels).Count != 0
	if !hasCanaries || sameTasks(c.Next, &c.Current.Spec) { // such as scaling, which starts no canaries
		return nil
	}
	if hold, held := c.traitsAfter().Held(traits.WritesUnnamed); held {
		return fault.Conflict("label %s: a canary cannot share %s: remove the label, or %s", traits.LabelCanaries, hold.Name, giveUpUnnamed)
	}
	return nil
}

// sameTasks reports whether two specs differ in no more than their tasks' registry credentials, their
// labels, their replicas and how they are rolled out.
func sameTasks(a, b *api.ServiceSpec) bool {
	if a.Task.GetContainer() == nil || b.Task.GetContainer() == nil {
		return false
	}
	a, b = a.Copy(), b.Copy()
	a.Task.GetContainer().PullOptions, b.Task.GetContainer().PullOptions = nil, nil
	return a.Task.String() == b.Task.String() && a.Endpoint.String() == b.Endpoint.String() // as text, nil equals empty
}
