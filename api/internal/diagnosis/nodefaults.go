// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/host/oom"
	"satld/internal/model/nodefault"
	"satld/internal/model/volumeapi"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// faultTexts words the faults that nodes report. A format takes the node's name and the label's value.
var faultTexts = []struct {
	label   nodefault.Label
	kind    satl.FaultKind
	warning bool
	format  string
}{
	{volumeapi.HeldLabel, satl.FaultHold, true, "node %s cannot delete the files of a removed container yet: %s. Leave containers out of your backups."},
	{nodefault.DNS, satl.FaultDNS, false, "a container on node %s resolves no names: %s. Restart that container."},
	{nodefault.Network, satl.FaultNetwork, true, "node %s cannot repair its networks: %s"},
	{nodefault.PFBreaks, satl.FaultFilter, false, "pf.conf of node %s has %s. `satld doctor` there has the remedy."},
	{nodefault.PFWeakens, satl.FaultFilter, true, "pf.conf of node %s has %s. `satld doctor` there has the remedy."},
	{nodefault.Certificate, satl.FaultRenewal, true, "node %s cannot renew its certificate, and drops out of the cluster when that expires: %s"},
	{nodefault.Config, satl.FaultConfig, true, "node %s has not applied its configuration: %s"},
	{nodefault.Syslog, satl.FaultSyslog, true, "node %s cannot send the output of %s to syslog. Check the server, and the option syslog-address."},
}

// reportedFaults returns what a node keeps failing at.
func reportedFaults(n *api.Node, _ time.Time) (faults []satl.NodeFault) {
	for _, f := range faultTexts {
		if value := swarmspec.EngineLabel(n, string(f.label)); value != "" {
			text := fault.Line(fmt.Sprintf(f.format, objects.HostName(n), value))
			faults = append(faults, satl.NodeFault{Kind: f.kind, Text: text, Warning: f.warning})
		}
	}
	return faults
}

// shortOfMemory warns of a node whose kernel has lately killed processes for lack of memory.
func shortOfMemory(n *api.Node, _ time.Time) []satl.NodeFault {
	if swarmspec.EngineLabel(n, oom.Label) == "" {
		return nil
	}
	text := fmt.Sprintf("node %s was short of memory, and the kernel has killed processes of containers. %s", objects.HostName(n), problem.ShortageAdvice)
	return []satl.NodeFault{{Kind: satl.FaultMemory, Text: text, Warning: true}}
}
