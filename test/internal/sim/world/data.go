// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"os"
	"path/filepath"

	"satld/jail"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

func dataSource(spec jail.Spec) string {
	for _, m := range spec.Mounts {
		if m.Target == operator.DataPath {
			return m.Source
		}
	}
	return ""
}

// checkData requires that a process finds what the last one of its slot has written to its directory, and then
// writes a file of its own.
func (p *process) checkData() {
	if p.revision[schedule.Volume] != schedule.Directory {
		return
	}
	if last := p.lastWriter(); last != nil {
		if _, err := os.Stat(filepath.Join(p.data, last.taskID)); err != nil && !last.givenUp() {
			p.m.w.broken(sim.KeepsData, "%v starts without the data of %v", p, last)
		}
	}
	if err := os.WriteFile(filepath.Join(p.data, p.taskID), nil, 0o600); err != nil {
		p.m.w.broken(sim.KeepsData, "%v cannot write: %v", p, err)
	}
}

// lastWriter returns the process that last had the directory of p's slot, also in a removed service, or nil.
func (p *process) lastWriter() (last *process) {
	for _, s := range p.m.w.services {
		for _, o := range s.processes {
			sameSlot := o != p && s.name == p.service.name && o.slot == p.slot
			wrote := o.revision[schedule.Volume] == schedule.Directory && !o.started.IsZero()
			if sameSlot && wrote && (last == nil || o.started.After(last.started)) {
				last = o
			}
		}
	}
	return last
}

// checkCopy requires that a process with the shared volume starts where all others have.
func (p *process) checkCopy() {
	if p.revision[schedule.Volume] != schedule.SharedVolume {
		return
	}
	for _, s := range p.m.w.services {
		for _, o := range s.processes {
			wrote := o.revision[schedule.Volume] == schedule.SharedVolume && !o.started.IsZero()
			if wrote && o.m != p.m && !o.givenUp() && !p.givenUp() {
				p.m.w.broken(sim.OneCopy, "%v starts with another copy of the volume than %v", p, o)
			}
		}
	}
}
