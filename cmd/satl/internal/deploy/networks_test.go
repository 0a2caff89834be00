// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/docker/cli/cli/compose/convert"
	composetypes "github.com/docker/cli/cli/compose/types"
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
		_, err := p.planNetworks(t.Context(), &composetypes.Config{}, []network.CreateRequest{{Name: "main"}, {Name: "host"}, {Name: "ingress"}})
		var missing []string
		for _, n := range p.networks {
			missing = append(missing, n.Name)
		}
		if err != nil || !slices.Equal(missing, wantMissing) {
			t.Errorf("Compose %t: would create %q, want %q: %v", compose, missing, wantMissing, err)
		}
		if _, err := p.planNetworks(t.Context(), inExternal(composetypes.NetworkConfig{Name: "proxy"}), nil); (err == nil) != compose {
			t.Errorf("Compose %t: an external bridge: %v", compose, err)
		}
	}
}

// inExternal returns a file whose service is in an external network.
func inExternal(n composetypes.NetworkConfig) *composetypes.Config {
	n.External.External = true
	return &composetypes.Config{Services: composetypes.Services{{Name: "web"}}, Networks: map[string]composetypes.NetworkConfig{"default": n}}
}

func TestSharedNetworksMustProtect(t *testing.T) {
	encrypted := map[string]string{"encrypted": ""}
	p := &Plan{name: "shop", compose: true, daemon: Daemon{Err: io.Discard, APIClient: networkDaemon{all: []network.Summary{
		{Name: "open", Driver: "overlay"}, {Name: "sealed", Driver: "overlay", Internal: true, Options: encrypted},
	}}}}
	for _, c := range []struct {
		wanted  composetypes.NetworkConfig
		refusal string
	}{
		{composetypes.NetworkConfig{Name: "open", Internal: true}, "is not internal"},
		{composetypes.NetworkConfig{Name: "open", DriverOpts: encrypted}, "is not encrypted"},
		{composetypes.NetworkConfig{Name: "sealed", Internal: true, DriverOpts: encrypted}, "<nil>"},
		{composetypes.NetworkConfig{Name: "sealed"}, "<nil>"},
	} {
		_, ofExternal := p.planNetworks(t.Context(), inExternal(c.wanted), nil)
		declared := network.CreateRequest{Name: c.wanted.Name, CreateOptions: network.CreateOptions{Internal: c.wanted.Internal, Options: c.wanted.DriverOpts}}
		_, ofDeclared := p.planNetworks(t.Context(), &composetypes.Config{}, []network.CreateRequest{declared})
		if !strings.Contains(fmt.Sprint(ofExternal), c.refusal) || !strings.Contains(fmt.Sprint(ofDeclared), c.refusal) {
			t.Errorf("%+v: %v, and %v", c, ofExternal, ofDeclared)
		}
	}
}
