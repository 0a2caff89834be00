// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/depends"
)

// InStack returns the full name of a service that one of a stack refers to. stack may be "". exists
// reports whether there is a service of that name.
func InStack(stack, name string, exists func(string) bool) string {
	if stack != "" && exists(stack+"_"+name) {
		return stack + "_" + name
	}
	return name
}

// Required returns the services that a service requires by its own labels and those of its containers,
// before InStack.
func Required(service, container map[string]string) []string {
	return depends.List(service[healthcheck.LabelRequires], container[healthcheck.LabelRequires])
}

// RequiredBy returns the services that a task requires, before InStack.
func RequiredBy(t *api.Task) []string {
	c := t.Spec.GetContainer()
	if c == nil {
		return nil
	}
	return Required(t.ServiceAnnotations.Labels, c.Labels)
}
