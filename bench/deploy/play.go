// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"fmt"
	"log"
	"slices"
	"sync"
	"time"

	"satld/test/loadgen"
)

const (
	rate = 100 // requests a second on each route
	// calm is how long only the new release must have answered before an event is over.
	calm         = 2 * time.Second
	commandLimit = 20 * time.Minute
	settleLimit  = 2 * time.Minute
)

// play deploys a project, measures its events and removes it.
func play(ctx context.Context, o options, p project, name string) ([]row, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s := site{p, o, name}
	watched := &tasks{running: map[string]bool{}}
	go func() { cancel(watched.follow(ctx, s.host(), name)) }()
	routes, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	var all []row
	for _, e := range p.events {
		rows, err := measure(ctx, s, e, routes, watched)
		if err != nil {
			return all, fmt.Errorf("%s: %w", e, err)
		}
		log.Printf("%s: %s took %s", name, e, seconds(rows[0].command))
		all = append(all, rows...)
	}
	if err := s.remove(ctx); err != nil {
		return all, err
	}
	return all, await(ctx, "the tasks have ended", func() bool { return watched.sighting().running == 0 })
}

// measure plays one event under load, and returns a row for each route.
func measure(ctx context.Context, s site, e event, routes []route, watched *tasks) ([]row, error) {
	ctx, cancel := context.WithTimeout(ctx, commandLimit)
	defer cancel()
	if err := s.writeFile(e); err != nil {
		return nil, err
	}
	watched.reset()
	loadCtx, stopLoad := context.WithCancel(ctx)
	defer stopLoad()
	var wg sync.WaitGroup
	logs := make([]answerLog, len(routes))
	for i, r := range routes {
		load := loadgen.Config{Addr: r.addr, Dial: r.dial, Path: "/release", Rate: rate, Timeout: s.limit, Ended: logs[i].add}
		wg.Go(func() { loadgen.Run(loadCtx, load) })
	}

	begun := time.Now()
	if _, err := execute(ctx, s.command(e)); err != nil {
		return nil, err
	}
	took := time.Since(begun)
	err := await(ctx, "only the tasks of "+e.release()+" run and answer", func() bool {
		for i := range logs {
			if !settled(logs[i].all(), e.release()) {
				return false
			}
		}
		return watched.sighting().running == s.replicas
	})
	if err != nil {
		return nil, err
	}
	stopLoad()
	wg.Wait()

	seen := watched.sighting()
	var rows []row
	for i, r := range routes {
		f := evaluate(logs[i].all(), e, begun)
		f.command, f.mostTasks = took, seen.most
		if !seen.firstPass.IsZero() {
			f.firstPass = seen.firstPass.Sub(begun)
		}
		rows = append(rows, row{key{s.server, s.replicas, e, s.system, r.name}, f})
	}
	return rows, nil
}

func await(ctx context.Context, what string, done func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, settleLimit)
	defer cancel()
	for !done() {
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait until %s: %w", what, context.Cause(ctx))
		case <-time.After(100 * time.Millisecond):
		}
	}
	return nil
}

// answerLog collects the answers of one route in the order of their arrival.
type answerLog struct {
	mu      sync.Mutex
	answers []answer
}

func (l *answerLog) add(begun time.Time, body string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.answers = append(l.answers, answer{begun: begun, ended: time.Now(), release: body, err: err})
}

func (l *answerLog) all() []answer {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.answers)
}
