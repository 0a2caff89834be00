// SPDX-License-Identifier: BSD-2-Clause

package importer

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/volume"

	"satld/internal/model/dockerlabel"
)

// Options are the user's choices.
type Options struct {
	Names       []string // services, stacks and Compose projects to import; none means everything
	Skip        []Kind   // kinds of objects that the user copies
	AllVolumes  bool     // also volumes that no service uses
	StopSource  bool     // stop each service on the source before it starts on satld
	Stopped     bool     // create services without tasks
	HelperImage string   // for reading secrets on the source; "" is one of the services' images
}

// Kind is a kind of objects.
type Kind string

// The kinds, in the order of their import.
const (
	Config  Kind = "config"
	Secret  Kind = "secret"
	Network Kind = "network"
	Image   Kind = "image"
	Volume  Kind = "volume"
	Service Kind = "service"
)

// Action is what an import does with an object.
type Action string

// The actions. An import is not complete if one of them is Differs or Blocked.
const (
	Create  Action = "create"
	Copy    Action = "copy"    // create with data of the source
	Exists  Action = "exists"  // satld has it already
	Differs Action = "differs" // satld has another one of this name, which stays
	Blocked Action = "blocked" // cannot be imported
	Skipped Action = "skipped" // need not be imported
)

// Step is what an import does with one object.
type Step struct {
	Kind   Kind
	Name   string
	Action Action
	Reason string   // for the action
	Notes  []string // what will be different on satld
}

// Failed reports whether satld will not have the object as the source has it.
func (s Step) Failed() bool { return s.Action == Differs || s.Action == Blocked }

// Target is the state of satld.
type Target struct {
	State
	Checks map[string]Check // by the name of a service that satld does not have
}

// Check is what satld says about a service's spec.
type Check struct {
	Err      string
	Warnings []string
}

// uses reports whether a service of satld uses a volume.
func (t *Target) uses(volume string) bool {
	return slices.ContainsFunc(t.Services, func(s swarm.Service) bool { return len(volumesOf(s.Spec, []string{volume})) > 0 })
}

// planner collects the steps.
type planner struct {
	src      Source
	dst      Target
	opts     Options
	services []swarm.Service // to import
	projects []string        // of Docker Compose, whose volumes to import
	steps    []Step
}

// NewPlan returns the steps of an import in their order.
func NewPlan(src Source, dst Target, opts Options) []Step {
	p := planner{src: src, dst: dst, opts: opts, services: src.selected(opts.Names), projects: src.selectedProjects(opts)}
	p.configs()
	p.secrets()
	p.networks()
	p.images()
	p.volumes()
	for _, s := range p.services {
		p.add(p.service(s))
	}
	p.skipUnneeded()
	return append(p.ordered(), p.leftBehind()...)
}

// skipUnneeded leaves out volumes if no service that needs them can be created: copying them would stop
// these services for nothing.
func (p *planner) skipUnneeded() {
	for i := range p.steps {
		v := &p.steps[i]
		users := p.usedBy(v.Name)
		if v.Kind != Volume || v.Action != Copy || len(users) == 0 {
			continue
		}
		if !slices.ContainsFunc(users, func(service string) bool { s, _ := p.find(Service, service); return s.Action == Create }) {
			v.Action, v.Reason = Skipped, "no service that needs it will be created"
		}
	}
}

// usedBy returns the services to import that use a volume.
func (p *planner) usedBy(volume string) (names []string) {
	for _, s := range p.services {
		if len(volumesOf(s.Spec, []string{volume})) > 0 {
			names = append(names, s.Spec.Name)
		}
	}
	return names
}

// ordered returns the steps with each volume right before the first service that needs it, so that the
// source's services are stopped as late as possible.
func (p *planner) ordered() []Step {
	var steps, last []Step
	done := make(map[string]bool)
	for _, s := range p.steps {
		switch s.Kind {
		case Volume:
			last = append(last, s)
			continue
		case Service:
			service, err := named(p.services, s.Name, serviceName)
			if err != nil {
				panic(err) // its step was made of it
			}
			for _, name := range p.needs(service)[Volume] {
				if v, ok := p.find(Volume, name); ok && !done[name] {
					steps, done[name] = append(steps, v), true
				}
			}
		}
		steps = append(steps, s)
	}
	return append(steps, slices.DeleteFunc(last, func(s Step) bool { return done[s.Name] })...)
}

// selected returns the services with the given names and those of the stacks with these names, or all if
// there are no names.
func (s *Source) selected(names []string) []swarm.Service {
	var services []swarm.Service
	for _, service := range s.Services {
		if len(names) == 0 || slices.Contains(names, service.Spec.Name) || slices.Contains(names, service.Spec.Labels[dockerlabel.Stack]) {
			services = append(services, service)
		}
	}
	slices.SortFunc(services, func(a, b swarm.Service) int { return strings.Compare(a.Spec.Name, b.Spec.Name) })
	return services
}

func (p *planner) add(s Step) {
	if slices.Contains(p.opts.Skip, s.Kind) && s.Action != Exists {
		s.Action, s.Reason, s.Notes = Skipped, "", nil
	}
	p.steps = append(p.steps, s)
}

// find returns the step of an object.
func (p *planner) find(kind Kind, name string) (Step, bool) {
	i := slices.IndexFunc(p.steps, func(s Step) bool { return s.Kind == kind && s.Name == name })
	if i < 0 {
		return Step{}, false
	}
	return p.steps[i], true
}

// wanted reports whether to import an object: it is used, or everything is to be imported.
func (p *planner) wanted(kind Kind, name string) bool {
	if len(p.opts.Names) == 0 {
		return true
	}
	return slices.ContainsFunc(p.services, func(s swarm.Service) bool {
		return slices.Contains(p.needs(s)[kind], name)
	})
}

// needs returns the names of the configs, secrets, networks, volumes and the image that a service needs.
func (p *planner) needs(service swarm.Service) map[Kind][]string {
	spec := p.src.portable(service)
	needs := make(map[Kind][]string)
	for _, n := range spec.TaskTemplate.Networks {
		needs[Network] = append(needs[Network], n.Target)
	}
	c := spec.TaskTemplate.ContainerSpec
	if c == nil {
		return needs
	}
	for _, ref := range c.Configs {
		needs[Config] = append(needs[Config], ref.ConfigName)
	}
	for _, ref := range c.Secrets {
		needs[Secret] = append(needs[Secret], ref.SecretName)
	}
	var volumes []string
	for _, v := range p.src.Volumes {
		volumes = append(volumes, v.Name)
	}
	needs[Volume] = volumesOf(spec, volumes)
	needs[Image] = []string{c.Image}
	return needs
}

func (p *planner) configs() {
	for _, c := range p.src.Configs {
		if !p.wanted(Config, c.Spec.Name) {
			continue
		}
		step := Step{Kind: Config, Name: c.Spec.Name, Action: Create}
		if i := slices.IndexFunc(p.dst.Configs, func(have swarm.Config) bool { return have.Spec.Name == c.Spec.Name }); i >= 0 {
			step.Action = Exists
			if !bytes.Equal(p.dst.Configs[i].Spec.Data, c.Spec.Data) {
				step.Action, step.Reason = Differs, "satld has a config of this name with other content"
			}
		}
		p.add(step)
	}
}

func (p *planner) secrets() {
	for _, s := range p.src.Secrets {
		if !p.wanted(Secret, s.Spec.Name) {
			continue
		}
		step := Step{Kind: Secret, Name: s.Spec.Name, Action: Copy}
		byHand := "; create it yourself: satl secret create " + s.Spec.Name + " FILE"
		switch {
		case slices.ContainsFunc(p.dst.Secrets, func(have swarm.Secret) bool { return have.Spec.Name == s.Spec.Name }):
			step.Action = Exists
		case s.Spec.Driver != nil:
			step.Action, step.Reason = Blocked, "its data comes from driver "+s.Spec.Driver.Name+byHand
		case s.Spec.Templating != nil && s.Spec.Templating.Name != "":
			step.Action, step.Reason = Blocked, "it is a template, and containers only see the result"+byHand
		}
		p.add(step)
	}
}

func (p *planner) networks() {
	for _, n := range p.src.Networks {
		if !imported(n) || !p.wanted(Network, n.Name) {
			continue
		}
		step := Step{Kind: Network, Name: n.Name, Action: Create}
		if i := slices.IndexFunc(p.dst.Networks, func(have network.Summary) bool { return have.Name == n.Name }); i >= 0 {
			step.Action = Exists
			if d := networkDifferences(networkOptions(n, p.src.Pools), p.dst.Networks[i]); len(d) > 0 {
				step.Action, step.Reason = Differs, "satld has a network of this name with other settings: "+strings.Join(d, ", ")
			}
		}
		p.add(step)
	}
}

// networkDifferences returns the settings in which an existing network is not as wanted. It may
// have further subnets, which satld has chosen.
func networkDifferences(want network.CreateOptions, n network.Summary) []string {
	missing := func(c network.IPAMConfig) bool {
		return !slices.ContainsFunc(n.IPAM.Config, func(has network.IPAMConfig) bool { return has.Subnet == c.Subnet })
	}
	if !slices.ContainsFunc(ipamConfig(want.IPAM), missing) {
		want.IPAM = nil
	}
	return differences(want, networkOptions(n, nil))
}

// imported reports whether to create a network of the source on satld. The others exist there or belong to one
// node.
func imported(n network.Summary) bool { return n.Driver == "overlay" && !n.Ingress }

// networkOptions returns the options with which a network was created. Subnets inside of pools were chosen
// by the cluster, and satld chooses its own.
func networkOptions(n network.Summary, pools []string) network.CreateOptions {
	o := network.CreateOptions{
		Driver: n.Driver, Scope: n.Scope, Internal: n.Internal, Attachable: n.Attachable, Labels: n.Labels, Options: make(map[string]string),
	}
	for name, value := range n.Options {
		if name != "com.docker.network.driver.overlay.vxlanid_list" { // set by the cluster
			o.Options[name] = value
		}
	}
	for _, c := range n.IPAM.Config {
		subnet, err := netip.ParsePrefix(c.Subnet)
		if subnet.Addr().Is6() {
			n.EnableIPv6, c.Gateway = true, "" // each node is a gateway
		}
		chosen := slices.ContainsFunc(pools, func(pool string) bool {
			in, poolErr := netip.ParsePrefix(pool)
			return err == nil && poolErr == nil && in.Overlaps(subnet)
		})
		if !chosen {
			o.IPAM = &network.IPAM{Config: append(ipamConfig(o.IPAM), network.IPAMConfig{Subnet: c.Subnet, Gateway: c.Gateway, IPRange: c.IPRange})}
		}
	}
	if n.EnableIPv6 {
		o.EnableIPv6 = &n.EnableIPv6
	}
	return o
}

func ipamConfig(ipam *network.IPAM) []network.IPAMConfig {
	if ipam == nil {
		return nil
	}
	return ipam.Config
}

// anonymous reports whether docker has made up the name of a volume.
func anonymous(v *volume.Volume) bool {
	_, labelled := v.Labels["com.docker.volume.anonymous"]
	return labelled || len(v.Name) == 64 && strings.Trim(v.Name, "0123456789abcdef") == ""
}

func (p *planner) volumes() {
	for _, v := range p.src.Volumes {
		ofService := len(p.usedBy(v.Name)) > 0
		switch {
		case anonymous(v):
		case !ofService && p.inProject(v):
			p.add(p.projectVolume(v))
		case ofService || p.opts.AllVolumes:
			p.add(p.volume(v))
		}
	}
}

func (p *planner) volume(v *volume.Volume) Step {
	step := Step{Kind: Volume, Name: v.Name, Action: Copy}
	byHand := p.src.SatL && !p.src.Readable[v.Name]
	if i := slices.IndexFunc(p.dst.Volumes, func(have *volume.Volume) bool { return have.Name == v.Name }); i >= 0 {
		have := p.dst.Volumes[i]
		switch {
		case p.dst.uses(v.Name), byHand && have.Labels[pendingLabel] == "", v.Options["device"] != "", have.Labels[importedLabel] != "" && len(p.usedBy(v.Name)) == 0:
			step.Action = Exists
			return step
		case have.Labels[pendingLabel] == "":
			// It may have data that exists nowhere else, or older data than the source.
			step.Action, step.Reason = Differs, "satld has a volume of this name; remove it to copy the source's, or use it with --skip volume"
			return step
		}
	}
	switch {
	case v.Driver != "local":
		step.Action, step.Reason = Blocked, "satld has no volume driver "+v.Driver
	case v.Options["device"] != "":
		step.Action = Create // its data is on the device
	case byHand:
		step.Action, step.Reason = Blocked, fmt.Sprintf("the source's API cannot read volumes; import as root on its machine, or stop its services and run there: tar -C %s -c . | satl volume import %s -", v.Mountpoint, v.Name)
	default:
		if by := p.users(v.Name); len(by) > 0 {
			step.Action, step.Reason = Blocked, "in use by "+strings.Join(by, ", ")+": stop them first"
			if len(p.usedBy(v.Name)) > 0 {
				step.Reason += ", or use --stop-source to stop services"
			}
		}
	}
	return step
}

// users returns the containers that use a volume and that an import must not or cannot stop.
func (p *planner) users(name string) (by []string) {
	for _, u := range p.src.Users[name] {
		i := slices.IndexFunc(p.services, func(s swarm.Service) bool { return s.ID == u.ServiceID })
		if !p.opts.StopSource || i < 0 || p.services[i].Spec.Mode.Replicated == nil {
			by = append(by, u.Container)
		}
	}
	slices.Sort(by)
	return by
}

func (p *planner) images() {
	var refs []string
	for _, s := range p.services {
		refs = append(refs, p.needs(s)[Image]...)
	}
	slices.Sort(refs)
	for _, ref := range slices.Compact(refs) {
		from, to := p.src.Images[ref], p.dst.Images[ref]
		step := Step{Kind: Image, Name: ref, Action: Exists}
		switch {
		case to.InRegistry && !from.local(ref):
			step.Reason = "in a registry"
		case to.ID != "" && (from.ID == "" || from.same(to)):
		case to.ID != "" && p.src.SatL: // it cannot be copied, so the user has built it again
			step.Notes = []string{"satld has another image of this name, which services will use"}
		case to.ID != "":
			step.Action, step.Reason = Differs, "satld has another image of this name; remove or rename it"
		case from.ID != "" && !p.src.SatL:
			step.Action = Copy
		default:
			step.Action, step.Reason = Blocked, "neither in a registry that satld can reach, nor readable on the source; push it, or build it on satld"
		}
		p.add(step)
	}
}
