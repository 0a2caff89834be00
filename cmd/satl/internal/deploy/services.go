// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/host/display"
	"satld/internal/model/depends"
	"satld/internal/model/facts"
	"satld/internal/model/traits"
	"satld/internal/util/escape"
)

// Service is a service of the stack.
type Service struct {
	Name   string
	ID     string               // "" until it exists
	After  []depends.Dependency // those in the plan, by their full names
	Before *swarm.Service       // before this deploy; nil if it is new
	OneOff bool                 // another service waits for its end

	declared  swarm.ServiceSpec // refers to secrets and configs by their declared names
	auth      string
	forced    bool // its tasks are replaced although the spec is the same
	renewed   bool // they are replaced to get new anonymous volumes
	recreated bool // they are replaced on request
	replaced  bool // they are replaced for a reason of its own, and not just with a dependency
	repeated  bool // they have exited, and start again
	unchanged bool // the deploy leaves it as it is
}

// WasStopped reports whether the deployed service is stopped or scaled to 0, although the plan has it run.
func (s *Service) WasStopped(now swarm.Service) bool {
	return facts.OfRequest(&now.Spec).Stopped && !facts.OfRequest(&s.declared).Stopped
}

func (p *Plan) planServices(ctx context.Context, specs []swarm.ServiceSpec, stack Stack) error {
	deployed, err := p.daemon.ServiceList(ctx, swarm.ServiceListOptions{Filters: Filter(p.name)})
	if err != nil {
		return err
	}
	var all []*Service
	byName := map[string]*Service{}
	for _, spec := range specs {
		byName[spec.Name] = &Service{Name: spec.Name, declared: spec}
		all = append(all, byName[spec.Name])
	}
	var staying []*swarm.Service
	for _, old := range deployed {
		if s := byName[old.Spec.Name]; s != nil {
			s.ID, s.Before = old.ID, &old
			s.recreated = stack.Recreate != nil && stack.Recreate(s.Key())
		} else if stack.Remove != nil && stack.Remove(Key(old.Spec)) {
			p.orphans = append(p.orphans, old)
		} else {
			staying = append(staying, &old)
		}
	}
	p.setServices(all)
	for _, other := range staying {
		if err := p.checkStaying(ctx, stack, other); err != nil {
			return err
		}
	}
	if !stack.Compose {
		return nil
	}
	return p.identifyReplicas(ctx, stack.Renew)
}

// setServices puts services into the plan, in the start order. A rollout waits for the run of a job only if that was written first.
func (p *Plan) setServices(services []*Service) {
	labels := map[string]map[string]string{}
	for _, s := range services {
		labels[s.Name] = s.declared.Labels
	}
	graph := depends.NewGraph(p.name, labels)
	p.Services = services
	p.Services = p.named(graph.StartOrder()...)
	for _, s := range services {
		s.After = graph[s.Name]
		for _, d := range s.After {
			if d.Condition == depends.Completed {
				p.named(d.Name)[0].OneOff = true
			}
		}
	}
}

// named returns services of the plan, in the order of their names.
func (p *Plan) named(names ...string) (services []*Service) {
	for _, name := range names {
		services = append(services, p.Services[slices.IndexFunc(p.Services, func(s *Service) bool { return s.Name == name })])
	}
	return services
}

// spec returns the spec to send, with the versions of its secrets and configs.
func (p *Plan) spec(s *Service) swarm.ServiceSpec {
	spec, c := s.declared, *s.declared.TaskTemplate.ContainerSpec
	spec.TaskTemplate.ContainerSpec, c.Secrets, c.Configs = &c, slices.Clone(c.Secrets), slices.Clone(c.Configs)
	for i, declared := range c.Secrets {
		r := *declared
		r.SecretName, r.SecretID = p.secrets.refer(r.SecretName, r.SecretID)
		c.Secrets[i] = &r
	}
	for i, declared := range c.Configs {
		r := *declared
		r.ConfigName, r.ConfigID = p.configs.refer(r.ConfigName, r.ConfigID)
		c.Configs[i] = &r
	}
	if s.Before != nil {
		spec.TaskTemplate.ForceUpdate = s.Before.Spec.TaskTemplate.ForceUpdate
	}
	if s.forced || s.renewed || s.recreated || s.repeated {
		spec.TaskTemplate.ForceUpdate++
	}
	return spec
}

// Preview returns what writing an existing service would change now.
func (p *Plan) Preview(ctx context.Context, s *Service) (satl.Preview, error) {
	return p.preview(ctx, s.ID, p.spec(s))
}

// Compare is Preview for a service that the deploy has written. It ignores scaling since then, unless that has stopped the service.
func (p *Plan) Compare(ctx context.Context, s *Service, now swarm.Service) (satl.Preview, error) {
	spec := p.spec(s)
	if now.Spec.Mode.Replicated != nil && !s.WasStopped(now) {
		spec.Mode = now.Spec.Mode
	}
	return p.preview(ctx, s.ID, spec)
}

func (p *Plan) preview(ctx context.Context, id string, spec swarm.ServiceSpec) (preview satl.Preview, err error) {
	err = p.daemon.Call(ctx, http.MethodPost, "/services/"+id+"/preview", &spec, &preview)
	return preview, err
}

// foresee is Preview before the write, in the start order. It first decides whether the service restarts with a
// dependency, or because it has exited.
func (p *Plan) foresee(ctx context.Context, s *Service) (satl.Preview, error) {
	preview, err := p.Preview(ctx, s)
	if s.replaced = preview.Restarts; err != nil || preview.Restarts {
		return preview, err
	}
	if s.repeated, err = p.hasExited(ctx, s); err != nil || s.repeated {
		return preview, err
	}
	follows := slices.ContainsFunc(s.After, func(d depends.Dependency) bool { return d.Restart && p.named(d.Name)[0].replaced })
	lasts := !s.OneOff && !traits.RequestLifetime(&s.declared).IsJob()
	stopped := facts.OfRequest(&s.Before.Spec).Stopped // its kept containers start after the dependency anyway
	if follows && lasts && !stopped {
		s.recreated = true
		return p.Preview(ctx, s)
	}
	return preview, nil
}

// Revisions returns the kept revisions of a service.
func (d Daemon) Revisions(ctx context.Context, id string) (revisions []satl.Revision, err error) {
	err = d.Call(ctx, http.MethodGet, "/services/"+id+"/revisions", nil, &revisions)
	return revisions, err
}

// announce prints what writing a service will change, and decides whether its update must be forced.
func (p *Plan) announce(ctx context.Context, s *Service) (err error) {
	d := p.daemon
	if s.Before == nil {
		d.say("Creating service %s", s.Name)
		return nil
	}
	preview, previewErr := p.foresee(ctx, s)
	if previewErr == nil { // else the deploy reports the error
		if s.forced, err = d.needsForce(ctx, s, preview); err != nil {
			return err
		}
	}
	if s.repeated {
		preview.Changes = append(preview.Changes, "it has exited, and starts again")
	}
	s.unchanged = previewErr == nil && len(preview.Changes) == 0 && !preview.Restarts && !s.forced
	switch forPerson := display.Of(d.Out).Terminal; {
	case forPerson && s.unchanged:
		d.say("Service %s is unchanged", s.Name)
	case forPerson:
		d.say("Updating service %s", s.Name)
	default:
		d.say("Updating service %s (id: %s)", s.Name, s.ID) // as with docker, scripts find the ID of each service here
		if s.unchanged {
			d.say("  no changes")
		}
	}
	d.sayChanges(preview)
	return nil
}

// needsForce reports whether a service that is never restarted has failed, and the update would leave it so. A
// repeated deploy must try a migration again.
func (d Daemon) needsForce(ctx context.Context, s *Service, preview satl.Preview) (bool, error) {
	policy := s.declared.TaskTemplate.RestartPolicy
	if len(preview.Changes) > 0 || s.Before.JobStatus != nil || policy == nil || policy.Condition != swarm.RestartPolicyConditionNone {
		return false, nil
	}
	now, err := d.diagnose(ctx, s)
	return now.State == satl.Down && now.Problem != nil &&
		slices.Contains([]satl.ProblemKind{satl.Exits, satl.OutOfMemory, satl.ImageMissing, satl.StartFails}, now.Problem.Kind), err
}

func (d Daemon) diagnose(ctx context.Context, s *Service) (satl.Diagnosis, error) {
	var status satl.Status
	if err := d.Call(ctx, http.MethodGet, "/status?service="+s.ID, nil, &status); err != nil || len(status.Services) == 0 {
		return satl.Diagnosis{}, err
	}
	return status.Services[0], nil
}

func (d Daemon) sayChanges(preview satl.Preview) {
	for _, change := range preview.Changes {
		fmt.Fprintln(d.Out, " ", escape.Line(change))
	}
}

func (p *Plan) describeService(ctx context.Context, s *Service, preview satl.Preview) error {
	d := p.daemon
	if s.Before == nil {
		d.say("Would create service %s", s.Name)
		return nil
	}
	now, err := d.diagnose(ctx, s)
	if err != nil {
		return fmt.Errorf("read the status of service %s: %w", s.Name, err)
	}
	job := s.Before.JobStatus != nil
	failed := !job && (now.Rollout.Paused() || now.State == satl.Down)
	switch changed := len(preview.Changes) > 0; {
	case job && preview.Restarts:
		d.say("Would run job %s", s.Name)
	case job && changed:
		d.say("Would update job %s without running it", s.Name)
	case s.repeated:
		d.say("Would start service %s again, which has exited", s.Name)
	case !changed && failed:
		d.say("Would retry service %s, which has failed", s.Name)
	case changed && preview.Restarts:
		d.say("Would update service %s and restart its tasks", s.Name)
	case changed:
		d.say("Would update service %s without a restart", s.Name)
	default:
		d.say("Would leave service %s as it is", s.Name)
	}
	d.sayChanges(preview)
	return nil
}
