// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/objects"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/facts"
	"satld/internal/model/remedy"
	"satld/internal/model/replica"
	"satld/internal/model/revision"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
)

// anonymousVolumeWarnings warns if a service of a stack has volumes without a name that it does not keep. Docker Compose
// passes these on to the next container, so a file may rely on them. ofImage are the image's volumes, if they are known.
func anonymousVolumeWarnings(spec *swarm.ServiceSpec, ofImage map[string]struct{}) []string {
	if spec.Labels[dockerlabel.Stack] == "" || traits.RequestLifetime(spec).IsJob() {
		return nil
	}
	d := traits.Describe(traits.FromRequest(spec), traits.Seen{ImageVolumes: slices.Collect(maps.Keys(ofImage))})
	if len(d.Scratch) == 0 || d.Keeps {
		return nil
	}
	return []string{fmt.Sprintf("service %s: each new task loses the files in %s: to keep them, mount a named volume there", spec.Name, strings.Join(d.Scratch, ", "))}
}

// keptWarning tells the creator of a service that its replicas will keep unnamed volumes, which Swarm's do not. Without
// the image on this node, it knows only those of the spec.
func (c *Change) keptWarning() remedy.Advice {
	hold, held := c.traitsOf(c.Next, c.withImageVolumes(c.Next, traits.Seen{})).Held(traits.WritesUnnamed)
	if !held {
		return nil
	}
	text := fmt.Sprintf("service %s keeps %s, so each replica stays on its node, and updates stop it first. %s",
		c.spec.Name, hold.Name, noDataAdvice(c.Next))
	return ask(c.spec, text, startFirst)
}

// noDataAdvice says how a service ceases to keep its unnamed volumes. It leads up to the change startFirst.
func noDataAdvice(spec *api.ServiceSpec) string {
	if labels := spec.Annotations.Labels; !replica.In(labels).IsGiven() && !facts.OfCompose(labels) {
		return "If it keeps no data there, set start-first"
	}
	return "If it keeps no data there, deploy once with --renew-anon-volumes, and set start-first"
}

// unnamedWarnings says what an update means for the unnamed volumes that a service keeps. Next is nil for a removal.
func (c *Change) unnamedWarnings() (warnings []string) {
	current := c.Current
	name, ofReplicas := current.Spec.Annotations.Name, c.unnamedOfEach()
	if c.Next == nil {
		return c.leftBehindWarnings(nil, ofReplicas)
	}
	next := c.identified()
	if renews(current, next) {
		return renewalWarnings(&current.Spec, next, ofReplicas)
	}
	warnings = c.leftBehindWarnings(next, ofReplicas)
	if c.returnsToUnnamed() {
		warnings = append(warnings, fmt.Sprintf("the next tasks of service %s get the unnamed volumes that it has left behind, with their old files: "+
			"if it must not have these, find the volumes with `satl volume ls`, and remove them", name))
	}
	if len(ofReplicas) > 1 && sharesInstead(next, ofReplicas[0]) {
		warnings = append(warnings, fmt.Sprintf("each replica of service %s has data of its own, but they would share the new mount: "+
			"to keep them apart, put {{.Task.Slot}} into the name of its source", name))
	}
	return warnings
}

// overruledOrderWarning warns if the unnamed volumes of a service keep it from the order that the user has chosen.
func (c *Change) overruledOrderWarning() string {
	if c.Current == nil || traits.OfService(c.identified()).Order != traits.ChosenStartFirst {
		return ""
	}
	hold, held := c.traitsAfter().Held(traits.WritesUnnamed)
	if !held {
		return ""
	}
	return fmt.Sprintf("service %s keeps its data in %s, so updates stop it first in spite of start-first: %s", c.spec.Name, hold.Name, giveUpUnnamed)
}

// sharesInstead reports whether the replicas of a spec share a mount in the place of an unnamed volume.
func sharesInstead(spec *api.ServiceSpec, unnamed replica.Volumes) bool {
	d := traits.OfService(spec)
	return !d.Single && slices.ContainsFunc(d.Data, func(data traits.Data) bool {
		return data.Sharing != traits.Own && unnamed[path.Clean(data.Mount.Target)] != ""
	})
}

// releaseUnnamed makes a spec replace the tasks if it ceases to keep their unnamed volumes. The deploy that warns of that is
// then the one that does it, and its rollback returns to the volumes.
func (c *Change) releaseUnnamed() {
	next, current := c.Next, c.Current
	if current == nil || traits.FromStore(next).KeepsUnnamed() || traits.FromStore(c.identified()).KeepsUnnamed() {
		return
	}
	if traits.FromStore(&current.Spec).KeepsUnnamed() && len(c.unnamedOfEach()) > 0 {
		next.Task.ForceUpdate = max(next.Task.ForceUpdate, current.Spec.Task.ForceUpdate+1)
	}
}

// returnsToUnnamed reports whether an update undoes releaseUnnamed.
func (c *Change) returnsToUnnamed() (returns bool) {
	next, current := c.identified(), c.Current
	if traits.FromStore(&current.Spec).KeepsUnnamed() || !traits.FromStore(next).KeepsUnnamed() {
		return false
	}
	c.k.Cluster.Store().View(func(tx store.ReadTx) {
		returns = store.GetResource(tx, replica.OfService(current.ID, next.Annotations.Labels).Record()) != nil
	})
	return returns
}

// identified returns the spec of an update with the replica.ID that the leader will store in it.
func (c *Change) identified() *api.ServiceSpec {
	out := *c.Next
	c.k.Cluster.Store().View(func(tx store.ReadTx) {
		out.Annotations.Labels = revision.ReplicaAfter(tx, c.Current, c.Next).Put(c.Next.Annotations.Labels)
	})
	return &out
}

// renews reports whether an identified spec gives a service another replica.ID.
func renews(current *api.Service, next *api.ServiceSpec) bool {
	return replica.OfService(current.ID, next.Annotations.Labels) != replica.OfService(current.ID, current.Spec.Annotations.Labels)
}

// leftBehindWarnings names the unnamed volumes of replicas that the next spec, which may be nil, does not mount.
func (c *Change) leftBehindWarnings(next *api.ServiceSpec, ofReplicas []replica.Volumes) (warnings []string) {
	current := &c.Current.Spec
	for _, unnamed := range ofReplicas {
		for _, data := range leftBehind(current, next, c.withImageVolumes(cmp.Or(next, current), traits.Seen{Unnamed: unnamed})) {
			warnings = append(warnings, fmt.Sprintf("service %s leaves its data in %s behind: a rollback returns to it, "+
				"and `satl volume clone %s NAME` copies it to a named volume", current.Annotations.Name, data, data.Mount.Source))
		}
	}
	return warnings
}

func leftBehind(current, next *api.ServiceSpec, seen traits.Seen) []traits.Data {
	var kept []api.Mount
	if next != nil {
		kept = slices.DeleteFunc(traits.Describe(traits.FromStore(next), seen).Volumes(), func(m api.Mount) bool {
			return mountsAt(current, m.Target) && !mountsAt(next, m.Target) && !slices.Contains(seen.ImageVolumes, m.Target)
		})
	}
	return slices.DeleteFunc(traits.Describe(traits.FromStore(current), seen).Data, func(data traits.Data) bool {
		return data.Kind != traits.Unnamed || slices.ContainsFunc(kept, func(m api.Mount) bool { return m.Source == data.Mount.Source })
	})
}

func mountsAt(spec *api.ServiceSpec, target string) bool {
	return slices.ContainsFunc(spec.Task.GetContainer().Mounts, func(m api.Mount) bool { return path.Clean(m.Target) == path.Clean(target) })
}

// renewalWarnings names what a renewal leaves behind, because no rollback returns to that.
func renewalWarnings(current, next *api.ServiceSpec, ofReplicas []replica.Volumes) (warnings []string) {
	name, id := current.Annotations.Name, replica.In(current.Annotations.Labels)
	for _, unnamed := range ofReplicas {
		for _, target := range slices.Sorted(maps.Keys(unnamed)) {
			warnings = append(warnings, fmt.Sprintf("service %s gets an empty volume at %s: `satl volume clone %s NAME` copies its former data to a named volume",
				name, target, unnamed[target]))
		}
	}
	if data, writes := traits.OfService(next).Written(); writes && id != "" && next.Task.GetContainer().Hostname == "" {
		warnings = append(warnings, fmt.Sprintf("service %s gets a new hostname: if the data in %s is stored under the hostname, as RabbitMQ's is, "+
			"add `hostname: %s` to the service", name, data, id))
	}
	return warnings
}

const giveUpUnnamed = "if you do not need these files, mount a tmpfs there, or run `satl compose up --renew-anon-volumes`"

// unnamedOfEach returns the unnamed volumes in which the tasks of the service keep data, for each replica that has any.
func (c *Change) unnamedOfEach() (ofReplicas []replica.Volumes) {
	byID := map[replica.ID]replica.Volumes{}
	c.k.Cluster.Store().View(func(tx store.ReadTx) {
		for _, t := range traits.Current(storepeek.TasksOf(tx, c.Current.ID)) {
			if replica.HasVolumes(t) {
				byID[replica.Of(t)] = replica.VolumesOf(t)
			}
		}
	})
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		ofReplicas = append(ofReplicas, byID[id])
	}
	return ofReplicas
}

// checkReplicaID refuses a copy of another service's replica.ID, with which both would write to the same volumes.
func (c *Change) checkReplicaID() error {
	id := replica.In(c.spec.Labels)
	if id == "" {
		return nil
	}
	if id.IsFurther() {
		return fault.Invalid("label %s=%s names one replica of another service: leave it out", replica.Label, id)
	}
	for _, s := range objects.Services(c.k.Cluster) {
		if other := s.Spec.Annotations; other.Name != c.spec.Name && replica.OfService(s.ID, other.Labels) == id {
			return fault.Conflict("label %s=%s belongs to service %s and its unnamed volumes: leave it out", replica.Label, id, other.Name)
		}
	}
	return nil
}
