// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"

	"satld/internal/model/dockerlabel"
	"satld/internal/model/refusal"
)

// existingNetworks are the networks of a stack that a deploy need not create.
type existingNetworks struct {
	own    []network.Summary
	shared []network.Summary // the user or another project has created them
}

func usedNetworks(file *composetypes.Config) map[string]struct{} {
	used := map[string]struct{}{}
	for _, s := range file.Services {
		if len(s.Networks) == 0 {
			used["default"] = struct{}{}
		}
		for name := range s.Networks {
			used[name] = struct{}{}
		}
	}
	return used
}

// planNetworks checks the networks of a file that exist, and finds which of the declared ones are missing.
func (p *Plan) planNetworks(ctx context.Context, file *composetypes.Config, declared []network.CreateRequest) (existing existingNetworks, err error) {
	if existing.shared, err = p.externalNetworks(ctx, file); err != nil {
		return existing, err
	}
	usable, err := p.usableNetworks(ctx)
	if err != nil {
		return existing, err
	}
	for _, wanted := range declared {
		n, found := findNetwork(usable, wanted.Name)
		switch {
		case !found:
			p.networks = append(p.networks, wanted)
		case p.compose && n.Labels[dockerlabel.Stack] != p.name:
			existing.shared = append(existing.shared, n)
			if err := checkSharedNetwork(p.networkKey(file, n.Name), n, wanted.CreateOptions); err != nil {
				return existing, err
			}
			p.lasting = append(p.lasting, "network "+n.Name+" was not created for this project, and keeps its settings: declare it with 'external: true' if you mean to share it")
		default:
			existing.own = append(existing.own, n)
			if err := p.checkOwnNetwork(p.networkKey(file, n.Name), n, wanted.CreateOptions); err != nil {
				return existing, err
			}
		}
	}
	return existing, nil
}

// networkKey returns the name that a network has in the file.
func (p *Plan) networkKey(file *composetypes.Config, name string) string {
	for _, key := range slices.Sorted(maps.Keys(file.Networks)) {
		if file.Networks[key].Name == name {
			return key
		}
	}
	return strings.TrimPrefix(name, p.name+"_")
}

// externalNetworks returns those that the services use, without the predefined ones. As in Docker, only a Compose project may use a bridge.
func (p *Plan) externalNetworks(ctx context.Context, file *composetypes.Config) (found []network.Summary, _ error) {
	for _, key := range slices.Sorted(maps.Keys(usedNetworks(file))) {
		declared, name := file.Networks[key], file.Networks[key].Name
		if !declared.External.External || !container.NetworkMode(name).IsUserDefined() {
			continue
		}
		inFile := refusal.Refusal{Key: "networks." + key}
		n, err := p.daemon.NetworkInspect(ctx, name, network.InspectOptions{})
		if err != nil {
			return nil, inFile.Mark(fmt.Errorf("external network %s: %w", name, err))
		}
		if err := checkSharedNetwork(key, n, network.CreateOptions{Internal: declared.Internal, Options: declared.DriverOpts}); err != nil {
			return nil, err
		}
		if n.Scope != "swarm" && !p.compose {
			return nil, inFile.Mark(fmt.Errorf("external network %s has the scope %s, but a stack needs the scope swarm: "+
				"create it with 'satl network create -d overlay --attachable %[1]s'", name, n.Scope))
		}
		found = append(found, n)
	}
	return found, nil
}

// usableNetworks returns the networks that can stand for a declared one of the same name. As in Docker, a stack
// takes only its own, and a Compose project those of others too.
func (p *Plan) usableNetworks(ctx context.Context) ([]network.Summary, error) {
	if !p.compose {
		return p.daemon.NetworkList(ctx, network.ListOptions{Filters: Filter(p.name)})
	}
	all, err := p.daemon.NetworkList(ctx, network.ListOptions{})
	return slices.DeleteFunc(all, func(n network.Summary) bool { return n.Ingress || !container.NetworkMode(n.Name).IsUserDefined() }), err
}

func findNetwork(list []network.Summary, name string) (network.Summary, bool) {
	i := slices.IndexFunc(list, func(n network.Summary) bool { return n.Name == name })
	if i < 0 {
		return network.Summary{}, false
	}
	return list[i], true
}

// createNetworks creates the missing networks.
func (p *Plan) createNetworks(ctx context.Context) error {
	for _, n := range p.networks {
		p.daemon.say("Creating network %s", n.Name)
		_, err := p.daemon.NetworkCreate(ctx, n.Name, n.CreateOptions)
		if err == nil {
			continue
		}
		usable, _ := p.usableNetworks(ctx)                   // if this fails too, err says why
		if _, found := findNetwork(usable, n.Name); !found { // else another deploy was faster
			return fmt.Errorf("create network %s: %w", n.Name, err)
		}
	}
	return nil
}
