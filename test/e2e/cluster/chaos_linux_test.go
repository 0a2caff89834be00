// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: its faults drop packets with nft(8).

package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/util/loop"
	"satld/test/e2e/internal/harness"
	"satld/test/internal/chaos"
	"satld/test/internal/operator"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
	"satld/test/nettest"
	"satld/test/testutil"
)

var (
	chaosTime     = flag.Duration("chaos", 0, "how long TestChaos starts new schedules; it plays at least one")
	chaosSeed     = flag.Uint64("chaos-seed", 0, "its first seed; 0 takes one from the clock")
	chaosSteps    = flag.String("chaos-steps", "", "files with schedules that it plays instead, separated by spaces")
	chaosClusters = flag.Int("chaos-clusters", 0, "how many schedules it plays at a time; 0 skips it")
)

// TestChaos plays schedules on real daemons, while a client asks every node.
func TestChaos(t *testing.T) {
	if *chaosClusters == 0 {
		t.Skip("make chaos runs it")
	}
	if harness.SkipReason != "" {
		t.Fatal(harness.SkipReason)
	}
	var (
		players sync.WaitGroup
		mu      sync.Mutex
		total   promise.Tally
		slots   = make(chan struct{}, *chaosClusters)
	)
	defer func() { players.Wait(); t.Logf("in all:\n%v", total) }()
	// start returns when there is room for the next schedule.
	slots <- struct{}{}
	start := func(name string, s schedule.Schedule) {
		players.Go(func() {
			defer func() { <-slots }()
			t.Run(name, func(t *testing.T) {
				playChaos(t, s, func(c promise.Tally) { mu.Lock(); defer mu.Unlock(); total.Add(c) })
			})
		})
		slots <- struct{}{}
	}
	for file := range strings.FieldsSeq(*chaosSteps) {
		text, err := os.ReadFile(file)
		nettest.Must(t, err)
		s, err := schedule.Parse(string(text))
		nettest.Must(t, err)
		if chaos.Playable(s).String() != s.String() {
			t.Logf("skipping %s: only the simulation can play it", file)
			continue
		}
		start(filepath.Base(file), s)
	}
	begun := time.Now()
	first := cmp.Or(*chaosSeed, uint64(begun.Unix()))
	for seed := first; *chaosSteps == "" && (seed == first || time.Since(begun) < *chaosTime); seed++ {
		start(fmt.Sprint("seed-", seed), chaos.WithFlushes(chaos.Playable(schedule.Generate(seed))))
	}
}

// chaosPlayer plays one schedule.
type chaosPlayer struct {
	*chaosSite
	commands []schedule.Step // sent since the leader's objects were last read
	doomed   []string        // services that still exist, although the schedule has removed them
	slack    time.Duration
}

func playChaos(t *testing.T, s schedule.Schedule, count func(promise.Tally)) {
	p := &chaosPlayer{chaosSite: newChaosSite(t, s)}
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer func() { // also after a fatal error
		stop()
		clients.Wait()
		p.faults.Wait()
		tally, broken, timeline := p.rec.Finish(p.slack)
		count(tally)
		t.Logf("with a slack of %v:\n%v", p.slack.Round(time.Millisecond), tally)
		if len(broken) > 0 {
			t.Errorf("%d violations, the first at %.2f s: %v", len(broken), broken[0].At.Seconds(), broken[0])
		}
		report := s.String() + "\n" + timeline
		if t.Failed() {
			t.Log("\n" + report)
		}
		nettest.Must(t, os.WriteFile(filepath.Join(t.ArtifactDir(), "timeline"), []byte(report), 0o600))
	}()
	for _, service := range schedule.Services {
		if slices.ContainsFunc(s.Steps, func(step schedule.Step) bool { return step.Service == service }) {
			for i := range p.Nodes {
				clients.Go(func() {
					for loop.Sleep(ctx, time.Second) {
						p.hold(ctx, service, i)
					}
				})
			}
			clients.Go(func() {
				for i := 0; loop.Sleep(ctx, chaos.Tick/time.Duration(len(p.Nodes))); i++ {
					clients.Go(func() { p.request(service, i%len(p.Nodes)) })
				}
			})
		}
	}
	for _, step := range s.Steps {
		p.play(step)
	}
	p.play(schedule.Step{Op: schedule.Settle})
}

func (p *chaosPlayer) play(step schedule.Step) {
	if step.Op == schedule.Wait {
		p.wait(step.For)
		return
	}
	leader := p.observe()
	if step.Peer == schedule.Leader {
		step.Peer = leader
	}
	if step.Node == schedule.Leader {
		step.Node = leader
	} else if tasks := p.rec.Tasks(step); step.Op.OnNode() && step.Node == 0 && len(tasks) > 0 {
		step.Node = tasks[0].Node
	}
	p.rec.Note(step.String())
	if step.Op == schedule.Remove {
		p.doomed = append(p.doomed, step.Service)
	}
	switch {
	case (step.Op == schedule.Create || step.Op == schedule.Update) && slices.Contains(p.doomed, step.Service):
		p.rec.Note("  skipped: the removal of the earlier service has failed")
	case step.Op.OnNode() && step.Node == 0, step.Op.Command() && leader == 0:
		p.rec.Note("  skipped: no such node, or no leader")
	case step.Op == schedule.Alarm, step.Op == schedule.Recovery:
		p.rec.Note("  skipped: there is no webhook")
	case step.Op == schedule.Settle:
		p.settle()
	case step.Op == schedule.Expect:
		p.wait(chaos.Window)
		if err := p.rec.Expect(step); err != nil {
			p.rec.Break(sim.Expected, err)
		}
	case step.Op == schedule.Try:
		p.try(step)
	case step.Op.Command():
		p.command(leader, step)
	case step.Op == schedule.Flush:
		p.flush(step.Node)
	case step.Op.OnTasks():
		p.rec.Harm(step)
	default:
		p.harm(step)
	}
}

func (p *chaosPlayer) wait(d time.Duration) {
	end := time.Now().Add(d)
	for time.Until(end) > time.Second {
		time.Sleep(time.Second)
		p.observe()
	}
	time.Sleep(time.Until(end))
}

// observe records the leader's specs, and returns the leader, or 0.
func (p *chaosPlayer) observe() schedule.Node {
	p.slack = max(p.slack, testutil.Scaled(250*time.Millisecond))
	for i, d := range p.Nodes {
		n := schedule.Node(i + 1)
		if p.rec.Away(n) || !p.Leads(i) {
			continue
		}
		services, errServices := listOf[swarm.Service](d, "/services")
		nodes, errNodes := listOf[swarm.Node](d, "/nodes")
		if err := errors.Join(errServices, errNodes); err != nil {
			p.rec.Note("  " + err.Error())
			continue
		}
		nettest.Must(p.T, p.rec.Intend(services, nodes, p.commands))
		p.commands = nil
		p.doomed = slices.DeleteFunc(p.doomed, func(name string) bool {
			return !slices.ContainsFunc(services, func(s swarm.Service) bool { return s.Spec.Name == name })
		})
		return n
	}
	return 0
}

func listOf[T any](d *harness.Daemon, path string) (list []T, err error) {
	data, err := d.Get(path)
	if err == nil {
		err = json.Unmarshal(data, &list)
	}
	return list, err
}

// chaosPatience is how long the operator waits for an answer.
const chaosPatience = 30 * time.Second

// command sends a step to the leader. It may refuse it, but a schedule has no invalid spec.
func (p *chaosPlayer) command(leader schedule.Node, step schedule.Step) {
	if step.Op == schedule.MoveVolume {
		defer p.rec.Begin(step)()
	}
	ctx, cancel := context.WithTimeout(p.T.Context(), chaosPatience)
	defer cancel()
	err := p.operator(leader).Do(ctx, step)
	if err != nil {
		p.rec.Note("  " + err.Error())
	}
	if r, ok := errors.AsType[*operator.Refusal](err); !ok || r.Status >= http.StatusInternalServerError {
		p.commands = append(p.commands, step)
	} else if r.Status == http.StatusBadRequest && (step.Op == schedule.Create || step.Op == schedule.Update) {
		p.T.Fatalf("%v: %v", step, err)
	}
	p.observe()
}

// try probes a service's tasks once. A worker or a new manager may refuse that, but each node must answer.
func (p *chaosPlayer) try(step schedule.Step) {
	tasks := p.rec.Tasks(step)
	if len(tasks) == 0 || p.rec.Away(step.Node) {
		p.rec.Note("  skipped: no task, or no daemon")
		return
	}
	ctx, cancel := context.WithTimeout(p.T.Context(), operator.TrialLimit+chaosPatience)
	defer cancel()
	o := p.operator(step.Node)
	trial, err := o.Try(ctx, step.Service, tasks[0].Revision)
	for _, t := range trial.Tasks {
		p.rec.Note(fmt.Sprintf("  %s: %s%+v", t.Name, t.Error, t.Probes))
	}
	var counted []string
	if err == nil {
		counted, err = o.CountedTrials(ctx, step.Service)
	}
	switch {
	case counted != nil:
		p.rec.Break(sim.Tried, fmt.Errorf("%v counts for the health of %v", step, counted))
	case ctx.Err() != nil:
		p.rec.Break(sim.Tried, fmt.Errorf("%v gets no answer", step))
	case err != nil:
		p.rec.Note("  " + err.Error())
	}
}

// settle waits until the faults have ended, and each service is as desired or has a true reason.
func (p *chaosPlayer) settle() {
	const (
		convergence = 6 * time.Minute  // covers a drain's deadline, and slots that each wait a minute for a node
		steadiness  = 12 * time.Second // longer than a restart delay and a probe
	)
	for p.rec.Faulty() {
		p.wait(2 * time.Second)
	}
	for begun, unsettled := time.Now(), time.Now(); time.Since(unsettled) < steadiness; time.Sleep(2 * time.Second) {
		if err := p.settled(); err != nil {
			if unsettled = time.Now(); time.Since(begun) > convergence {
				p.rec.Break(sim.Converges, err)
				p.T.FailNow()
			}
		}
	}
}

func (p *chaosPlayer) settled() error {
	leader := p.observe()
	if leader == 0 {
		return errors.New("there is no leader")
	}
	ctx, cancel := context.WithTimeout(p.T.Context(), chaosPatience)
	defer cancel()
	status, err := p.operator(leader).Status(ctx)
	if err != nil {
		return err
	}
	return p.rec.Settled(status)
}
