// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/util/fault"
)

// unhealthyApp returns the problem of a task whose status file makes its application unhealthy.
func unhealthyApp(t *api.Task) *satl.Problem {
	advice := "See the task's logs."
	if !condition.Of(t).App.Avoided() {
		advice += " Traffic avoids its node only for services with the label " + healthcheck.LabelAppHealth + "=true."
	}
	return &satl.Problem{
		Kind:   satl.AppUnhealthy,
		Cause:  fault.Line("the application's status file is not healthy: " + condition.Of(t).App.FileProblem),
		Advice: advice,
	}
}

// appNotes returns a note if the service follows its application's health, and that is unhealthy beside a serving task.
func (in Input) appNotes() []satl.Note {
	if !slices.ContainsFunc(in.Tasks, func(t *api.Task) bool { return condition.Of(t).App.Avoided() }) {
		return nil
	}
	rules := make(map[string]string) // by host
	servesElsewhere := false
	for _, t := range in.Tasks {
		if !in.serves(t) {
			continue
		}
		if app := condition.Of(t).App; app.Avoided() {
			rules[in.Host(t.NodeID)] = app.Unhealthy
		} else {
			servesElsewhere = true
		}
	}
	if len(rules) == 0 {
		return nil
	}
	hosts := slices.Sorted(maps.Keys(rules))
	text := "the application is unhealthy on every node with a serving task, so all of these get traffic"
	if servesElsewhere {
		text = fmt.Sprintf("traffic prefers other nodes to %s, where the application is unhealthy", strings.Join(hosts, ", "))
	}
	return []satl.Note{{Kind: satl.NodeAvoided, Text: fault.Line(text + ": " + rules[hosts[0]]), Advice: fault.Line("Run `satl apps` on " + hosts[0] + ".")}}
}
