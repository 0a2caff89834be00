// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"fmt"

	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/record"
	"satld/executor/internal/spec"
	"satld/internal/util/fault"
	"satld/jail"
	"satld/network"
)

// sharing returns the namespaces that a container shares with the host or with other
// containers, which must be running.
func (reg *registry) sharing(h *container.HostConfig) (s jail.Sharing, err error) {
	s = jail.Sharing{
		HostUTS: h.UTSMode.IsHost(), HostCgroups: h.CgroupnsMode.IsHost(),
		ShareIPC: h.IpcMode.IsShareable(), NoShm: h.IpcMode.IsNone(),
	}
	s.PID.Host, s.IPC.Host = h.PidMode.IsHost(), h.IpcMode.IsHost()
	if h.PidMode.IsContainer() {
		if s.PID.Of, err = reg.sharer(h.PidMode.Container(), "PID", func(*container.HostConfig) bool { return true }); err != nil {
			return s, err
		}
	}
	if h.IpcMode.IsContainer() {
		s.IPC.Of, err = reg.sharer(h.IpcMode.Container(), "IPC", func(h *container.HostConfig) bool { return h.IpcMode.IsShareable() })
	}
	return s, err
}

// sharer returns the runtime's name of a running container that shares a namespace. The texts of
// errors are Docker's.
func (reg *registry) sharer(ref, what string, shares func(*container.HostConfig) bool) (string, error) {
	c, err := reg.find(ref)
	if err != nil {
		return "", err
	}
	rec := c.record()
	switch {
	case !rec.State.Live():
		return "", fault.Conflict("failed to join %s namespace: container %s is not running", what, ref)
	case !shares(rec.HostConfig):
		return "", fault.Invalid("failed to join %s namespace: container %s: non-shareable IPC (hint: use IpcMode:shareable for the donor container)", what, ref)
	}
	return rec.RuntimeID(), nil
}

// networkOwner returns the running container whose network another one shares (`--network
// container:ID`), or nil.
func (m *networkSetup) networkOwner(r Record) (*Container, error) {
	id := r.HostConfig.NetworkMode.ConnectedContainer()
	if id == "" {
		return nil, nil
	}
	c, err := m.registry.find(id)
	if err != nil {
		return nil, err
	}
	if !c.record().State.Live() {
		return nil, fault.Conflict("cannot join network of a non running container: %s", c.id)
	}
	return c, nil
}

// share gives a container the host name of the one whose network it shares.
func (m *networkSetup) share(c *Container) error {
	owner, err := m.networkOwner(c.record())
	if owner == nil || err != nil {
		return err
	}
	of := owner.record()
	return m.records.update(c, func(r *Record) {
		config := *r.Config
		config.Hostname, config.Domainname = of.Hostname(), of.Config.Domainname
		r.Config = &config
	})
}

// sharedNetns returns the network namespace that a container shares with another, or "".
func (m *networkSetup) sharedNetns(r Record) (string, error) {
	owner, err := m.networkOwner(r)
	if owner == nil || err != nil {
		return "", err
	}
	owner.mu.Lock()
	defer owner.mu.Unlock()
	return fmt.Sprintf("/proc/%d/ns/net", owner.pid), nil
}

// linkEnv returns the variables with which `run --link` describes linked containers in the
// default network. They must be running. Names of links resolve in all networks, through DNS.
func (m *networkSetup) linkEnv(r Record) ([]string, error) {
	var env []string
	for _, link := range r.HostConfig.Links {
		name, alias := record.SplitLink(link)
		c, err := m.registry.find(name)
		if err != nil {
			return nil, fmt.Errorf("link to %s: %w", name, err)
		}
		to := c.record()
		if !to.State.Live() {
			return nil, fault.Conflict("Cannot link to a non running container: /%s AS /%s/%s", to.Name, r.Name, alias)
		}
		if _, here := r.Endpoint(network.DefaultID); !here {
			continue // as in Docker: in other networks a link is only a name
		}
		for _, a := range m.networks.Attachments(to.RuntimeID()) {
			if a.NetworkID == network.DefaultID {
				env = append(env, spec.LinkVariables("/"+r.Name+"/"+alias, alias, a.Addr.Addr().String(), to)...)
			}
		}
		if _, there := to.Endpoint(network.DefaultID); !there {
			return nil, fault.Conflict("Cannot link to /%s, as it does not belong to the default network", to.Name)
		}
	}
	return env, nil
}
