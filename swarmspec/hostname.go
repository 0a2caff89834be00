// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/template"

	"satld/traffic"
)

// maxDNSName is the length of the longest name that a client can ask for (RFC 1035).
const maxDNSName = 253

// Hostname returns the host name that a task's spec gives it on a node, for DNS. It is zero if there is none.
// The node must have a platform.
func Hostname(t *api.Task, node *api.NodeDescription) traffic.Hostname {
	c := t.Spec.GetContainer()
	if c == nil || c.Hostname == "" {
		return traffic.Hostname{}
	}
	values := template.NewContext(node, t)
	name, err := values.Expand(c.Hostname)
	if err != nil {
		return traffic.Hostname{} // its node rejects the task with that error
	}
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	if name == "localhost" || len(name) > maxDNSName {
		return traffic.Hostname{}
	}
	ofMachine := strings.Contains(c.Hostname, ".Node.Hostname") && strings.EqualFold(name, values.Node.Hostname)
	hasDomain := strings.Contains(name, ".") && !strings.Contains(c.Hostname, ".Task.")
	return traffic.Hostname{Name: name, External: hasDomain || ofMachine}
}
