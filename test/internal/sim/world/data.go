// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"os"
	"path/filepath"
	"strings"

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

// sameData reports whether two processes mount the same volume or directory, or copies of it on two machines, and
// do not share it by design.
func (p *process) sameData(o *process) bool {
	if p.data == "" || p.revision[schedule.Volume] == schedule.SharedVolume && o.service.name != p.service.name {
		return false
	}
	return strings.TrimPrefix(p.data, p.m.dir) == strings.TrimPrefix(o.data, o.m.dir)
}

// hasData reports whether tasks of a spec have data that keeps them on their node.
func (s *service) hasData(spec schedule.Service) bool {
	return spec.Has(schedule.Volume) || s.replica.hasVolume()
}

// write adds a file of the process to its data.
func (p *process) write() {
	if err := os.WriteFile(filepath.Join(p.data, p.taskID), nil, 0o600); err != nil {
		p.m.w.broken(sim.KeepsData, "%v cannot write: %v", p, err)
	}
}

// finds reports whether the process has the file of another.
func (p *process) finds(o *process) bool {
	_, err := os.Stat(filepath.Join(p.data, o.taskID))
	return err == nil
}

// checkData requires that a process finds what the last one has written to its directory, or to the volume of
// a service that changes its name. It then writes a file of its own.
func (p *process) checkData() {
	renames := p.revision.Has(schedule.Volume) && schedule.OtherName(p.service.name) != ""
	if p.revision[schedule.Volume] != schedule.Directory && !renames {
		return
	}
	if last := p.lastWriter(); last != nil && !p.finds(last) && !last.givenUp() {
		p.m.w.broken(sim.KeepsData, "%v starts without the data of %v", p, last)
	}
	p.write()
}

// lastWriter returns the process that last had p's data, also in a removed service, or nil.
func (p *process) lastWriter() (last *process) {
	for _, s := range p.m.w.services {
		for _, o := range s.processes {
			wrote := o != p && p.sameData(o) && !o.started.IsZero()
			if wrote && (last == nil || o.started.After(last.started)) {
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
