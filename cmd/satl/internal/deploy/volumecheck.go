// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"

	"satld/cmd/satl/internal/typo"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/facts"
	"satld/internal/model/refusal"
	"satld/internal/model/remedy"
	"satld/internal/model/volumeapi"
)

// maxSimilar is how many volumes a hint names.
const maxSimilar = 5

// initialOptions are the driver options that only say how a volume begins.
var initialOptions = []string{"mode", "nodatacow", "owner"}

// volumeCheck compares the volumes of a file with those of the cluster.
type volumeCheck struct {
	*Plan
	// list has the volumes of all nodes. The nodes measure them, so an unchanged file does not call it.
	list func() ([]volumeapi.Volume, error)
}

// volumeUse is a named volume that a service mounts.
type volumeUse struct {
	key, source string // its names in the file and in the cluster; the latter can be a template
	declared    composetypes.VolumeConfig
	deployed    *mount.Mount // how the service mounts it so far, or nil
	held        bool         // a deployed service that is not stopped mounts it, so it cannot have been removed
}

// markExternal records which volumes of a service are external, so that the cluster lets no task create them.
func (s Stack) markExternal(spec *swarm.ServiceSpec) {
	for _, key := range slices.Sorted(maps.Keys(s.File.Volumes)) {
		declared := s.File.Volumes[key]
		m := mountOf(*spec, volumeName(s.Name, key, declared))
		if declared.External.External && m != nil {
			facts.MarkExternal(spec, m.Source)
		}
	}
}

// checkVolumes returns an error if a service would not get a volume as the file declares it.
func (p *Plan) checkVolumes(ctx context.Context, file *composetypes.Config) error {
	c := volumeCheck{p, sync.OnceValues(func() (volumes []volumeapi.Volume, _ error) {
		if err := p.daemon.Call(ctx, http.MethodGet, "/volumes", nil, &volumes); err != nil {
			return nil, fmt.Errorf("list volumes: %w", err)
		}
		// The list also has the missing volumes that tasks wait for.
		return slices.DeleteFunc(volumes, func(v volumeapi.Volume) bool { return v.NodeID == "" && len(v.Waiting) > 0 }), nil
	})}
	for _, use := range p.volumeUses(file) {
		var err error
		if use.declared.External.External {
			err = c.checkExternal(ctx, use)
		} else {
			err = c.checkOptions(use)
		}
		if err != nil {
			return err
		}
	}
	c.warnOfRenamed()
	return nil
}

// volumeUses returns each volume of the file once for each name that it has in the cluster.
func (p *Plan) volumeUses(file *composetypes.Config) (uses []volumeUse) {
	for _, key := range slices.Sorted(maps.Keys(file.Volumes)) {
		declared, name := file.Volumes[key], volumeName(p.name, key, file.Volumes[key])
		bySource := map[string]volumeUse{}
		for _, s := range p.Services {
			source := volumeapi.ForService(name, s.Name)
			if mountOf(s.declared, name) == nil {
				continue
			}
			use := bySource[source]
			use.key, use.source, use.declared = key, source, declared
			if s.Before != nil && mountOf(s.Before.Spec, name) != nil {
				use.deployed = mountOf(s.Before.Spec, name)
				use.held = use.held || !facts.OfRequest(&s.Before.Spec).Stopped
			}
			bySource[source] = use
		}
		for _, source := range slices.Sorted(maps.Keys(bySource)) {
			uses = append(uses, bySource[source])
		}
	}
	return uses
}

func mountOf(spec swarm.ServiceSpec, source string) *mount.Mount {
	for _, m := range namedVolumes(spec) {
		if m.Source == source {
			return &m
		}
	}
	return nil
}

// checkExternal returns an error if no node has an external volume, because its name is probably mistyped.
// A volume on a node that is down counts if the managers know of it: the task then waits for that node.
func (c volumeCheck) checkExternal(ctx context.Context, use volumeUse) error {
	if use.held {
		return nil
	}
	volumes, err := c.list()
	if err != nil || slices.ContainsFunc(volumes, use.matches) {
		return err
	}
	nodes, err := c.daemon.NodeList(ctx, swarm.NodeListOptions{})
	if err != nil {
		return fmt.Errorf("list nodes: %w", err)
	}
	var silent []string
	for _, n := range nodes {
		if n.Status.State != swarm.NodeStateReady {
			silent = append(silent, n.Description.Hostname)
		}
	}
	problem, steps := "no node has the external volume "+use.source, ""
	if len(silent) > 0 {
		problem = fmt.Sprintf("no node that answers has the external volume %s, and %s cannot be asked", use.source, strings.Join(silent, ", "))
		steps = "If the volume is there, start that node first. "
	}
	if similar := similarVolumes(use.source, volumes); len(similar) > 0 {
		steps += fmt.Sprintf("Did you mean %s? Then write 'name: %s' under the volume. ", strings.Join(similar, " or "), similar[0])
	}
	steps += "To begin with an empty volume, remove 'external: true'"
	if !volumeapi.IsTemplate(use.source) {
		steps += ", or run " + remedy.Command("volume", "create", use.source)
	}
	return refusal.Refusal{Key: "volumes." + use.key}.Errorf("%s\n%s", problem, steps+".")
}

func (use volumeUse) matches(v volumeapi.Volume) bool {
	return volumeapi.SourceMatches(use.source, v.Name)
}

// similarVolumes returns the volumes whose names differ by a typo, or by the prefix of a project. The nearest comes first.
func similarVolumes(name string, volumes []volumeapi.Volume) (similar []string) {
	var names []string
	for _, v := range volumes {
		names = append(names, v.Name)
	}
	if nearest := typo.Nearest(name, names); nearest != "" {
		similar = append(similar, nearest)
	}
	resembles := func(a, b string) bool {
		_, short, _ := strings.Cut(b, "_")
		return typo.Nearest(a, []string{b, short}) != "" || strings.HasSuffix(b, "_"+a)
	}
	for _, other := range names {
		if !slices.Contains(similar, other) && (resembles(name, other) || resembles(other, name)) {
			similar = append(similar, other)
		}
	}
	return similar[:min(len(similar), maxSimilar)]
}

// checkOptions returns an error if the file gives a volume other driver options than it has. A task uses a volume as it is.
// Options that are as at the last deploy do not count, because `satl volume update` may have changed the volume since.
func (c volumeCheck) checkOptions(use volumeUse) error {
	wanted, before := use.declared.DriverOpts, driverOptions(use.deployed)
	c.warnOfLabels(use)
	if maps.Equal(wanted, before) {
		return nil
	}
	volumes, err := c.list()
	if err != nil {
		return err
	}
	for _, v := range volumes {
		if !use.matches(v) {
			continue
		}
		if v.Problem != "" && v.Storage == "" { // no task starts there either
			c.daemon.warn("cannot compare the options of volume %s on %s with the file: %s", v.Name, v.Node, v.Problem)
			continue
		}
		changed := optionsToChange(v, wanted, before)
		for _, name := range initialOptions {
			// A restored volume lacks these, although its files have the right owner and mode.
			if _, differs := changed[name]; differs && use.deployed == nil {
				c.daemon.warn("volume %s exists, so its option %s has no effect: %s", v.Name, name, volumeapi.InsteadOfChanging(name))
				delete(changed, name)
			}
		}
		if len(changed) > 0 {
			return refusal.Refusal{Key: "volumes." + use.key + ".driver_opts"}.Errorf("volume %s on %s exists with other options (%s)\n%s",
				v.Name, v.Node, describeOptions(v, changed), changeOptions(v, changed))
		}
	}
	return nil
}

// optionsToChange returns what the file has changed and the volume lacks. A removed option has the value "", or 0 for a size.
func optionsToChange(v volumeapi.Volume, wanted, before map[string]string) map[string]string {
	changed := map[string]string{}
	for _, name := range volumeapi.ChangedOptions(v.Options, wanted) {
		if wanted[name] != before[name] && !volumeapi.IsTemplate(wanted[name]) {
			changed[name] = wanted[name]
		}
	}
	// The removal of any other option leaves the choice to the volume.
	for name, unset := range map[string]string{"device": "", "o": "", "size": "0"} {
		removed := before[name] != "" && wanted[name] == ""
		if removed && v.Options[name] != "" && v.Options[name] != unset {
			changed[name] = unset
		}
	}
	return changed
}

// describeOptions leaves out the values of o, which can have a password.
func describeOptions(v volumeapi.Volume, changed map[string]string) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		switch {
		case v.Options[name] == "":
			parts = append(parts, name+" is not set")
		case name == "o":
			parts = append(parts, "o differs")
		default:
			parts = append(parts, name+" is "+v.Options[name])
		}
	}
	return strings.Join(parts, "; ")
}

// changeOptions returns how a service gets a volume with other options. No step removes the volume.
func changeOptions(v volumeapi.Volume, changed map[string]string) string {
	update := []string{"volume", "update", "--node", v.Node}
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		if slices.Contains(initialOptions, name) {
			return fmt.Sprintf("Only a new volume can get the option %s. Remove it from the file: %s.", name, volumeapi.InsteadOfChanging(name))
		}
		if volumeapi.IsFixedOption(name) {
			return fmt.Sprintf("Only a new volume can get another value of '%s'. Undo the change, or write 'name: %s-2' under the volume to get a new one. "+
				"Your files stay in %[2]s, so copy those that the new volume needs.", name, v.Name)
		}
		update = append(update, "--opt", name+"="+changed[name])
	}
	return "To change the volume and keep its data, run " + remedy.Command(append(update, v.Name)...) + ", and deploy again."
}

func driverOptions(m *mount.Mount) map[string]string {
	if m == nil || m.VolumeOptions == nil || m.VolumeOptions.DriverConfig == nil {
		return nil
	}
	return m.VolumeOptions.DriverConfig.Options
}

// warnOfLabels warns if the file has changed the labels of a deployed volume. A task only sets satld's own.
func (c volumeCheck) warnOfLabels(use volumeUse) {
	if use.deployed == nil || use.deployed.VolumeOptions == nil || volumeapi.IsTemplate(use.source) {
		return
	}
	var flags []string
	wanted, before := use.declared.Labels, use.deployed.VolumeOptions.Labels
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		if name != dockerlabel.Stack && !strings.HasPrefix(name, "satl.volume.") && wanted[name] != before[name] {
			flags = append(flags, "--label-add", name+"="+wanted[name])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if _, kept := wanted[name]; !kept && name != dockerlabel.Stack {
			flags = append(flags, "--label-rm", name)
		}
	}
	if len(flags) > 0 {
		command := remedy.Command(slices.Concat([]string{"volume", "update"}, flags, []string{use.source})...)
		c.daemon.warn("volume %s keeps its old labels: to change them, run %s", use.source, command)
	}
}

// warnOfRenamed warns if a path moves to a volume that no node has, from one that the plan no longer mounts.
func (c volumeCheck) warnOfRenamed() {
	for _, s := range c.Services {
		if s.Before == nil {
			continue
		}
		before := namedVolumes(s.Before.Spec)
		for _, m := range namedVolumes(s.declared) {
			i := slices.IndexFunc(before, func(old mount.Mount) bool { return old.Target == m.Target })
			if i < 0 || c.mounts(before[i].Source) {
				continue
			}
			volumes, err := c.list()
			if err != nil {
				c.daemon.warn("cannot check for renamed volumes: %v", err)
				return
			}
			exists := func(source string) bool {
				return slices.ContainsFunc(volumes, volumeUse{source: volumeapi.ForService(source, s.Name)}.matches)
			}
			if exists(before[i].Source) && !exists(m.Source) {
				c.daemon.warn("the file gives service %s the new, empty volume %s at %s, and its data stays in volume %s. "+
					"To keep using that data, write 'name: %[4]s' under the new volume in the section volumes, and deploy again", s.Name, m.Source, m.Target, before[i].Source)
			}
		}
	}
}

// mounts reports whether a service of the plan mounts a named volume.
func (p *Plan) mounts(source string) bool {
	return slices.ContainsFunc(p.Services, func(s *Service) bool { return mountOf(s.declared, source) != nil })
}
