// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"slices"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/spec"
	"satld/swarmspec"
	"satld/traffic/redirect"
)

// The TCP ports of a service with the label expect a header, on the task's own node and on
// others.
func TestProxyProtocolLabel(t *testing.T) {
	task := webTask(nil)
	task.Endpoint = &api.Endpoint{Ports: []*api.PortConfig{
		{Protocol: api.ProtocolTCP, PublishedPort: 8080, TargetPort: 80}, {Protocol: api.ProtocolUDP, PublishedPort: 53, TargetPort: 53},
	}}
	task.Networks = []*api.NetworkAttachment{{Addresses: []string{"10.0.0.5/20"}, Network: &api.Network{ID: "ingress", Spec: api.NetworkSpec{Ingress: true}}}}
	plain := []redirect.Port{{Proto: "tcp", Published: 8080, Target: 80}, {Proto: "udp", Published: 53, Target: 53}}
	withHeader := slices.Clone(plain)
	withHeader[0].ProxyProtocol = true
	for value, want := range map[string][]redirect.Port{"": plain, "v2": withHeader} {
		task.ServiceAnnotations.Labels = map[string]string{swarmspec.LabelProxyProtocol: value}
		r, err := spec.TaskRecord(task, task.Spec.GetContainer())
		if err != nil || !slices.Equal(r.Ports, want) {
			t.Errorf("%q: ports %v, %v", value, r.Ports, err)
		}
		if b, ok := swarmspec.RemoteBackend(task); !ok || !slices.Equal(b.Ports, want) {
			t.Errorf("%q: on other nodes %v, %t", value, b.Ports, ok)
		}
	}
}
