// SPDX-License-Identifier: BSD-2-Clause

package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"satld/test/internal/schedule"
)

// WithRoutes gives the first two services of a schedule routes, and now and then changes or removes one. It has
// random numbers of its own, and keeps all other steps.
func WithRoutes(s schedule.Schedule) schedule.Schedule {
	const contested = 3 // each of them also has a route that the other never asks for
	random := rand.New(rand.NewPCG(s.Seed, 2))
	own := map[string]int{schedule.Services[0]: 1, schedule.Services[1]: 2}
	var names []string
	steps := s.Steps
	s.Steps = nil
	for _, step := range steps {
		if step.Op == schedule.Create && own[step.Service] != 0 {
			names = append(names, step.Service)
			if random.IntN(5) > 0 {
				step.Settings = append(slices.Clone(step.Settings), schedule.Setting{Field: schedule.Route, Value: own[step.Service]})
			}
		}
		s.Steps = append(s.Steps, step)
		due := step.Op == schedule.Settle || step.Op == schedule.Wait && random.IntN(6) == 0
		if !due || names == nil {
			continue
		}
		name := names[random.IntN(len(names))]
		routes := []int{0, own[name], own[name], contested, contested}
		change := schedule.Setting{Field: schedule.Route, Value: routes[random.IntN(len(routes))]}
		s.Steps = append(s.Steps,
			schedule.Step{Op: schedule.Update, Service: name, Settings: []schedule.Setting{change}},
			schedule.Step{Op: schedule.Wait, For: 3 * time.Second})
	}
	return s
}
