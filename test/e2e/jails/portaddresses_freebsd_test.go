// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"testing"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/portaddr"
)

// The forwarder serves a port on the loopback, and pf one on another address. Neither answers elsewhere,
// and neither needs the daemon.
func TestPortsOnOneAddress(t *testing.T) {
	d := newDaemon(t, asChild)
	client := newClient(t)
	spec := webSpec(18101)
	spec.Mode.Replicated.Replicas = new(uint64(1))
	spec.EndpointSpec.Ports = append(spec.EndpointSpec.Ports, swarm.PortConfig{PublishedPort: 18102, TargetPort: 80})
	spec.Labels = map[string]string{portaddr.Label: "127.0.0.1:18101:80," + published(18102) + ":80"}
	d.create(spec)
	inside := func(port string) bool { return succeeds("nc", "-z", "-w", "10", "127.0.0.1", port) }
	outside := func(port string) bool {
		return succeeds("jexec", client.Name, "nc", "-z", "-w", "10", hostEnd.Addr().String(), port)
	}
	d.await("both ports", func() bool { return inside("18101") && outside("18102") })
	if outside("18101") {
		t.Error("the port for 127.0.0.1 answers from outside")
	}
	if inside("18102") {
		t.Errorf("the port for %s answers on 127.0.0.1", hostEnd.Addr())
	}
	d.kill()
	if !inside("18101") || !outside("18102") {
		t.Error("a port does not answer without satld")
	}
	d.run()
	if !inside("18101") || !outside("18102") {
		t.Error("a port does not answer after the restart")
	}
}
