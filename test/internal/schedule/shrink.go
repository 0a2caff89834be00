// SPDX-License-Identifier: BSD-2-Clause

package schedule

import "slices"

// Shrink returns a schedule that still fails, without the steps, settings and nodes that are not
// needed for that.
func Shrink(s Schedule, fails func(Schedule) bool) Schedule {
	try := func(change func(*Schedule)) bool {
		c := s
		c.Steps = slices.Clone(s.Steps)
		change(&c)
		if slices.ContainsFunc(c.Steps, func(step Step) bool { return !c.hasNodesOf(step) }) || !fails(c) {
			return false
		}
		s = c
		return true
	}
	for size := max(len(s.Steps)/4, 1); size > 0; size /= 2 {
		for end := len(s.Steps); end > 0; end -= size {
			try(func(c *Schedule) { c.Steps = slices.Delete(c.Steps, max(end-size, 0), end) })
		}
	}
	for i := range s.Steps {
		for j := len(s.Steps[i].Settings) - 1; j >= 0; j-- {
			try(func(c *Schedule) { c.Steps[i].Settings = slices.Delete(slices.Clone(c.Steps[i].Settings), j, j+1) })
		}
	}
	if s.Managers > 1 {
		try(func(c *Schedule) { c.Managers, c.Workers = 1, c.Workers+c.Managers-1 })
	}
	for smaller := true; smaller && s.Workers > 0; {
		smaller = try(func(c *Schedule) { c.Workers-- })
	}
	return s
}
