// SPDX-License-Identifier: BSD-2-Clause

// Package links reads from the specs of services which of them use each other.
package links

import (
	"slices"
	"strings"
	"unicode"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/route"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/network"
	"satld/swarmspec"
)

// Needs returns the names of the services that a service requires or starts after.
func Needs(tx store.ReadTx, s *api.Service) []string {
	labels := s.Spec.Annotations.Labels
	names := depends.After(labels)
	if c := s.Spec.Task.GetContainer(); c != nil {
		names = append(names, swarmspec.Required(labels, c.Labels)...)
	}
	for i, name := range names {
		names[i], _ = FullName(tx, labels, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// FullName returns the name of the service that the labels of another mean, and whether it exists.
func FullName(tx store.ReadTx, labels map[string]string, name string) (string, bool) {
	name = swarmspec.InStack(labels[dockerlabel.Stack], name, func(n string) bool { return storepeek.ServiceNamed(tx, n) != nil })
	if s := storepeek.ServiceNamed(tx, name); s != nil {
		return s.Spec.Annotations.Name, true // a label may spell it in another case
	}
	return name, false
}

// HasHostVariable reports whether a variable such as DB_HOST has the name of another service.
func HasHostVariable(from, to *api.ServiceSpec) bool {
	return slices.ContainsFunc(from.Task.GetContainer().Env, func(variable string) bool {
		name, value, _ := strings.Cut(variable, "=")
		return strings.HasSuffix(name, "HOST") && swarmspec.HasName(to, value)
	})
}

// ConnectsTo reports whether the command or environment of a service has NAME:PORT or tasks.NAME for another.
func ConnectsTo(from, to *api.ServiceSpec) bool {
	c := from.Task.GetContainer()
	endsAddress := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`=,;/@"'[]`, r) }
	for _, text := range slices.Concat(c.Command, c.Args, c.Env) {
		for word := range strings.FieldsFuncSeq(text, endsAddress) {
			host, _, hasPort := strings.Cut(word, ":")
			if strings.HasSuffix(word, ":") {
				continue // the scheme of a URL
			}
			name, ofTasks := strings.CutPrefix(host, "tasks.")
			if (hasPort || ofTasks) && swarmspec.HasName(to, name) {
				return true
			}
		}
	}
	return false
}

// Neighbours returns the other services in the networks of a service, apart from the predefined networks.
func Neighbours(tx store.ReadTx, s *api.Service) (all []*api.Service) {
	shared := func(n *api.NetworkAttachmentConfig) bool {
		same := func(own *api.NetworkAttachmentConfig) bool { return own.Target == n.Target }
		return n.Target != network.HostID && n.Target != network.DefaultID && slices.ContainsFunc(s.Spec.Task.Networks, same)
	}
	for other := range storepeek.EachService(tx) {
		if other.ID != s.ID && slices.ContainsFunc(other.Spec.Task.Networks, shared) {
			all = append(all, other)
		}
	}
	return all
}

// Fronted reports whether another service seems to pass requests on to this one, as a proxy does. That is a neighbour
// which has a published port or a route or uses this service, and which this service does not use itself.
func Fronted(tx store.ReadTx, s *api.Service) bool {
	return slices.ContainsFunc(Neighbours(tx, s), func(other *api.Service) bool {
		if other.Spec.Task.GetContainer() == nil || traits.LifetimeOf(&other.Spec).IsJob() {
			return false
		}
		publishes := other.Endpoint != nil && len(other.Endpoint.Ports) > 0 || route.In(other.Spec.Annotations.Labels)
		return (publishes || uses(tx, other, s)) && !uses(tx, s, other)
	})
}

// uses reports whether a service depends on another one, or has its address.
func uses(tx store.ReadTx, from, to *api.Service) bool {
	labels := from.Spec.Annotations.Labels
	isIt := func(name string) bool {
		full, _ := FullName(tx, labels, name)
		return full == to.Spec.Annotations.Name
	}
	return slices.ContainsFunc(append(depends.Names(labels), Needs(tx, from)...), isIt) || ConnectsTo(&from.Spec, &to.Spec) || HasHostVariable(&from.Spec, &to.Spec)
}
