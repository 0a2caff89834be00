// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"slices"
	"syscall"
	"time"

	dockerevents "github.com/docker/docker/api/types/events"

	"satld/healthcheck"
	"satld/internal/host/oom"
	"satld/internal/util/loop"
	"satld/jail"
)

// noteInterval is the time between two looks for what is wrong with containers that run on.
const noteInterval = 5 * time.Second

// fileLooks is how many of these looks pass between two at a task's open files, while it has enough.
const fileLooks = 3

// watchTasks records what is wrong with containers that run on, until the daemon stops.
func (s *supervisor) watchTasks() {
	var short map[*Container]bool // of open files, at the last look
	var grown map[*Container]growth
	for look := 1; loop.Sleep(s.bg.ctx, noteInterval); look++ {
		wasShort, hadGrown := short, grown
		short, grown = make(map[*Container]bool), make(map[*Container]growth)
		var ids []string
		running := make(map[string]*Container)
		for _, c := range s.registry.all() {
			rec := c.record()
			if !rec.State.Live() {
				continue
			}
			if rec.TaskID != "" {
				s.noteRedirect(c)
				s.reports.noteStall(c)
				grown[c] = s.notePinned(c, hadGrown[c])
				if look%fileLooks == 0 || wasShort[c] || rec.FileLimit > 0 {
					short[c] = s.noteFileLimit(c, s.runtime.FileLimitReached(s.bg.ctx, rec.RuntimeID()), wasShort[c])
				}
			}
			ids, running[rec.RuntimeID()] = append(ids, rec.RuntimeID()), c
		}
		if len(ids) == 0 {
			continue
		}
		for id, kills := range s.runtime.MemoryKills(ids) {
			s.noteOOMKills(running[id], kills)
		}
	}
}

// noteFileLimit records that a task has reached a limit of open files, or with 0 that it has not. It takes two looks
// in a row, so that a burst of clients is no problem. It reports whether the limit is reached.
func (s *supervisor) noteFileLimit(c *Container, limit uint64, before bool) bool {
	if limit != c.record().FileLimit && (limit == 0 || before) {
		s.records.updateAsync(c, func(r *Record) { r.FileLimit = limit })
	}
	return limit > 0
}

// noteOOMKills publishes an event if the number of a container's killed processes has grown.
func (s *supervisor) noteOOMKills(c *Container, kills oom.Kills) {
	c.oomEvents.Lock()
	defer c.oomEvents.Unlock()
	rec := c.record()
	if kills.Count == rec.OOMKills || !rec.State.Live() {
		return
	}
	s.records.updateAsync(c, func(r *Record) { r.OOMKills, r.NodeShort = kills.Count, kills.NodeShort })
	if kills.Count < rec.OOMKills {
		return
	}
	if kills.NodeShort {
		s.shortage.Record(time.Now())
	}
	s.log.with(rec).Warn("process of container killed for memory", "kills", kills.Count, "node_short", kills.NodeShort)
	s.events.publish(rec, dockerevents.ActionOOM)
}

// unseenKill reports whether an exit tells of a kill for memory beyond those that had their events while the container ran.
func unseenKill(rec Record, exit jail.Exit) bool {
	if exit.Kills.Count > 0 {
		return exit.Kills.Count > rec.OOMKills
	}
	return exit.OOMKilled && (rec.OOMKills == 0 || exit.Code == 128+int(syscall.SIGKILL)) // its shim does not count them
}

// noteRedirect records whether any of the last results of a task's probes is a redirect that passes. The first
// such status stays, so that an application whose answers vary causes no stream of reports.
func (s *supervisor) noteRedirect(c *Container) {
	rec := c.record()
	if rec.TaskID == "" {
		return
	}
	var log []healthcheck.Result
	for _, h := range s.probes.current(c) {
		log = append(log, h.Log...)
	}
	switch i := slices.IndexFunc(log, func(r healthcheck.Result) bool { return r.Passed() && r.Redirect() != 0 }); {
	case i >= 0 && rec.Redirect == 0:
		s.records.updateAsync(c, func(r *Record) { r.Redirect = log[i].Redirect() })
	case i < 0 && rec.Redirect != 0 && len(log) >= healthcheck.MaxLog:
		s.records.updateAsync(c, func(r *Record) { r.Redirect = 0 })
	}
}
