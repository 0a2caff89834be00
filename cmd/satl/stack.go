// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/stack/loader"
	"github.com/docker/cli/cli/command/stack/options"
	stackswarm "github.com/docker/cli/cli/command/stack/swarm"
	"github.com/docker/cli/cli/compose/convert"
	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"
	"github.com/spf13/cobra"

	"satld/api/satl"
)

// checkBeforeDeploy makes `stack deploy` check the whole Compose file before it creates
// anything. Docker's command creates networks, secrets and services one by one, and leaves
// half a stack behind if the daemon refuses one of them.
func checkBeforeDeploy(root *cobra.Command, docker command.Cli) {
	deploy := find(root, "stack deploy")
	inner := deploy.RunE
	deploy.RunE = func(cmd *cobra.Command, args []string) error {
		opts := deployOptions(cmd, args[0])
		if len(opts.Composefiles) == 0 { // docker's own error
			return inner(cmd, args)
		}
		//nolint:staticcheck // deprecated, but the only way to deploy the file that was checked: it may be standard input
		file, err := loader.LoadComposefile(docker, opts)
		if err != nil {
			return err
		}
		// The daemon creates a cluster for a new service, but docker's code refuses an inactive node before that.
		if s := docker.ServerInfo().SwarmStatus; s != nil && s.NodeState == swarm.LocalNodeStateInactive {
			if _, err := docker.Client().SwarmInit(cmd.Context(), swarm.InitRequest{}); err != nil {
				return fmt.Errorf("create a cluster for the stack: %w", err)
			}
		}
		if err := checkStack(cmd.Context(), docker, opts.Namespace, file, func(*swarm.ServiceSpec) {}); err != nil {
			return fmt.Errorf("nothing was deployed: %w", err)
		}
		w, detached := newWaiter(docker, opts.Quiet), opts.Detach
		opts.Detach = true
		if err := stackswarm.RunDeploy(cmd.Context(), withWarnings{w}, cmd.Flags(), &opts, file); err != nil || detached { //nolint:staticcheck // see above
			return err
		}
		return w.explain(w.awaitAll(cmd.Context(), nil))
	}
}

// deployOptions returns the options of `stack deploy` from its flags.
func deployOptions(cmd *cobra.Command, stack string) options.Deploy { //nolint:staticcheck // see checkBeforeDeploy
	files, _ := cmd.Flags().GetStringSlice("compose-file")
	resolve, _ := cmd.Flags().GetString("resolve-image")
	return options.Deploy{ //nolint:staticcheck
		Composefiles: files, Namespace: stack, ResolveImage: resolve,
		SendRegistryAuth: isSet(cmd, "with-registry-auth"), Prune: isSet(cmd, "prune"), Detach: isSet(cmd, "detach"), Quiet: isSet(cmd, "quiet"),
	}
}

// checkStack converts a Compose file as `stack deploy` does, and has the daemon check the
// result. complete adds to each spec.
func checkStack(ctx context.Context, docker command.Cli, name string, file *composetypes.Config, complete func(*swarm.ServiceSpec)) error {
	stack := convert.NewNamespace(name)
	secrets, err := convert.Secrets(stack, file.Secrets)
	if err != nil {
		return err
	}
	configs, err := convert.Configs(stack, file.Configs)
	if err != nil {
		return err
	}
	services, err := convert.Services(ctx, stack, file, plannedFiles{docker.Client(), secrets, configs})
	if err != nil {
		return err
	}
	used := make(map[string]struct{})
	for _, s := range file.Services {
		if len(s.Networks) == 0 {
			used["default"] = struct{}{}
		}
		for n := range s.Networks {
			used[n] = struct{}{}
		}
	}
	var in satl.Stack
	networks, _ := convert.Networks(stack, file.Networks, used)
	for _, name := range slices.Sorted(maps.Keys(networks)) {
		n := networks[name]
		n.Driver = cmp.Or(n.Driver, "overlay") // as `stack deploy` does
		in.Networks = append(in.Networks, network.CreateRequest{Name: name, CreateOptions: n})
	}
	for _, name := range slices.Sorted(maps.Keys(services)) {
		spec := services[name]
		complete(&spec)
		in.Services = append(in.Services, spec)
	}
	return call(ctx, docker, http.MethodPost, "/stacks/check", &in, nil)
}

// plannedFiles is a client that also lists the secrets and configs that the stack will
// create.
type plannedFiles struct {
	client.APIClient
	secrets []swarm.SecretSpec
	configs []swarm.ConfigSpec
}

// SecretList implements client.SecretAPIClient.
func (p plannedFiles) SecretList(ctx context.Context, o swarm.SecretListOptions) ([]swarm.Secret, error) {
	list, err := p.APIClient.SecretList(ctx, o)
	for _, s := range p.secrets {
		list = append(list, swarm.Secret{ID: "planned", Spec: s})
	}
	return list, err
}

// ConfigList implements client.ConfigAPIClient.
func (p plannedFiles) ConfigList(ctx context.Context, o swarm.ConfigListOptions) ([]swarm.Config, error) {
	list, err := p.APIClient.ConfigList(ctx, o)
	for _, c := range p.configs {
		list = append(list, swarm.Config{ID: "planned", Spec: c})
	}
	return list, err
}
