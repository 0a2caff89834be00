// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	dockerevents "github.com/docker/docker/api/types/events"

	"satld/executor/internal/record"
	"satld/healthcheck"
	"satld/internal/host/oom"
	"satld/internal/host/program"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/jail"
)

// supervisor starts containers, acts on their health, stops them, and records how they ended.
type supervisor struct {
	runtime      Runtime
	images       Images
	networks     Networks
	leader       Leader
	jailFirst    bool
	boot         string
	records      *recordStore
	backends     *backends
	probes       *probes
	registry     *registry
	reports      *reporter
	specs        *specWriter
	networkSetup *networkSetup
	remover      *remover
	restarts     chan struct{} // holds a token for each start by a restart policy
	volumes      *containerVolumes
	shortage     oom.Shortage
	bg           *background
	events       eventLog
	log          logger
}

// start mounts the container's root while it attaches its networks, and then starts it in the
// runtime: the first process needs its address and routes. A failed start is undone, and can be
// repeated. files are a task's secrets and configs, which no record contains.
func (s *supervisor) start(ctx context.Context, c *Container, files []jail.File) error {
	if err := c.acquire(ctx); err != nil {
		return err
	}
	defer c.release()
	switch c.record().State {
	case Running, Restarting:
		return nil
	case Paused:
		return fault.Conflict("cannot start a paused container, try unpause instead")
	case Removing, Dead:
		return fault.Conflict("container %s is being removed", record.ShortID(c.id))
	}
	if s.shuttingDown() {
		return errShuttingDown
	}
	c.change((*Record).ResetRestarts)
	return s.startAcquired(ctx, c, files)
}

// startAcquired starts a container that does not run. The caller has acquired it.
func (s *supervisor) startAcquired(ctx context.Context, c *Container, files []jail.File) (err error) {
	if err := s.registry.reservePorts(c); err != nil {
		return errors.Join(err, s.startFailed(c, err))
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.undoStart(c, err))
		}
	}()
	c.starting.Store(true)
	defer c.starting.Store(false)
	for try := 1; ; try++ {
		if err = s.newRun(c); err != nil {
			return err
		}
		if err = s.tryStart(ctx, c, files); !errors.Is(err, jail.ErrCreateInterrupted) || try == startAttempts {
			return err
		}
		s.log.with(c.record()).Warn("container not created; retrying", "err", err)
		delErr := s.bg.bounded(killTimeout, func(ctx context.Context) error { return s.remover.deleteRun(ctx, c.runtimeID()) })
		if delErr != nil {
			return errors.Join(err, delErr)
		}
	}
}

// startAttempts is how often a start is attempted if the runtime is interrupted while it
// creates the container (jail.ErrCreateInterrupted).
const startAttempts = 3

// tryStart makes one attempt at a start.
func (s *supervisor) tryStart(ctx context.Context, c *Container, files []jail.File) error {
	var (
		mounting sync.WaitGroup
		root     string
		rootErr  error
	)
	mounting.Go(func() { root, rootErr = s.mountRoot(ctx, c) })
	netns, err := s.prepareNetworks(ctx, c)
	mounting.Wait()
	if err := cmp.Or(rootErr, err); err != nil {
		return err
	}
	if err := s.volumes.provide(ctx, c, root); err != nil {
		return err
	}
	if err := s.volumes.provideSources(ctx, c); err != nil {
		return err
	}
	if err := s.volumes.renewPristine(ctx, c, root); err != nil {
		return err
	}
	if err := s.volumes.notePristine(ctx, c); err != nil {
		return err
	}
	s.volumes.noteBaseline(ctx, c)
	rec, created, err := s.volumes.mount(ctx, c.record())
	if err != nil {
		return err
	}
	pid, err := s.createInRuntime(ctx, rec, root, netns, files)
	created()
	if err != nil {
		return err
	}
	if err := s.volumes.notePristine(ctx, c); err != nil {
		return err
	}
	if err := s.backends.announce(ctx, rec); err != nil {
		return err
	}
	started, err := s.runtime.Start(ctx, rec.RuntimeID())
	if err != nil {
		return err
	}
	return s.started(ctx, c, pid, started, false)
}

func (s *supervisor) mountRoot(ctx context.Context, c *Container) (string, error) {
	rec := c.record()
	root, err := s.images.Mount(ctx, rec.ImageID, c.id)
	if err != nil {
		return "", fmt.Errorf("mount root of container %s: %w", rec.Name, err)
	}
	c.change(func(r *Record) { r.Root = root })
	return root, nil
}

// prepareNetworks gives the container its addresses and, on Linux, the network namespace that it
// will join. netns is "" if it gets none of its own.
func (s *supervisor) prepareNetworks(ctx context.Context, c *Container) (netns string, err error) {
	rec, err := s.networkSetup.attach(ctx, c)
	switch {
	case err != nil:
		return "", err
	case rec.Host, rec.HostConfig.NetworkMode.IsContainer():
	case s.jailFirst:
		// The container's /etc/hosts needs the addresses before the jail is attached.
		_, err = s.networks.Lease(ctx, rec.RuntimeID(), rec.Places())
	default:
		netns, _, err = s.networks.Attach(ctx, rec.RuntimeID(), rec.Places())
	}
	if err != nil {
		return "", fmt.Errorf("attach container %s to its networks: %w", rec.Name, err)
	}
	return netns, nil
}

// newRun resets the fields that belong to one run, and names the new run.
func (s *supervisor) newRun(c *Container) error {
	c.mu.Lock()
	before := c.rec.RuntimeID()
	if c.rec.State == Exited || c.rec.State == Restarting {
		c.newRun()
		c.rec.EndRun()
	}
	if s.jailFirst {
		c.rec.Run++
	}
	rec := c.rec
	c.mu.Unlock()
	if !s.jailFirst && (rec.TaskID != "" || len(rec.Ports) == 0) {
		return nil
	}
	// Save that before anything runs. After a crash, the next daemon must not reuse the name of
	// the jail, and must know which ports are taken.
	if err := s.records.save(c); err != nil {
		return err
	}
	if before != rec.RuntimeID() {
		s.bg.Go(func() { s.remover.deleteEarlierRun(c, before) })
	}
	return nil
}

// createInRuntime creates the container. A jail has a network stack of its own: it is created with
// its first process waiting, and then gets its interfaces.
func (s *supervisor) createInRuntime(ctx context.Context, rec Record, root, netns string, files []jail.File) (pid int, err error) {
	if !rec.Host && rec.HostConfig.NetworkMode.IsContainer() {
		if netns, err = s.networkSetup.sharedNetns(rec); err != nil {
			return 0, err
		}
	}
	spec, err := s.specs.runtimeSpec(rec, root, netns)
	if err != nil {
		return 0, err
	}
	spec.Files = files
	if c, ok := s.registry.byID(rec.ID); ok {
		spec.Attached = c.attaching.Load() > 0
	}
	if spec.Sharing, err = s.registry.sharing(rec.HostConfig); err != nil {
		return 0, err
	}
	if pid, err = s.runtime.Create(ctx, spec); err != nil {
		if rec.TaskID != "" { // its error goes to incidents, notifications and the log
			err = program.Mask(err, rec.Args)
		}
		return 0, err
	}
	if s.jailFirst && !rec.Host {
		if _, _, err := s.networks.Attach(ctx, rec.RuntimeID(), rec.Places()); err != nil {
			return 0, fmt.Errorf("attach jail of container %s to its networks: %w", rec.Name, err)
		}
	}
	return pid, s.specs.dns.Open(ctx, rec, pid, netns)
}

// undoStart undoes a failed start. What cannot be undone at once is retried in the background.
func (s *supervisor) undoStart(c *Container, cause error) error {
	if errors.As(cause, new(*jail.StartError)) {
		s.reports.examineStart(c, cause)
	}
	err, id := s.startFailed(c, cause), c.runtimeID()
	undoErr := s.bg.bounded(killTimeout, func(ctx context.Context) error {
		return errors.Join(s.backends.traffic.Remove(ctx, c.id), s.remover.deleteRun(ctx, id), s.images.Unmount(ctx, c.id), s.volumes.unmount(ctx, c.record()))
	})
	if undoErr != nil {
		s.log.with(c.record()).Warn("cannot undo failed start; retrying", "err", undoErr)
		s.bg.Go(func() { s.remover.cleanUp(c, id) })
	}
	return err
}

// startFailed records why a start failed, and frees the ports reserved for it.
func (s *supervisor) startFailed(c *Container, cause error) error {
	c.mu.Lock()
	loop.CloseOnce(c.began) // clients waiting to attach learn that there is nothing to attach to
	c.renewBegan()
	c.mu.Unlock()
	return s.records.update(c, func(r *Record) {
		r.Error, r.ExitCode = cause.Error(), startExitCode(cause)
		r.ReleasePorts()
	})
}

// startExitCode returns the exit code shown for a failed start: Docker's 126 or 127 if the
// command cannot be run, otherwise 128.
func startExitCode(err error) int {
	if failed := new(jail.StartError); errors.As(err, &failed) {
		return failed.ExitCode
	}
	return 128
}

// started records that the main process runs, and begins to supervise it. adopted means that
// an earlier daemon started it.
func (s *supervisor) started(ctx context.Context, c *Container, pid int, at time.Time, adopted bool) error {
	policy := c.record().Probing()
	if err := s.recordStart(c, pid, at, adopted, policy); err != nil {
		return err
	}
	c.mu.Lock()
	loop.CloseOnce(c.began)
	if c.rec.Phase.Passed() {
		loop.CloseOnce(c.ready)
	}
	rec := c.rec
	c.mu.Unlock()
	log := s.log.with(rec)
	if !adopted {
		log.Info("container started", "pid", pid)
		for _, e := range rec.Endpoints {
			s.events.network(dockerevents.ActionConnect, s.networks, e.NetworkID, rec.ID)
		}
		s.events.publish(rec, dockerevents.ActionStart)
	}
	// The container is in pools and DNS before it is reported as running. A starting task
	// is published too, so that it can resolve names. Adoption does not wait for the
	// packet filter, which still holds the rules of the earlier daemon.
	publishCtx, cancel := context.WithCancel(ctx)
	if adopted {
		cancel()
	}
	s.backends.update(publishCtx, c)
	cancel()
	health := s.newHealthNode(c)
	if rec.Phase.Stops() {
		log.Info("continuing interrupted stop")
		c.mu.Lock()
		c.orders = append(c.orders, recordedStop(rec))
		c.mu.Unlock()
		loop.Nudge(c.wake)
	} else {
		s.probes.watch(c, pid, adopted, health)
	}
	s.bg.Go(func() { s.supervise(c, rec.RuntimeID(), health) })
	return nil
}

// recordStart records that the main process runs.
func (s *supervisor) recordStart(c *Container, pid int, at time.Time, adopted bool, policy healthcheck.Policy) error {
	c.mu.Lock()
	before, to, held := c.rec.State, Running, c.rec.Held
	if before == Paused {
		to = Paused
	}
	c.pid = pid // before the state: a container shown as running has a process
	c.mu.Unlock()
	err := c.advance(to, func(r *Record) {
		if !adopted || r.Started.IsZero() {
			r.Started = at
		}
		if !adopted {
			r.Boot, r.Error = s.boot, "" // an earlier start may have failed
		}
		if r.Held && (!adopted || !r.Phase.Stops()) { // or the earlier daemon has died before it began the client's stop
			r.Held, r.ManuallyStopped = false, false
		}
		if r.ExitCode = 0; before == Restarting {
			r.Alone.Own = r.Alone.Next
		}
		if policy.GatesRunning {
			r.InitVerdicts(policy)
		} else {
			r.Enter(record.PhaseServing, "")
		}
	})
	if adopted { // the record may be wrong, but the container runs
		if err != nil {
			s.log.with(c.record()).Error("adopted container was in an unexpected state", "err", err)
		}
		s.records.saveAsync(c)
		return nil
	}
	if err == nil {
		err = s.records.save(c)
	}
	if err != nil { // a container that cannot be recorded is not left running
		c.mu.Lock()
		c.pid, c.rec.State, c.rec.Held = 0, before, held
		c.mu.Unlock()
	}
	return err
}
