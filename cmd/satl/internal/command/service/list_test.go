// SPDX-License-Identifier: BSD-2-Clause

package service

import (
	"testing"

	"github.com/docker/docker/api/types/swarm"
)

func TestPortsColumn(t *testing.T) {
	const both = "@addresses=192.0.2.1,2001:db8::1"
	got := portsColumn([]swarm.PortConfig{
		{Name: both, PublishedPort: 8001, TargetPort: 81},
		{Name: both, PublishedPort: 8000, TargetPort: 80},
		{PublishedPort: 53, TargetPort: 53, Protocol: swarm.PortConfigProtocolUDP},
		{PublishedPort: 22, TargetPort: 22, PublishMode: swarm.PortConfigPublishModeHost},
	})
	if want := "*:53->53/udp, 192.0.2.1:8000-8001->80-81/tcp, [2001:db8::1]:8000-8001->80-81/tcp"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
