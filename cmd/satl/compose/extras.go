// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/go-units"

	"satld/internal/model/facts"
	"satld/internal/model/reason"
	"satld/internal/model/refusal"
)

// extras are settings that the API has, but docker's conversion of a stack file lacks.
type extras struct {
	tmpfs            map[string][]mount.Mount // by service
	secrets, configs map[string]string        // content that is in no file, by name in the cluster
}

// addExtras checks and collects the extras of the model.
func (p *Project) addExtras() error {
	p.extras = extras{map[string][]mount.Mount{}, map[string]string{}, map[string]string{}}
	for name, s := range p.model.Services {
		for _, text := range s.Tmpfs {
			m, err := parseTmpfs(text)
			if err != nil {
				return refusal.Refusal{Service: name, Key: "tmpfs", Value: text}.Errorf("%s: %w", text, err)
			}
			p.tmpfs[name] = append(p.tmpfs[name], m)
		}
	}
	var errs []error
	// inline returns the file for docker's conversion to read.
	inline := func(path string, o types.FileObjectConfig, content map[string]string) string {
		if o.File != "" || o.External {
			return o.File
		}
		if o.Content == "" {
			empty := at(path)
			if o.Environment != "" {
				empty.Kind, empty.Value = reason.UnsetVariable, o.Environment
			}
			errs = append(errs, empty.Errorf("%s is empty or not set", cmp.Or(o.Environment, "content")))
		}
		content[o.Name] = o.Content
		return os.DevNull
	}
	for name, s := range p.Stack.Secrets {
		s.File = inline("secrets."+name, types.FileObjectConfig(p.model.Secrets[name]), p.secrets)
		p.Stack.Secrets[name] = s
	}
	for name, c := range p.Stack.Configs {
		c.File = inline("configs."+name, types.FileObjectConfig(p.model.Configs[name]), p.configs)
		p.Stack.Configs[name] = c
	}
	return errors.Join(errs...)
}

// fitsMount reports whether a mount of a spec can express all options of an item of the key tmpfs.
func fitsMount(text string) bool {
	_, err := parseTmpfs(text)
	return !errors.Is(err, errors.ErrUnsupported)
}

// parseTmpfs parses an item of the key tmpfs, such as /run:size=1m,exec.
func parseTmpfs(text string) (m mount.Mount, err error) {
	target, options, _ := strings.Cut(text, ":")
	m = mount.Mount{Type: mount.TypeTmpfs, Target: target, TmpfsOptions: &mount.TmpfsOptions{}}
	for _, option := range list(options) {
		switch key, value, _ := strings.Cut(option, "="); {
		case key == "ro", key == "rw":
			m.ReadOnly = key == "ro"
		case key == "noexec", key == "nosuid", key == "nodev": // the defaults
		case key == "exec":
			m.TmpfsOptions.Options = [][]string{{key}}
		case key == "size" && !strings.HasSuffix(value, "%"):
			m.TmpfsOptions.SizeBytes, err = units.RAMInBytes(value)
			if m.TmpfsOptions.SizeBytes == 0 && strings.ContainsAny(value, "123456789") { // 0 is no limit
				err = errors.New("the size is less than a byte: add the unit k, m or g")
			}
		case key == "mode":
			var mode uint64
			mode, err = strconv.ParseUint(value, 8, 12)
			m.TmpfsOptions.Mode = fs.FileMode(mode)
		default:
			err = errors.ErrUnsupported
		}
		if err != nil {
			return m, err
		}
	}
	return m, nil
}

// Completer adds a project's extras to specs.
type Completer struct {
	project  *Project
	creates  map[string]bool                 // sources of bind mounts that nodes create
	deployed map[string]*swarm.ContainerSpec // by the name of the service
}

// Completer returns that of a deployment. deployed are the project's services before it.
//
// Nodes do not create the source of a bind mount that existed here before the first deployment: on another node, an
// empty directory would stand in for its data.
func (p *Project) Completer(deployed []swarm.Service) Completer {
	c := Completer{p, map[string]bool{}, map[string]*swarm.ContainerSpec{}}
	for _, s := range p.model.Services {
		for _, v := range s.Volumes {
			if v.Type == types.VolumeTypeBind && filepath.Base(v.Source) != "docker.sock" { // its node explains a missing one
				_, err := os.Stat(v.Source)
				c.creates[v.Source] = errors.Is(err, fs.ErrNotExist)
			}
		}
	}
	// A deployed source keeps its setting, so that what happens to this machine's copy restarts nothing.
	settled := map[string]bool{}
	for _, s := range deployed {
		c.deployed[s.Spec.Name] = s.Spec.TaskTemplate.ContainerSpec
		for _, m := range s.Spec.TaskTemplate.ContainerSpec.Mounts {
			settled[m.Source] = settled[m.Source] || m.BindOptions != nil && m.BindOptions.CreateMountpoint
		}
	}
	maps.Copy(c.creates, settled)
	return c
}

// isOneByOne reports whether the file gives updates or rollbacks a parallelism of 1. d may be nil.
func isOneByOne(d *types.DeployConfig) bool {
	isOne := func(c *types.UpdateConfig) bool { return c != nil && c.Parallelism != nil && *c.Parallelism == 1 }
	return d != nil && (isOne(d.UpdateConfig) || isOne(d.RollbackConfig))
}

// Complete adds the extras to the spec of a service.
func (c Completer) Complete(spec *swarm.ServiceSpec) {
	s, container := c.project.model.Services[strings.TrimPrefix(spec.Name, c.project.Name+"_")], spec.TaskTemplate.ContainerSpec
	container.Groups = s.GroupAdd
	container.OomScoreAdj = s.OomScoreAdj
	c.project.allowEnd(s, spec)
	if len(s.Expose) > 0 || c.project.hasDependent(s.Name) {
		facts.MarkHasClients(spec)
	}
	allowStart(spec, c.deployed[spec.Name])
	shortenInherited(spec, c.deployed[spec.Name])
	facts.StateOneByOne(spec, isOneByOne(s.Deploy))
	if len(s.DNSOpts) > 0 {
		container.DNSConfig = cmp.Or(container.DNSConfig, &swarm.DNSConfig{})
		container.DNSConfig.Options = s.DNSOpts
	}
	for i, v := range s.Volumes {
		m := &container.Mounts[i]
		if v.Tmpfs != nil {
			m.TmpfsOptions.Mode = fs.FileMode(v.Tmpfs.Mode)
		}
		if v.Bind != nil {
			setRecursion(m, v.Bind.Recursive)
		}
		if v.Bind != nil && bool(v.Bind.CreateHostPath) && c.creates[m.Source] {
			m.BindOptions = cmp.Or(m.BindOptions, &mount.BindOptions{})
			m.BindOptions.CreateMountpoint = true
		}
	}
	container.Mounts = append(container.Mounts, c.project.tmpfs[s.Name]...)
}

// Content returns the content of the secrets and configs that have no file, by their names in the cluster.
func (p *Project) Content() (secrets, configs map[string]string) { return p.secrets, p.configs }

// MissingSources returns the directories below the project's that Docker Compose would create for its bind mounts.
func (p *Project) MissingSources() (missing []string) {
	for _, s := range p.model.Services {
		for _, v := range s.Volumes {
			beside := strings.HasPrefix(v.Source, p.model.WorkingDir+string(filepath.Separator))
			if !beside || v.Bind == nil || !bool(v.Bind.CreateHostPath) {
				continue
			}
			if _, err := os.Lstat(v.Source); errors.Is(err, fs.ErrNotExist) { // a dangling link may lead to a disk
				missing = append(missing, v.Source)
			}
		}
	}
	slices.Sort(missing)
	return slices.Compact(missing)
}

// MountsOf returns the types and sources of what the file mounts into a service of any profile.
func (p *Project) MountsOf(service string) (mounts []mount.Mount) {
	for _, v := range p.model.AllServices()[service].Volumes {
		m := mount.Mount{Type: mount.Type(v.Type), Source: v.Source, ReadOnly: v.ReadOnly}
		if v.Type == types.VolumeTypeVolume {
			m.Source = p.model.Volumes[v.Source].Name
		}
		mounts = append(mounts, m)
	}
	return mounts
}
