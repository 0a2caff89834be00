// SPDX-License-Identifier: BSD-2-Clause

package labelflag

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts"
	"github.com/docker/cli/opts/swarmopts"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/internal/model/portaddr"
)

// publishValue is docker's value of --publish, but also accepts an address.
type publishValue struct {
	*swarmopts.PortOpt
	bindings []portaddr.Binding
}

// Set implements pflag.Value.
func (v *publishValue) Set(text string) error {
	bindings, err := portaddr.Parse(text)
	if err != nil || !bindings[0].Addr.IsValid() { // docker reads the long syntax, and reports errors
		before := len(v.Value())
		err := v.PortOpt.Set(text)
		for _, p := range v.Value()[before:] {
			v.bindings = append(v.bindings, portaddr.Binding{Port: portaddr.Of(p)})
		}
		return err
	}
	for _, b := range bindings {
		if !slices.ContainsFunc(v.bindings, func(o portaddr.Binding) bool { return o.Port == b.Port }) {
			if err := v.PortOpt.Set(b.Port.String()); err != nil {
				return err
			}
		}
		v.bindings = append(v.bindings, b)
	}
	return nil
}

// takePortAddresses makes service create or service update send the addresses of ports as a label.
func takePortAddresses(c *cobra.Command, docker command.Cli) {
	publish, label := cmp.Or(c.Flag("publish"), c.Flag("publish-add")), cmp.Or(c.Flag("label"), c.Flag("label-add"))
	value, inner := &publishValue{PortOpt: publish.Value.(*swarmopts.PortOpt)}, c.RunE
	publish.Value = value
	c.RunE = func(cmd *cobra.Command, args []string) error {
		publish.Value = value.PortOpt // docker asserts its type
		bindings := value.bindings
		if setsLabel(cmd, portaddr.Label) {
			if slices.ContainsFunc(bindings, func(b portaddr.Binding) bool { return b.Addr.IsValid() }) {
				return fmt.Errorf("an address in --%s cannot be combined with a change of the label %s", publish.Name, portaddr.Label)
			}
			return inner(cmd, args)
		}
		if remove := cmd.Flag("publish-rm"); remove != nil && (remove.Changed || publish.Changed) {
			service, _, err := docker.Client().ServiceInspectWithRaw(cmd.Context(), args[0], swarm.ServiceInspectOptions{})
			if err != nil {
				return err
			}
			if bindings, err = updateBindings(service.Spec, remove.Value.(*swarmopts.PortOpt).Value(), bindings); err != nil {
				return err
			}
			if err := cmd.Flags().Set("label-rm", portaddr.Label); err != nil {
				return err
			}
		}
		text, err := portaddr.Format(bindings)
		if text != "" {
			// Every satld honours the label or refuses it, but dockerd would ignore it.
			if err := apiclient.Call(cmd.Context(), docker, http.MethodPost, "/stacks/check", &satl.Stack{}, nil); err != nil {
				return fmt.Errorf("ask whether the daemon can publish a port on one address: %w", err)
			}
			err = cmd.Flags().Set(label.Name, portaddr.Label+"="+text)
		}
		if err != nil {
			return err
		}
		return inner(cmd, args)
	}
}

// setsLabel reports whether the command line adds or removes a service label.
func setsLabel(cmd *cobra.Command, label string) bool {
	return slices.ContainsFunc([]string{"label", "label-add", "label-rm"}, func(flag string) (found bool) {
		if f := cmd.Flag(flag); f != nil {
			_, found = opts.ConvertKVStringsToMap(f.Value.(*opts.ListOpts).GetSlice())[label]
		}
		return found
	})
}

// updateBindings returns the bindings of a service after --publish-rm and --publish-add. A port that is added
// again gets the new addresses instead of its old ones.
func updateBindings(spec swarm.ServiceSpec, removed []swarm.PortConfig, added []portaddr.Binding) ([]portaddr.Binding, error) {
	old, err := portaddr.FromLabels(spec.Labels)
	if err != nil {
		return nil, err
	}
	kept := make(map[portaddr.Port]bool)
	for _, p := range cmp.Or(spec.EndpointSpec, &swarm.EndpointSpec{}).Ports {
		if !slices.ContainsFunc(removed, func(r swarm.PortConfig) bool { // docker ignores the published port
			return r.TargetPort == p.TargetPort && r.Protocol == p.Protocol && r.PublishMode == p.PublishMode
		}) {
			kept[portaddr.Of(p)] = true
		}
	}
	for _, b := range added {
		delete(kept, b.Port)
	}
	return append(slices.DeleteFunc(old, func(b portaddr.Binding) bool { return !kept[b.Port] }), added...), nil
}
