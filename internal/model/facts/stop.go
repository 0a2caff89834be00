// SPDX-License-Identifier: BSD-2-Clause

package facts

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/crontab"
)

// Global services and cron jobs have no replicas to scale to 0. Their marks are ordinary parts of a spec, which the next
// deploy removes. An item of Label cannot replace them: a leader of release 0.7.0 would run the stopped service on
// every node, and the stopped job on its schedule.
const (
	noNode = "node.id==stopped"
	never  = "0 0 30 2 *"

	labelSavedSchedule = "satl.stack.stopped-schedule"
)

// Stopped returns Record.Stopped for a stored service.
func Stopped(spec *api.ServiceSpec) bool {
	if r := spec.GetReplicated(); r != nil {
		return r.Replicas == 0
	}
	return hasStopMark(spec.Annotations.Labels, cmp.Or(spec.Task.Placement, &api.Placement{}).Constraints)
}

// IsScaledToZero reports whether a service is replicated, and has no replicas.
func IsScaledToZero(spec *swarm.ServiceSpec) bool {
	r := spec.Mode.Replicated
	return r != nil && r.Replicas != nil && *r.Replicas == 0
}

func requestStopped(spec *swarm.ServiceSpec) bool {
	if spec.Mode.Replicated != nil {
		return IsScaledToZero(spec)
	}
	return hasStopMark(spec.Labels, cmp.Or(spec.TaskTemplate.Placement, &swarm.Placement{}).Constraints)
}

func hasStopMark(labels map[string]string, constraints []string) bool {
	return labels[labelSavedSchedule] != "" || slices.Contains(constraints, noNode)
}

// KeepsContainers reports whether Record.Kept of a stored service is set.
func KeepsContainers(spec *api.ServiceSpec) bool {
	return Stopped(spec) && keptIn(spec.Annotations.Labels) > 0
}

func requestKept(spec *swarm.ServiceSpec) uint64 {
	if !requestStopped(spec) {
		return 0 // a scale or a client of an earlier release has started it
	}
	return keptIn(spec.Labels)
}

func keptIn(labels map[string]string) uint64 {
	for item := range strings.SplitSeq(labels[Label], ",") {
		if text, ok := strings.CutPrefix(item, prefixKept); ok {
			n, err := strconv.ParseUint(text, 10, 32)
			if err == nil {
				return n
			}
		}
	}
	return 0
}

// putKept changes Record.Kept, and leaves the other items of Label alone.
func putKept(spec *swarm.ServiceSpec, n uint64) {
	spec.Labels = maps.Clone(spec.Labels)
	putLabel(spec, Label, withKept(spec.Labels[Label], n))
}

func withKept(label string, n uint64) string {
	items := slices.DeleteFunc(strings.Split(label, ","), func(item string) bool {
		return item == "" || strings.HasPrefix(item, prefixKept)
	})
	if n > 0 {
		items = append(items, prefixKept+strconv.FormatUint(n, 10))
	}
	return strings.Join(items, ",")
}

// Stop stops a replicated or global service and keeps its containers, or suspends the schedule of a cron job.
func Stop(spec *swarm.ServiceSpec) {
	switch {
	case IsScaledToZero(spec):
	case spec.Mode.Replicated != nil:
		putKept(spec, *cmp.Or(spec.Mode.Replicated.Replicas, new(uint64(1))))
		spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: new(uint64)}
	case spec.Mode.Global != nil:
		putKept(spec, 1)
		p := placementOf(spec)
		p.Constraints = append(Constraints(p.Constraints), noNode)
	default:
		spec.Labels = withSchedule(spec.Labels)
		spec.Labels[labelSavedSchedule], spec.Labels[crontab.Label] = spec.Labels[crontab.Label], never
	}
}

// keepStopped suspends the schedule that a stopped cron job has got since its stop. A job without a schedule has nothing to suspend.
func keepStopped(spec *swarm.ServiceSpec) {
	switch {
	case spec.Labels[labelSavedSchedule] == "":
	case spec.Labels[crontab.Label] == "":
		delete(spec.Labels, labelSavedSchedule)
	case spec.Labels[crontab.Label] != never:
		spec.Labels[labelSavedSchedule], spec.Labels[crontab.Label] = spec.Labels[crontab.Label], never
	}
}

// Start undoes Stop. Only a replicated service needs the number of its replicas.
func Start(spec *swarm.ServiceSpec, replicas uint64) {
	putKept(spec, 0)
	switch {
	case spec.Mode.Replicated != nil:
		spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: &replicas}
	case spec.Mode.Global != nil:
		p := placementOf(spec)
		p.Constraints = Constraints(p.Constraints)
	default:
		spec.Labels = withSchedule(spec.Labels)
	}
}

// BeforeStop returns a stored spec, which may be nil, as it was before Stop. It does not change its argument.
func BeforeStop(spec *api.ServiceSpec) *api.ServiceSpec {
	if spec == nil || !KeepsContainers(spec) {
		return spec
	}
	before := Started(spec).Copy()
	labels := before.Annotations.Labels
	if r := before.GetReplicated(); r != nil {
		r.Replicas = keptIn(labels)
	}
	if labels[Label] = withKept(labels[Label], 0); labels[Label] == "" {
		delete(labels, Label)
	}
	return before
}

// Started returns a stored spec without the marks of Stop, and leaves its replicas alone. It does not change its argument.
func Started(spec *api.ServiceSpec) *api.ServiceSpec {
	if p := spec.Task.Placement; p == nil || !hasStopMark(spec.Annotations.Labels, p.Constraints) {
		return spec
	}
	spec = spec.Copy()
	spec.Annotations.Labels = withSchedule(spec.Annotations.Labels)
	spec.Task.Placement.Constraints = Constraints(spec.Task.Placement.Constraints)
	return spec
}

// Constraints returns the user's own constraints, without the mark of Stop.
func Constraints(all []string) (own []string) {
	for _, c := range all {
		if c != noNode {
			own = append(own, c)
		}
	}
	return own
}

// withSchedule returns a copy of the labels from before Stop. A schedule that was set since then stays.
func withSchedule(labels map[string]string) map[string]string {
	labels = maps.Clone(labels)
	if labels[labelSavedSchedule] != "" && labels[crontab.Label] == never {
		labels[crontab.Label] = labels[labelSavedSchedule]
	}
	delete(labels, labelSavedSchedule)
	return labels
}

// placementOf returns the placement of a spec, and adds a missing one.
func placementOf(spec *swarm.ServiceSpec) *swarm.Placement {
	spec.TaskTemplate.Placement = cmp.Or(spec.TaskTemplate.Placement, &swarm.Placement{})
	return spec.TaskTemplate.Placement
}
