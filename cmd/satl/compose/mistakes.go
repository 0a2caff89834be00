// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"

	"satld/internal/model/refusal"
)

// warnOfMistakes warns about what is valid, but cannot do what its author probably wants.
func (s *Source) warnOfMistakes(model *types.Project) {
	s.warnOfUnknownProfiles(model)
	for _, name := range model.ServiceNames() {
		service := model.Services[name]
		s.lines.WarnOfOverlooked(name)
		var warnings []error
		for _, other := range model.ServiceNames() {
			warnings = append(warnings, unreachable(service, model.Services[other]), neverProbed(service, model.Services[other]))
		}
		for _, warning := range warnings {
			if warning != nil {
				logrus.Warn(s.Locate(warning))
			}
		}
	}
}

func (s *Source) warnOfUnknownProfiles(model *types.Project) {
	known := slices.Compact(slices.Sorted(slices.Values(model.AllServices().GetProfiles())))
	for _, name := range s.profiles {
		if name != "" && name != "*" && !slices.Contains(known, name) {
			logrus.Warnf("no service has the profile %q. The file's profiles: %s", name, cmp.Or(strings.Join(known, ", "), "none"))
		}
	}
}

// unreachable returns a warning if a service seems to connect to another one, with which it shares no network.
func unreachable(s, other types.ServiceConfig) error {
	theirs := slices.Sorted(maps.Keys(other.Networks))
	shared := slices.ContainsFunc(theirs, func(name string) bool { _, ok := s.Networks[name]; return ok })
	if shared || len(theirs) == 0 || len(s.Networks) == 0 {
		return nil
	}
	// A dependency may only be meant as an order, so it counts only if one of the two seems to lack the key networks.
	on, depends := s.DependsOn[other.Name]
	forgotten := depends && on.Condition != types.ServiceConditionCompletedSuccessfully && (onlyInDefault(s) || onlyInDefault(other))
	if !forgotten && !namesHost(s, other.Name) {
		return nil
	}
	all := append(slices.Sorted(maps.Keys(s.Networks)), theirs[0])
	return refusal.Refusal{Service: s.Name, Key: "networks"}.Errorf("%s shares no network with %s, so it cannot connect to it. If it should, give %[1]s 'networks: [%[3]s]'", s.Name, other.Name, strings.Join(all, ", "))
}

func onlyInDefault(s types.ServiceConfig) bool {
	_, ok := s.Networks["default"]
	return ok && len(s.Networks) == 1
}

// namesHost reports whether a variable of a service has a name as its host, as DB_HOST=db and URL=redis://db:6379 do.
func namesHost(s types.ServiceConfig, host string) bool {
	inURL := regexp.MustCompile(`://([^/]*@)?` + regexp.QuoteMeta(host) + `(:\d+)?(/|$)`)
	for name, value := range s.Environment {
		if value != nil && (*value == host && strings.HasSuffix(name, "HOST") || inURL.MatchString(*value)) {
			return true
		}
	}
	return false
}

// neverProbed returns a warning if a service waits for the health of one whose healthcheck is disabled.
// Only the daemon knows whether an image has none.
func neverProbed(s, other types.ServiceConfig) error {
	hc := other.HealthCheck
	disabled := hc != nil && (hc.Disable || slices.Equal(hc.Test, []string{"NONE"})) && !hasProbeLabel(other.Labels)
	if !disabled || isJob(other) || s.DependsOn[other.Name].Condition != types.ServiceConditionHealthy {
		return nil
	}
	return refusal.Refusal{Service: s.Name, Key: "depends_on." + other.Name}.Errorf("the healthcheck of %s is disabled, so service_healthy waits only until it runs: give %[1]s a healthcheck with a test", other.Name)
}
