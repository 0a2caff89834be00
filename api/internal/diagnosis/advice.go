// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/remedy"
)

// Advice has its commands in backticks. Each works when it is pasted into a shell, so it has no placeholder.

func command(args ...string) string { return remedy.Command(args...) }

func (in Input) name() string { return in.Service.Spec.Annotations.Name }

// words returns what words advice for the service. Advice names no flag or key by itself.
func (in Input) words() remedy.Service {
	if in.local { // a stack also labels its containers
		return remedy.For(in.name(), in.Service.Spec.Task.GetContainer().Labels)
	}
	return remedy.For(in.name(), in.Service.Spec.Annotations.Labels)
}

// how returns the end of a sentence that asks for changes to the service.
func (in Input) how(changes ...remedy.Change) string { return in.words().How(changes...) + "." }

// insteadOfCommand returns a change that also removes the command of the service's probe.
func (in Input) insteadOfCommand(c remedy.Change) remedy.Change {
	spec := healthcheck.SpecOf(&api.Task{Spec: in.Service.Spec.Task})
	if hc := spec.Healthcheck; hc != nil && len(hc.Test) > 0 {
		c.Replaces = append(c.Replaces, remedy.ProbeCommand.String())
	}
	if spec.Labels[healthcheck.LabelInherit] == "true" { // satl and satld write other values
		c.Replaces = append(c.Replaces, remedy.ProbeInherit.String())
	}
	return c
}

// withoutProbe returns the end of a sentence that asks to turn the probe off.
func (in Input) withoutProbe() string { return in.how(in.insteadOfCommand(remedy.NoProbe.On())) }

// nodeArg returns what names a node in a command: its hostname, unless that is ambiguous.
func (in Input) nodeArg(id string) string {
	host := in.Host(id)
	for other := range in.Nodes {
		if other != id && strings.EqualFold(in.Host(other), host) {
			return id
		}
	}
	if host == "" || host == "self" || host[0] == '-' || strings.Contains(host, "`") {
		return id
	}
	return host
}

// longer returns a time limit to try after one that was too short.
func longer(limit time.Duration) string { return short(max(2*limit, 2*time.Minute).Round(time.Minute)) }

// short formats whole minutes.
func short(d time.Duration) string { return fmt.Sprintf("%dm", d/time.Minute) }
