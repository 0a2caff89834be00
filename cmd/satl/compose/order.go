// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	stacktypes "github.com/docker/cli/cli/compose/types"

	"satld/internal/model/depends"
	"satld/internal/model/facts"
)

// labelDependencies copies the depends_on of a normalized file, which includes links, to depends.LabelCompose.
// Specs are derived from that label, so they are the same whichever services a command selects.
func labelDependencies(file mapping) {
	each(file, "services.*.depends_on", func(service mapping, key, _ string) {
		var all []depends.Dependency
		for name, value := range section(service, key) {
			on, _ := value.(mapping)
			all = append(all, depends.Dependency{
				Name:      name,
				Condition: depends.ParseCondition(fmt.Sprint(on["condition"])),
				Restart:   fmt.Sprint(on["restart"]) == "true",
				Optional:  fmt.Sprint(on["required"]) == "false",
			})
		}
		if len(all) > 0 {
			labelsOf(section(service, "deploy"))[depends.LabelCompose] = depends.Format(all)
		}
	})
}

// dependenciesOf returns what labelDependencies has stored.
func dependenciesOf(s types.ServiceConfig) []depends.Dependency {
	if s.Deploy == nil {
		return nil
	}
	return depends.Parse(s.Deploy.Labels[depends.LabelCompose])
}

// healthyFirst returns the sorted names of the services that must be healthy before s starts.
func (p *Project) healthyFirst(s types.ServiceConfig) (names []string) {
	for _, d := range dependenciesOf(s) {
		other, defined := p.model.AllServices()[d.Name]
		runs := defined && other.GetScale() > 0
		if runs && d.Condition == depends.Healthy && !d.Optional {
			names = append(names, d.Name)
		}
	}
	slices.Sort(names)
	return names
}

// awaited returns the dependencies on a service that have a condition, from the services of all profiles.
func (p *Project) awaited(name string, condition depends.Condition) (all []depends.Dependency) {
	for _, client := range p.model.AllServices() {
		for _, d := range dependenciesOf(client) {
			if d.Name == name && d.Condition == condition {
				all = append(all, d)
			}
		}
	}
	return all
}

// hasDependent reports whether a service of any profile depends on the one with a name.
func (p *Project) hasDependent(name string) bool {
	return len(p.awaited(name, depends.Started)) > 0 || len(p.awaited(name, depends.Healthy)) > 0
}

// prepareOrder removes dependencies on services that will not run, and lets services end that others wait for.
func (p *Project) prepareOrder() {
	for _, s := range p.model.Services {
		for name, on := range s.DependsOn {
			switch other, ok := p.model.Services[name]; {
			case !ok || other.GetScale() == 0:
				delete(s.DependsOn, name)
			case !on.Required:
				s.DependsOn[name] = types.ServiceDependency{Condition: types.ServiceConditionStarted}
			}
		}
		if s.GetScale() > 0 && len(p.awaited(s.Name, depends.Completed)) > 0 {
			p.model.Services[s.Name] = runOnce(s)
		}
	}
}

// runOnce makes a migration of a service that others wait for, unless its own settings rule that out.
func runOnce(s types.ServiceConfig) types.ServiceConfig {
	s.Deploy = cmp.Or(s.Deploy, &types.DeployConfig{})
	if s.Deploy.Mode == "global" {
		return s
	}
	if s.Deploy.RestartPolicy == nil {
		s.Restart = cmp.Or(s.Restart, types.RestartPolicyNo)
	}
	if isJob(s) || alwaysRestarts(s) {
		return s
	}
	s.Deploy.UpdateConfig = cmp.Or(s.Deploy.UpdateConfig, &types.UpdateConfig{})
	action := &s.Deploy.UpdateConfig.FailureAction
	if *action = cmp.Or(*action, "continue"); *action == "continue" { // a rollback would run the old version
		if s.Deploy.Labels == nil {
			s.Deploy.Labels = types.Labels{}
		}
		facts.MarkMigration(s.Deploy.Labels)
	}
	return s
}

func isJob(s types.ServiceConfig) bool {
	return s.Deploy != nil && strings.HasSuffix(s.Deploy.Mode, "-job")
}

func alwaysRestarts(s types.ServiceConfig) bool {
	if policy := s.Deploy.RestartPolicy; policy != nil {
		return policy.Condition != "none" && policy.Condition != "on-failure"
	}
	return s.Restart == types.RestartPolicyAlways || s.Restart == types.RestartPolicyUnlessStopped
}

// AwaitsCompletion reports whether a service of the project waits until the named one has completed.
func (p *Project) AwaitsCompletion(name string) bool {
	return slices.ContainsFunc(p.Stack.Services, func(s stacktypes.ServiceConfig) bool {
		return p.model.Services[s.Name].DependsOn[name].Condition == types.ServiceConditionCompletedSuccessfully
	})
}
