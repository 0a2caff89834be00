// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"

	"satld/internal/model/reason"
)

// labelVersionOf is set on each version of a secret or config but the first, and has the name of that one.
const labelVersionOf = "satl.stack.version-of"

// longestStem leaves room for a version's number in the 64 characters of a name.
const longestStem = 56

// files are the secrets or the configs that a stack declares.
type files struct {
	kind
	daemon   Daemon
	declared []*file // by name
}

// file is a secret or config of a stack. The cluster's objects cannot change, so each content is stored as a
// version of its own. Versions are numbered: a name or label that depends on the content would help to guess it.
type file struct {
	swarm.SecretSpec                // as declared
	version          swarm.Secret   // the one with this content; without an ID until it is created
	earlier          []swarm.Secret // the versions that existed when the deploy was planned
}

func declaredFiles(d Daemon, stack Stack) (secrets, configs *files, _ error) {
	namespace := convert.NewNamespace(stack.Name)
	secretSpecs, err := convert.Secrets(namespace, stack.File.Secrets)
	if err != nil {
		return nil, nil, err
	}
	configSpecs, err := convert.Configs(namespace, stack.File.Configs)
	if err != nil {
		return nil, nil, err
	}
	secrets, configs = &files{kind: secretKind(d), daemon: d}, &files{kind: configKind(d), daemon: d}
	for _, spec := range secretSpecs {
		err = cmp.Or(err, secrets.declare(spec, stack.Secrets))
	}
	for _, spec := range configSpecs {
		err = cmp.Or(err, configs.declare(asSecret(spec), stack.Configs))
	}
	return secrets, configs, err
}

func (fs *files) declare(spec swarm.SecretSpec, content map[string]string) error {
	spec.Data = append(spec.Data, content[spec.Name]...)
	switch twin := fs.named(spec.Name); {
	case spec.Driver != nil:
		return fmt.Errorf("secret %s: secret drivers are not supported", spec.Name)
	case len(spec.Data) == 0:
		return fmt.Errorf("%s %s: its file is empty: write the content into it", fs.name, spec.Name)
	case twin == nil:
		fs.declared = append(fs.declared, &file{SecretSpec: spec})
		slices.SortFunc(fs.declared, func(a, b *file) int { return cmp.Compare(a.Name, b.Name) })
	case !bytes.Equal(twin.Data, spec.Data):
		return fmt.Errorf("%s %s is declared twice, with different content", fs.name, spec.Name)
	}
	return nil
}

// named returns the file that is declared with a name, or nil.
func (fs *files) named(name string) *file {
	if i := slices.IndexFunc(fs.declared, func(f *file) bool { return f.Name == name }); i >= 0 {
		return fs.declared[i]
	}
	return nil
}

// declaredName returns the name of the file that an object is a version of.
func declaredName(o swarm.Secret) string { return cmp.Or(o.Spec.Labels[labelVersionOf], o.Spec.Name) }

func number(o swarm.Secret) int {
	if o.Spec.Labels[labelVersionOf] == "" {
		return 1
	}
	n, _ := strconv.Atoi(o.Spec.Name[strings.LastIndexByte(o.Spec.Name, 'v')+1:]) // 0 if the label was set by hand
	return n
}

func (f *file) stem() string { return f.Name[:min(len(f.Name), longestStem)] }

func templateDriver(spec swarm.SecretSpec) string {
	return cmp.Or(spec.Templating, &swarm.Driver{}).Name
}

// choose finds the version of each file, or names a new one.
func (fs *files) choose(ctx context.Context) error {
	for _, f := range fs.declared {
		if err := fs.chooseVersion(ctx, f); err != nil {
			return fmt.Errorf("%s %s: %w", fs.name, f.Name, err)
		}
	}
	return nil
}

func (fs *files) chooseVersion(ctx context.Context, f *file) error {
	similar, err := fs.list(ctx, filters.NewArgs(filters.Arg("name", f.stem())))
	if err != nil {
		return err
	}
	versions := slices.DeleteFunc(slices.Clone(similar), func(o swarm.Secret) bool { return declaredName(o) != f.Name })
	slices.SortFunc(versions, func(a, b swarm.Secret) int { return cmp.Compare(number(b), number(a)) })
	if f.version.Spec.Name == "" { // the first choice
		f.earlier = versions
	}
	last := 0
	if len(versions) > 0 {
		last = number(versions[0])
		same, err := fs.match(ctx, versions, f.Data)
		if err != nil {
			return err
		}
		for _, o := range versions {
			if slices.Contains(same, o.ID) && templateDriver(o.Spec) == templateDriver(f.SecretSpec) {
				f.version = o
				return nil
			}
		}
	}
	taken := func(name string) bool {
		return slices.ContainsFunc(similar, func(o swarm.Secret) bool { return o.Spec.Name == name }) ||
			slices.ContainsFunc(fs.declared, func(o *file) bool { return o != f && (o.Name == name || o.version.Spec.Name == name) })
	}
	name := f.Name
	for n := max(last+1, 2); name == f.Name && last > 0 || taken(name); n++ {
		name = fmt.Sprintf("%s.v%d", f.stem(), n)
	}
	f.version = swarm.Secret{Spec: swarm.SecretSpec{Annotations: swarm.Annotations{Name: name}}}
	return nil
}

// wanted returns the spec that the file's version should have.
func (f *file) wanted() swarm.SecretSpec {
	spec := f.SecretSpec
	if spec.Name, spec.Labels = f.version.Spec.Name, maps.Clone(f.Labels); spec.Name != f.Name {
		spec.Labels[labelVersionOf] = f.Name
	}
	return spec
}

func (f *file) relabelled() bool { return !maps.Equal(f.version.Spec.Labels, f.wanted().Labels) }

func (fs *files) describe() {
	for _, f := range fs.declared {
		if f.version.ID == "" {
			fs.daemon.say("Would create %s %s", fs.name, f.version.Spec.Name)
		} else if f.relabelled() {
			fs.daemon.say("Would update the labels of %s %s", fs.name, f.version.Spec.Name)
		}
	}
}

// store makes the version of each file exist. If another deploy has taken its name, it chooses again.
func (fs *files) store(ctx context.Context) error {
	for _, f := range fs.declared {
		err := fs.storeVersion(ctx, f)
		for try := 1; try < attempts && (errdefs.IsConflict(err) || errdefs.IsNotFound(err) || reason.SequenceConflict.Caused(err)); try++ {
			if err = fs.chooseVersion(ctx, f); err == nil {
				err = fs.storeVersion(ctx, f)
			}
		}
		if err != nil {
			return fmt.Errorf("store %s %s: %w", fs.name, f.version.Spec.Name, err)
		}
	}
	return nil
}

func (fs *files) storeVersion(ctx context.Context, f *file) (err error) {
	switch {
	case f.version.ID == "":
		fs.daemon.say("Creating %s %s", fs.name, f.version.Spec.Name)
		f.version.ID, err = fs.create(ctx, f.wanted())
	case f.relabelled():
		err = fs.update(ctx, f.version.ID, f.version.Version, f.wanted())
	}
	return err
}

// refer returns the name and ID of the object that stands for one in a service's declaration.
func (fs *files) refer(name, id string) (string, string) {
	if f := fs.named(name); f != nil {
		return f.version.Spec.Name, f.version.ID
	}
	return name, id
}

// withDeclared is a client for docker's conversion of services, which looks up their secrets and configs.
type withDeclared struct {
	client.APIClient
	secrets, configs *files
}

// placeholder is the ID of a declared file until its version is known.
const placeholder = "planned"

// SecretList implements client.SecretAPIClient.
func (c withDeclared) SecretList(ctx context.Context, o swarm.SecretListOptions) ([]swarm.Secret, error) {
	list, err := c.APIClient.SecretList(ctx, o)
	for _, f := range c.secrets.declared {
		list = append(list, swarm.Secret{ID: placeholder, Spec: f.SecretSpec})
	}
	return list, err
}

// ConfigList implements client.ConfigAPIClient.
func (c withDeclared) ConfigList(ctx context.Context, o swarm.ConfigListOptions) ([]swarm.Config, error) {
	list, err := c.APIClient.ConfigList(ctx, o)
	for _, f := range c.configs.declared {
		list = append(list, swarm.Config{ID: placeholder, Spec: asConfig(f.SecretSpec)})
	}
	return list, err
}
