// SPDX-License-Identifier: BSD-2-Clause

package chaos

import (
	"slices"

	"satld/test/internal/schedule"
)

// simulatedOnly has the steps that this package cannot judge.
var simulatedOnly = []schedule.Op{
	schedule.FullDisk, schedule.Readdress, schedule.Spike, schedule.Withdraw, schedule.Readmit, schedule.RollBackVolume,
	schedule.Leave, schedule.Lose, schedule.Run, schedule.DeployJob, schedule.RollBackJob, schedule.ComposeStop, schedule.ComposeStart,
	schedule.FailSlowly, schedule.Measure, schedule.BackUp,
}

// simulatedServices have an unnamed volume, change their name, need the preset, or have a fixed address.
var simulatedServices = []string{schedule.Cache, schedule.FirstName, schedule.SecondName, schedule.Members, schedule.Fixed}

// simulatedApp reports whether a setting names an application that the tasks of this package cannot play.
func simulatedApp(c schedule.Setting) bool {
	return c.Field == schedule.App && slices.Contains([]int{schedule.WrongPort, schedule.Leaking, schedule.ShortLived}, c.Value)
}

// Playable returns a schedule without those steps and services, a separate order of rollbacks, migrations, stacks, long requests, applications, wrong ports, faults without an end, and reservations for which services compete.
func Playable(s schedule.Schedule) schedule.Schedule {
	steps := s.Steps
	s.Steps = nil
	for _, step := range steps {
		if step.Op.OnTasks() && step.Op != schedule.Crash && step.For == 0 {
			continue
		}
		step.Settings = slices.DeleteFunc(slices.Clone(step.Settings), func(c schedule.Setting) bool {
			return slices.Contains([]schedule.Field{schedule.RollBackStopFirst, schedule.Migration, schedule.Stacked, schedule.LongRequests, schedule.AppHealth, schedule.Preset, schedule.Safe, schedule.Compose}, c.Field) || c == schedule.Setting{Field: schedule.Reserve, Value: schedule.Much}
		})
		if i := slices.IndexFunc(step.Settings, simulatedApp); i >= 0 {
			step.Settings[i].Value = schedule.Good
		}
		if i := slices.Index(step.Settings, schedule.Setting{Field: schedule.Volume, Value: schedule.Directory}); i >= 0 {
			step.Settings[i].Value = schedule.NamedVolume // the nodes have no disks of their own
		}
		if i := slices.Index(step.Settings, schedule.Setting{Field: schedule.Volume, Value: schedule.SharedVolume}); i >= 0 {
			step.Settings[i].Value = schedule.NamedVolume
		}
		if step.Op == schedule.Drain && step.For == schedule.DefaultDeadline {
			continue // it is for schedule.Members
		}
		if !slices.Contains(simulatedOnly, step.Op) && !slices.Contains(simulatedServices, step.Service) {
			s.Steps = append(s.Steps, step)
		}
	}
	return s
}
