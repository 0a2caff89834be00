// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/docker/api/types/network"
	"github.com/sirupsen/logrus"

	"satld/internal/model/replica"
)

// overlayOptions are the options of a bridge that an overlay network has too.
var overlayOptions = []string{"com.docker.network.driver.mtu", "com.docker.network.enable_ipv6"}

// spanNodes makes overlay networks of the project's bridges, which would exist separately on each node.
func (p *Project) spanNodes() {
	p.unprotected = map[string]error{}
	for _, name := range p.model.NetworkNames() {
		n := p.model.Networks[name]
		if bool(n.External) || n.Driver != "" && n.Driver != network.NetworkBridge {
			continue
		}
		if n.Driver != "" {
			n.Driver, n.Attachable = "", true // containers can join a bridge
		}
		for _, option := range slices.Sorted(maps.Keys(n.DriverOpts)) {
			if !strings.HasPrefix(option, "com.docker.network.") || slices.Contains(overlayOptions, option) {
				continue
			}
			if instead := insteadOfBridgeOption(option, n.DriverOpts[option]); instead != "" {
				key := "networks." + name + ".driver_opts." + option
				p.unprotected[name] = at(key).Mark(fmt.Errorf("%s restricts a bridge, but the networks of a project span nodes\n%s", key, instead))
			}
			delete(n.DriverOpts, option)
			logrus.Warnf("networks.%s.driver_opts: %s has no effect on a network that spans nodes", name, option)
		}
		p.model.Networks[name] = n
	}
}

// setNetworkMode puts a service with the mode host or none into one of the daemon's own networks.
func (p *Project) setNetworkMode(s *types.ServiceConfig) {
	switch s.NetworkMode {
	case network.NetworkHost:
		p.joinPredefined(s, network.NetworkHost)
		s.NetworkMode = ""
		for i, port := range s.Ports { // the daemon discards these with a warning, and keeps such tasks apart
			s.Ports[i] = types.ServicePortConfig{Mode: "host", Target: port.Target, Published: strconv.Itoa(int(port.Target)), Protocol: port.Protocol}
		}
		for _, name := range slices.Sorted(maps.Keys(s.Sysctls)) {
			if strings.HasPrefix(name, "net.") {
				delete(s.Sysctls, name)
				p.warnIgnored(s, "sysctls."+name, "with network_mode: host; set it on the host")
			}
		}
	case network.NetworkNone: // a spec cannot name it: see taskopts.Options
		p.joinPredefined(s, network.NetworkBridge)
		if len(s.Ports) > 0 {
			s.Ports = nil
			p.warnIgnored(s, "ports", "with network_mode: none")
		}
	case network.NetworkDefault, network.NetworkBridge: // the project's network stands in for the node's
		s.NetworkMode = ""
	}
}

func (p *Project) joinPredefined(s *types.ServiceConfig, name string) {
	if p.model.Networks == nil {
		p.model.Networks = types.Networks{}
	}
	key := predefinedKey(name)
	p.model.Networks[key] = types.NetworkConfig{Name: name, External: true}
	s.Networks = map[string]*types.ServiceNetworkConfig{key: nil}
}

// predefinedKey returns the key for one of the daemon's networks. The file may have a network of its own with that name.
func predefinedKey(name string) string { return "satl." + name }

// addNames lets the name and host name that a container would have resolve to its service. Commands find it by that name too.
func addNames(s *types.ServiceConfig) {
	if len(s.Networks) == 0 {
		s.Networks = map[string]*types.ServiceNetworkConfig{"default": nil}
	}
	for _, name := range []string{s.ContainerName, s.Hostname} {
		if name == "" || name == s.Name || strings.Contains(name, "{{") {
			continue
		}
		for key, n := range s.Networks {
			n = cmp.Or(n, &types.ServiceNetworkConfig{})
			if !slices.Contains(n.Aliases, name) {
				n.Aliases = append(n.Aliases, name)
			}
			s.Networks[key] = n
		}
	}
	if s.ContainerName != "" {
		s.Deploy = cmp.Or(s.Deploy, &types.DeployConfig{})
		s.Deploy.Labels = s.Deploy.Labels.Add(replica.LabelContainerName, s.ContainerName)
	}
	s.ContainerName = ""
}
