// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	stacktypes "github.com/docker/cli/cli/compose/types"
)

// scaleModel applies Scale early enough for the start order, which leaves out services without replicas.
func (s *Source) scaleModel(model *types.Project) {
	for name, replicas := range s.Scale {
		if service, ok := model.Services[name]; ok && replicas >= 0 { // scaleStack refuses the others
			service.SetScale(replicas)
			model.Services[name] = service
		}
	}
}

// scaleStack checks Scale, and applies it to a stack, which may have no model.
func (s *Source) scaleStack(stack *stacktypes.Config) error {
	for _, name := range slices.Sorted(maps.Keys(s.Scale)) {
		i := slices.IndexFunc(stack.Services, func(c stacktypes.ServiceConfig) bool { return c.Name == name })
		switch {
		case i < 0:
			return fmt.Errorf("cannot scale %s: it is not among the services to deploy", name)
		case s.Scale[name] < 0:
			return fmt.Errorf("cannot scale %s to a negative number", name)
		case strings.HasPrefix(stack.Services[i].Deploy.Mode, "global"):
			return fmt.Errorf("cannot scale %s: it is global", name)
		}
		stack.Services[i].Deploy.Replicas = new(uint64(s.Scale[name]))
	}
	return nil
}
