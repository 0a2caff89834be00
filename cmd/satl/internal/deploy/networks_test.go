// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"io"
	"slices"
	"testing"

	"github.com/docker/cli/cli/compose/convert"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/client"
)

// networkDaemon has only networks.
type networkDaemon struct {
	client.APIClient
	all []network.Summary
}

func (d networkDaemon) NetworkList(_ context.Context, o network.ListOptions) ([]network.Summary, error) {
	return slices.DeleteFunc(slices.Clone(d.all), func(n network.Summary) bool { return !o.Filters.MatchKVList("label", n.Labels) }), nil
}

func (d networkDaemon) NetworkInspect(_ context.Context, name string, _ network.InspectOptions) (network.Inspect, error) {
	n, _ := findNetwork(d.all, name)
	return n, nil
}

func TestOnlyProjectsShareNetworks(t *testing.T) {
	daemon := Daemon{Err: io.Discard, APIClient: networkDaemon{all: []network.Summary{
		{Name: "main", Scope: "swarm", Labels: map[string]string{convert.LabelNamespace: "blog"}},
		{Name: "proxy", Scope: "local"}, {Name: "host", Scope: "local"}, {Name: "ingress", Scope: "swarm", Ingress: true},
	}}}
	for compose, wantMissing := range map[bool][]string{true: {"host", "ingress"}, false: {"main", "host", "ingress"}} {
		p := &Plan{daemon: daemon, name: "shop", compose: compose}
		_, err := p.planNetworks(t.Context(), []network.CreateRequest{{Name: "main"}, {Name: "host"}, {Name: "ingress"}}, nil)
		var missing []string
		for _, n := range p.networks {
			missing = append(missing, n.Name)
		}
		if err != nil || !slices.Equal(missing, wantMissing) {
			t.Errorf("Compose %t: would create %q, want %q: %v", compose, missing, wantMissing, err)
		}
		if _, err := p.planNetworks(t.Context(), nil, []string{"proxy"}); (err == nil) != compose {
			t.Errorf("Compose %t: an external bridge: %v", compose, err)
		}
	}
}
