// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/model/remedy"
	"satld/internal/model/taskopts"
)

// Warnings are those of a request, in the order in which the user reads them.
type Warnings []satl.Warning

// Lines returns each warning in one line.
func (all Warnings) Lines() (lines []string) {
	for _, w := range all {
		lines = append(lines, w.String())
	}
	return lines
}

// Say returns a warning for each text that is not empty.
func Say(kind satl.WarningKind, service string, texts ...string) (all Warnings) {
	for _, text := range texts {
		all = append(all, advise(kind, service, remedy.Say(text))...)
	}
	return all
}

// advise returns a warning for each advice that is not empty.
func advise(kind satl.WarningKind, service string, each ...remedy.Advice) (all Warnings) {
	for _, advice := range each {
		if len(advice) > 0 {
			all = append(all, satl.Warning{Kind: kind, Service: service, Advice: advice})
		}
	}
	return all
}

// ask returns advice whose text leads up to changes to a service. Warnings name no flag or key by themselves.
func ask(spec *swarm.ServiceSpec, text string, changes ...remedy.Change) remedy.Advice {
	return remedy.For(spec.Name, spec.Labels).Ask(text, changes...)
}

// ignoreKey warns that a key has no effect, and keeps that visible in the status of its service.
func ignoreKey(spec *swarm.ServiceSpec, key, why string) Warnings {
	spec.Labels = taskopts.AddIgnored(spec.Labels, key)
	advice := remedy.Sayf("service %s: %s has no effect: %s", spec.Name, key, why)
	return Warnings{{Kind: satl.WarningIgnored, Service: spec.Name, Key: key, Advice: advice}}
}
