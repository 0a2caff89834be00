// SPDX-License-Identifier: BSD-2-Clause

// Package deploy brings a stack in the cluster to the state of its file. It keeps no state of its own, and each step
// starts from what exists, so a repeated deploy completes one that was interrupted or has met another.
//
// Rules: docs/reference/compose.md.
package deploy

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"

	"github.com/docker/cli/cli/compose/convert"
	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"

	"satld/api/satl"
	"satld/internal/host/display"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/reason"
	"satld/internal/util/escape"
)

// attempts is how often a write is tried while other clients write the same object.
const attempts = 5

// Daemon is a connection to satld, and the output for the user.
type Daemon struct {
	client.APIClient
	// Call sends a request to /satl/v1 + path.
	Call     func(ctx context.Context, method, path string, in, out any) error
	Out, Err io.Writer
}

func (d Daemon) say(format string, args ...any) {
	fmt.Fprintln(d.Out, display.Of(d.Out).Fold(escape.Line(fmt.Sprintf(format, args...))))
}

func (d Daemon) warn(format string, args ...any) {
	display.Of(d.Err).Warn(display.WarningLabel + fmt.Sprintf(format, args...))
}

// Stack is what to deploy.
type Stack struct {
	Name    string
	File    *composetypes.Config
	Resolve Resolve

	// The rest is optional.

	Secrets, Configs map[string]string                  // content that is in no file, by name in the cluster
	Complete         func(*swarm.ServiceSpec)           // adds what File cannot express
	Auth             func(image string) (string, error) // returns the encoded credentials for an image's registry
	Remove           func(service string) bool          // reports whether to remove a service that File lacks
	RemoveFlag       string                             // the flag that sets Remove, for advice
	Renew            func(service string) bool          // reports whether a service gets new anonymous volumes
	Recreate         func(service string) bool          // reports whether a service gets new tasks even if it is unchanged
	Missing          []string                           // see satl.DeployStack
	Defines          func(service string) bool          // reports whether the project has a service, even if File lacks it
	MountsOf         func(service string) []mount.Mount // returns the mounts of such a service
	Pull             map[string]PullPolicy              // by service

	// FollowTags gives services with data the registry's image too.
	FollowTags bool

	// Path is that of the Compose file, which the cluster records.
	Path string

	// Login is like Auth, but these credentials only find and fetch an image, and are not stored.
	Login   func(image string) (string, error)
	Compose bool // replicas share their named volumes, and a single one keeps its unnamed ones
	DryRun  bool // planning pulls no image
	Atomic  bool // see satl.StartDeploy
}

// Plan is a checked stack, compared with the cluster.
type Plan struct {
	Services []*Service // each after those that it waits for

	daemon   Daemon
	name     string
	path     string
	orphans  []swarm.Service
	networks []network.CreateRequest // those that are missing

	secrets, configs *files

	// lasting has the warnings about networks and volumes that hold for every deploy of the file. They bear on where
	// new tasks run, so only a deploy that changes a service prints them.
	lasting []string

	missing  []string
	atomic   bool
	compose  bool   // see Stack.Compose
	restarts bool   // see satl.StartDeploy
	id       string // of the submitted deploy, if it makes a release
}

// Filter selects the objects of a stack.
func Filter(stack string) filters.Args {
	return filters.NewArgs(filters.Arg("label", dockerlabel.Stack+"="+stack))
}

// NewPlan has the daemon check a stack, and finds what must change. It may pull images, but writes nothing else.
func NewPlan(ctx context.Context, d Daemon, stack Stack) (*Plan, error) {
	stack = stack.withValidNames()
	p, err := checkedPlan(ctx, d, stack)
	if err != nil {
		return nil, err
	}
	for _, f := range p.files() {
		if err := f.choose(ctx); err != nil {
			return nil, err
		}
	}
	return p, p.pinImages(ctx, stack)
}

// checkedPlan returns a plan without the versions of its images, secrets and configs, or why the stack is refused.
func checkedPlan(ctx context.Context, d Daemon, stack Stack) (*Plan, error) {
	p, namespace := &Plan{daemon: d, name: stack.Name, path: stack.Path, atomic: stack.Atomic, compose: stack.Compose}, convert.NewNamespace(stack.Name)
	if stack.Compose && len(stack.File.Services) == 0 {
		d.warn("the project has no service to deploy: add one under services, or activate those that have profiles with --profile")
	}
	secrets, configs, err := declaredFiles(d, stack)
	if err != nil {
		return nil, err
	}
	p.secrets, p.configs = secrets, configs
	specs, err := convert.Services(ctx, namespace, stack.File, withDeclared{d.APIClient, secrets, configs})
	if err != nil {
		return nil, reason.OfConversion(err)
	}
	networks, _ := convert.Networks(namespace, stack.File.Networks, usedNetworks(stack.File))
	var checked satl.Stack
	for _, name := range slices.Sorted(maps.Keys(networks)) {
		n := networks[name]
		n.Driver = cmp.Or(n.Driver, "overlay")
		checked.Networks = append(checked.Networks, network.CreateRequest{Name: name, CreateOptions: n})
	}
	for _, name := range slices.Sorted(maps.Keys(specs)) {
		spec := specs[name]
		if stack.Complete != nil {
			stack.Complete(&spec)
		}
		if stack.Compose {
			shareVolumes(&spec)
		}
		stack.markExternal(&spec)
		stack.renameService(&spec, name)
		checked.Services = append(checked.Services, spec)
	}
	if err := p.planServices(ctx, checked.Services, stack); err != nil {
		return nil, err
	}
	checked.Remove, p.missing = p.orphanNames(), stack.Missing
	if err := d.Call(ctx, http.MethodPost, "/stacks/check", &checked, nil); err != nil {
		return nil, err
	}
	existing, err := p.planNetworks(ctx, stack.File, checked.Networks)
	if err != nil {
		return nil, err
	}
	if err := p.noteSeparation(ctx, existing, checked.Services); err != nil {
		return nil, err
	}
	return p, p.checkVolumes(ctx, stack.File)
}

func (p *Plan) files() []*files { return []*files{p.secrets, p.configs} }

// Prepare creates the networks, secrets and configs that the services need.
func (p *Plan) Prepare(ctx context.Context) error {
	if err := p.createNetworks(ctx); err != nil {
		return err
	}
	for _, f := range p.files() {
		if err := f.store(ctx); err != nil {
			return err
		}
	}
	return nil
}

// describeWarnings prints what the daemon would say about the services.
func (p *Plan) describeWarnings(ctx context.Context) error {
	stack := satl.Stack{Networks: p.networks, Remove: p.orphanNames()}
	for _, s := range p.Services {
		stack.Services = append(stack.Services, p.spec(s))
	}
	var out satl.StackWarnings
	err := p.daemon.Call(ctx, http.MethodPost, "/stacks/warnings", &stack, &out)
	p.daemon.printWarnings(out)
	return err
}

// printLasting prints Plan.lasting, once it is known which services change.
func (p *Plan) printLasting() {
	if !slices.ContainsFunc(p.Services, func(s *Service) bool { return !s.unchanged }) {
		return
	}
	for _, warning := range p.lasting {
		p.daemon.warn("%s", warning)
	}
}

// Describe prints what the deploy would change.
func (p *Plan) Describe(ctx context.Context) error {
	d := p.daemon
	previews := map[*Service]satl.Preview{}
	for _, s := range p.Services { // first, because the warnings depend on which services restart
		if s.Before == nil {
			continue
		}
		preview, err := p.foresee(ctx, s)
		if err != nil {
			return fmt.Errorf("preview the update of service %s: %w", s.Name, err)
		}
		previews[s], s.unchanged = preview, len(preview.Changes) == 0 && !preview.Restarts
	}
	if err := p.describeWarnings(ctx); err != nil {
		return err
	}
	p.printLasting()
	for _, s := range p.orphans {
		d.say("Would remove service %s", s.Spec.Name)
	}
	for _, n := range p.networks {
		d.say("Would create network %s", n.Name)
	}
	for _, f := range p.files() {
		f.describe()
	}
	for _, s := range p.Services {
		if err := p.describeService(ctx, s, previews[s]); err != nil {
			return err
		}
	}
	unused, err := p.unusedVersions(ctx)
	for _, v := range unused {
		d.say("Would remove unused %s %s", v.kind.name, v.Spec.Name)
	}
	return err
}
