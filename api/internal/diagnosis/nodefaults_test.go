// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/nodefault"
)

// report has a node report a fault.
func (w *world) report(node string, label nodefault.Label, text string) *api.Node {
	n := w.Nodes[node]
	n.Description.Engine = &api.EngineDescription{Labels: map[string]string{}}
	label.Set(n.Description.Engine.Labels, text)
	return n
}

func TestReportedFaults(t *testing.T) {
	for label, want := range map[nodefault.Label]satl.NodeFault{
		nodefault.DNS:         {Kind: satl.FaultDNS, Text: "on node n1 resolves no names: why"},
		nodefault.Network:     {Kind: satl.FaultNetwork, Text: "n1 cannot repair its networks: why", Warning: true},
		nodefault.Certificate: {Kind: satl.FaultRenewal, Text: "when that expires: why", Warning: true},
		nodefault.Config:      {Kind: satl.FaultConfig, Text: "n1 has not applied its configuration: why", Warning: true},
		nodefault.Syslog:      {Kind: satl.FaultSyslog, Text: "the output of why to syslog", Warning: true},
	} {
		got := reportedFaults(newWorld().report("n1", label, "why"), now)
		if len(got) != 1 || got[0].Kind != want.Kind || got[0].Warning != want.Warning || !strings.Contains(got[0].Text, want.Text) {
			t.Errorf("%s: %+v", label, got)
		}
		if got := reportedFaults(newWorld().report("n1", label, ""), now); len(got) > 0 {
			t.Errorf("without %s: %+v", label, got)
		}
	}
}

func TestUnenforcedLimits(t *testing.T) {
	memory := &api.ResourceRequirements{Limits: &api.Resources{MemoryBytes: 1 << 20}}
	for name, c := range map[string]struct {
		resources *api.ResourceRequirements
		node      string
		noted     bool
	}{
		"on its node":     {memory, "n1", true},
		"on another node": {memory, "n2", false},
		"without limits":  {&api.ResourceRequirements{Limits: &api.Resources{}}, "n1", false},
	} {
		w := newWorld()
		w.Service.Spec.Task.Resources = c.resources
		w.task(api.TaskStateRunning, 70, 60)
		w.report(c.node, nodefault.Limits, "true")
		d := Of(w.Input)
		noted := slices.ContainsFunc(d.Notes, func(n satl.Note) bool { return n.Text == "its resource limits are not enforced on n1" })
		if noted != c.noted || d.State != satl.Healthy {
			t.Errorf("%s: %s, %+v", name, d.State, d.Notes)
		}
	}
}
