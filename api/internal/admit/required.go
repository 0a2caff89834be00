// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/objects"
	"satld/healthcheck"
	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/remedy"
	"satld/internal/model/traits"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// dependent is a service with the services that it requires, and those that it starts after.
type dependent struct {
	name, stack     string
	required, after []string // before swarmspec.InStack
	job             bool
}

// dependents has services by their names in lower case, as the store compares them.
type dependents map[string]dependent

// dependents returns the services of the store, and in place of them those that are about to be stored.
func (k *Checker) dependents(planned ...swarm.ServiceSpec) dependents {
	all := dependents{}
	for _, s := range objects.Services(k.Cluster) {
		d := dependent{
			name: s.Spec.Annotations.Name, stack: s.Spec.Annotations.Labels[dockerlabel.Stack], required: requiredBy(&s.Spec),
			after: depends.After(s.Spec.Annotations.Labels), job: traits.LifetimeOf(&s.Spec).IsJob(),
		}
		if fallback := objects.Fallback(k.Cluster, s); fallback != nil { // an automatic rollback restores it without admission
			d.required = append(d.required, requiredBy(fallback)...)
		}
		all[strings.ToLower(d.name)] = d
	}
	for i := range planned {
		all[strings.ToLower(planned[i].Name)] = dependentOf(&planned[i])
	}
	return all
}

func requiredBy(spec *api.ServiceSpec) []string {
	return swarmspec.RequiredBy(&api.Task{ServiceAnnotations: spec.Annotations, Spec: spec.Task})
}

func dependentOf(spec *swarm.ServiceSpec) dependent {
	d := dependent{name: spec.Name, stack: spec.Labels[dockerlabel.Stack], after: depends.After(spec.Labels), job: traits.RequestLifetime(spec).IsJob()}
	if c := spec.TaskTemplate.ContainerSpec; c != nil {
		d.required = swarmspec.Required(spec.Labels, c.Labels)
	}
	return d
}

// requiredBy returns the full names of the services that one requires.
func (all dependents) requiredBy(name string) []string {
	d := all[strings.ToLower(name)]
	return all.fullNames(d.stack, d.required)
}

// awaitedBy returns the full names of the services that one starts after.
func (all dependents) awaitedBy(name string) []string {
	d := all[strings.ToLower(name)]
	return all.fullNames(d.stack, d.after)
}

func (all dependents) fullNames(stack string, short []string) (names []string) {
	for _, name := range short {
		full := swarmspec.InStack(stack, name, func(n string) bool { _, ok := all[strings.ToLower(n)]; return ok })
		if other, ok := all[strings.ToLower(full)]; ok {
			full = other.name
		}
		names = append(names, full)
	}
	return names
}

// admit refuses a service that waits for itself or requires itself, directly or through others: they would never start,
// or their failures would excuse each other without end. It warns of required services that cannot serve.
func (all dependents) admit(spec *swarm.ServiceSpec) (warnings []string, err error) {
	if cycle := findCycle(spec.Name, all.awaitedBy); cycle != nil {
		return nil, inStack(spec, under(keyServiceLabels, about(depends.LabelAfter, fault.Invalid("label %s: services would wait for each other: %s",
			depends.LabelAfter, strings.Join(cycle, " after ")))))
	}
	if cycle := findCycle(spec.Name, all.requiredBy); cycle != nil {
		return nil, inStack(spec, under("labels", about(healthcheck.LabelRequires, fault.Invalid("label %s: services would require each other: %s",
			healthcheck.LabelRequires, strings.Join(cycle, " requires ")))))
	}
	for _, name := range all.requiredBy(spec.Name) {
		why := "is a job"
		if other, ok := all[strings.ToLower(name)]; !ok {
			why = "does not exist yet"
		} else if !other.job {
			continue
		}
		warnings = append(warnings, fmt.Sprintf("service %s requires %s, which %s: while it has no serving task, failures of %s do not count",
			spec.Name, name, why, spec.Name))
	}
	return warnings, nil
}

// findCycle returns a path of services from start back to it, or nil. refersTo returns the services that one refers to.
func findCycle(start string, refersTo func(name string) []string) []string {
	seen := map[string]bool{}
	var find func(name string, path []string) []string
	find = func(name string, path []string) []string {
		for _, next := range refersTo(name) {
			if next == start {
				return append(path, next)
			}
			if !seen[next] {
				seen[next] = true
				if cycle := find(next, append(slices.Clip(path), next)); cycle != nil {
					return cycle
				}
			}
		}
		return nil
	}
	return find(start, []string{start})
}

// admitRequires checks the label satl.health.requires, which both a service and its containers can have.
func admitRequires(spec *swarm.ServiceSpec) error {
	for _, labels := range []map[string]string{spec.Labels, spec.TaskTemplate.ContainerSpec.Labels} {
		value, set := labels[healthcheck.LabelRequires]
		switch wrong := checkAfter(value); {
		case !set:
		case wrong != "":
			return errLabel(healthcheck.LabelRequires, "%s", wrong)
		case hasJobMode(spec):
			return errLabel(healthcheck.LabelRequires, "is not supported for jobs")
		}
	}
	return nil
}

// returnWarning warns if a withdrawn task is always replaced at once, so that it cannot return.
func returnWarning(spec *swarm.ServiceSpec, s healthcheck.Settings) remedy.Advice {
	if s.ReturnAfter < 2 || s.Action != healthcheck.Replace || s.ReplaceAfter != 0 ||
		spec.Labels[healthcheck.LabelReplaceParallelism] != "" || len(dependentOf(spec).required) > 0 {
		return nil
	}
	return remedy.Sayf("service %s: label satl.health.return-after has no effect, because an unhealthy task is replaced at once: "+
		"set satl.health.replace-after, or satl.health.action=unroute", spec.Name)
}
