// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"satld/internal/model/taskopts"
)

// A service has no annotations, so those for the parameters of a jail become container labels.
const jailAnnotation, jailLabel = "org.freebsd.jail.", "satl.jail."

// labelAnnotations replaces such annotations in the model, and notes their parameters.
func (p *Project) labelAnnotations() {
	p.annotated = make(map[string][]string)
	for name, s := range p.model.Services {
		for _, key := range slices.Sorted(maps.Keys(s.Annotations)) {
			param, ok := strings.CutPrefix(key, jailAnnotation)
			if _, labelled := s.Labels[jailLabel+param]; !ok || labelled { // dropUnused warns about those
				continue
			}
			s.Labels, p.annotated[name] = s.Labels.Add(jailLabel+param, s.Annotations[key]), append(p.annotated[name], param)
			delete(s.Annotations, key)
		}
		p.model.Services[name] = s
	}
}

// AdaptTo removes what a daemon on the given system would refuse, although other programs ignore it there.
func (p *Project) AdaptTo(system string) {
	if system == "freebsd" {
		return
	}
	for i := range p.Stack.Services {
		s := &p.Stack.Services[i]
		for _, param := range p.annotated[s.Name] {
			delete(s.Labels, jailLabel+param)
			s.Deploy.Labels = taskopts.AddIgnored(s.Deploy.Labels, "annotations")
			text := fmt.Sprintf("services.%s.annotations: %s%s has no effect on %s", s.Name, jailAnnotation, param, system)
			p.known.warn(fileWarning{s.Name, "annotations", text})
		}
	}
}
