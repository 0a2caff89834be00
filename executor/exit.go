// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"time"

	dockerevents "github.com/docker/docker/api/types/events"

	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/jail"
)

// unknownExit is the exit of a container whose end was not observed.
var unknownExit = jail.Exit{Code: -1}

// handleExit cleans up after the main process has ended. The task is reported as ended when
// none of its processes is left, before its jail, root and interfaces are removed: a dying
// jail may hold them for minutes.
func (s *supervisor) handleExit(c *Container, id string, exit jail.Exit) {
	if exit.At.IsZero() {
		exit.At = time.Now()
	}
	rec := c.record()
	log := s.log.with(rec)
	// Whatever the exit code is, the container would still run without the shutdown, in which
	// satld or the init system has stopped it.
	rebooted := rec.Boot != "" && s.boot != "" && rec.Boot != s.boot || rec.StoppedForShutdown()
	if rebooted {
		c.setError(condition.TextMachineRestarted)
	}
	if exit.Kills.NodeShort && exit.Kills.Count > rec.OOMKills {
		s.shortage.Record(exit.At)
	}
	s.probes.stop(c)
	s.remover.dns.Close(id)
	s.endTraffic(c, exit.At)
	err := s.bg.abandonAfter(killTimeout, func(ctx context.Context) error { return s.runtime.Delete(ctx, id) })
	if err != nil {
		log.Warn("cannot delete ended container; retrying", "err", err)
	}
	if exit.Code > 0 && !rec.Phase.Stops() && !rebooted {
		s.reports.examineCrash(c, exit)
	}
	if len(rec.Required()) > 0 && exit.Code != 0 && !rec.Phase.Stops() && !rebooted {
		s.awaitOutage(s.bg.ctx, c)
	}
	alone := !rebooted && c.restartable() && s.askLeader(s.bg.ctx, "", false).err != nil
	c.oomEvents.Lock()
	killed := unseenKill(c.record(), exit)
	err = c.end(exit, rebooted, alone)
	c.oomEvents.Unlock()
	if err != nil {
		log.Error("container ended in an unexpected state", "err", err)
	}
	s.records.saveAsync(c)
	c.mu.Lock()
	c.pid = 0
	c.mu.Unlock()
	if killed {
		s.events.publish(rec, dockerevents.ActionOOM)
	}
	if !rec.Phase.Stops() && !rebooted && c.record().Outage.Service == "" && (exit.Code != 0 || rec.OwesPass() || rec.Failure() != "") {
		s.reports.reportFailure(c, "")
	}
	// Clients inspect the container on this event, so it follows the change of state. It is
	// published before a waiting stop returns.
	s.events.publish(rec, dockerevents.ActionDie, "exitCode", fmt.Sprint(exit.Code))
	for _, e := range c.record().Endpoints {
		s.events.network(dockerevents.ActionDisconnect, s.networks, e.NetworkID, rec.ID)
	}
	if c.signalled.Load() {
		s.events.publish(rec, dockerevents.ActionStop)
	}
	c.mu.Lock()
	loop.CloseOnce(c.done)
	c.renewBegan()
	c.mu.Unlock()
	log.Info("container ended", "exit_code", exit.Code, "oom_killed", exit.OOMKilled)
	if c.record().State == Restarting {
		s.bg.Go(func() { s.restartWhenDue(c) })
	}
	s.remover.cleanUp(c, id)
}

// end records how a run ended, and whether the container waits for a restart. alone means that no leader answers.
func (c *Container) end(exit jail.Exit, rebooted, alone bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.changed.Notify()
	r := &c.rec
	c.exit.code = exit.Code
	r.Finished, r.ExitCode, r.OOMKilled = exit.At, exit.Code, exit.OOMKilled
	r.NodeShort = exit.Kills.NodeShort
	r.ReleasePorts()
	r.ManuallyStopped = r.ManuallyStopped || !rebooted && r.TaskID == "" && r.EndedBySignal()
	to := Exited
	if r.PlanRestart(exit.At.Sub(r.Started), rebooted, time.Now()) || alone && r.PlanAlone(time.Now()) {
		to = Restarting
	}
	state, err := r.State.Advance(to)
	r.State = state
	return err
}

// setError records why the container ended, or why that is unknown. It is saved with the exit.
func (c *Container) setError(why string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rec.Error = why
}
