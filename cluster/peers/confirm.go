// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"satld/internal/util/loop"
)

// Receipt is a node's answer to a report that its packet filter now holds.
type Receipt struct {
	// Wanted has the report's tasks with a stage that should still serve, according to the
	// store as that node knows it.
	Wanted []string
}

// Receipt returns the receipt for a report, from a node whose packet filter holds the directory.
func (s Items) Receipt(r Report) Receipt {
	var receipt Receipt
	for id, stage := range r.Stages {
		if e := s[Key{KindEntry, id}].Entry; e != nil && e.ShouldServe() && stage != "" {
			receipt.Wanted = append(receipt.Wanted, id)
		}
	}
	return receipt
}

// ErrCannotConfirm is the error of Confirmer.Send for a node that is not worth waiting for: it
// is out of reach, or has only just started.
var ErrCannotConfirm = errors.New("node cannot confirm reports")

const (
	// catchUpLimit is how long Confirm waits for a node's copy of the store, which may never
	// change: if its disk is full, or it reaches no manager.
	catchUpLimit = 10 * time.Second
	catchUpRetry = 50 * time.Millisecond
	// A receipt is overdue after firstOverdue, and again after each nextOverdue.
	firstOverdue = 500 * time.Millisecond
	nextOverdue  = 5 * time.Second
)

// Confirmer waits until the packet filters of all nodes hold this node's report.
type Confirmer struct {
	// Report returns the current report.
	Report func() Report
	// Nodes returns the nodes that can be expected to answer, including this one, and a
	// channel that is closed when they may have changed.
	Nodes func() ([]Peer, <-chan struct{})
	// Send sends a report to a node, and waits for the receipt.
	Send func(ctx context.Context, p Peer, r Report) (Receipt, error)
	// Overdue is Observer.Doubt; optional. It gets the IDs of the nodes whose receipts take long.
	Overdue func(ctx context.Context, nodes []string)

	once  sync.Once
	turn  chan struct{} // capacity 1: held during a round, and guards last
	begun atomic.Uint64 // the number of rounds so far
	last  round
}

// round is the result of sending one report to all nodes.
type round struct {
	number   uint64
	receipts map[string]Receipt // by node ID
	err      error
}

// Confirm returns when the packet filter of every reachable node holds the current report, or
// when ctx is done. Concurrent calls share their requests.
//
// A node that has not yet seen the decision to stop a task may not know its successor either,
// which the store got first. So Confirm also waits until every node has seen that decision, for
// the tasks that have a stage. If none has, the task was stopped on this node and has no successor.
// To leave no gap in any pool, give a task its stage and confirm that before withdrawing it.
func (c *Confirmer) Confirm(ctx context.Context) error {
	if nodes, _ := c.Nodes(); len(nodes) < 2 {
		return nil
	}
	stopping := slices.Collect(maps.Keys(c.Report().Stages))
	var limit time.Time
	for {
		r := c.nextRound(ctx)
		behind := r.behind(stopping)
		if r.err != nil || len(behind) == 0 {
			return r.err
		}
		if limit.IsZero() {
			limit = time.Now().Add(catchUpLimit)
		}
		if !loop.Sleep(ctx, catchUpRetry) || time.Now().After(limit) {
			return errors.Join(fmt.Errorf("the cluster's state is out of date on node %s", strings.Join(behind, ", ")), ctx.Err())
		}
	}
}

// behind returns the nodes that want one of the tasks to serve, although another node does not.
func (r round) behind(tasks []string) []string {
	var behind []string
	for _, task := range tasks {
		var wanting []string
		for node, receipt := range r.receipts {
			if slices.Contains(receipt.Wanted, task) {
				wanting = append(wanting, node)
			}
		}
		if len(wanting) < len(r.receipts) {
			behind = append(behind, wanting...)
		}
	}
	slices.Sort(behind)
	return slices.Compact(behind)
}

// nextRound returns the result of a round that began after the call.
func (c *Confirmer) nextRound(ctx context.Context) round {
	c.once.Do(func() { c.turn = make(chan struct{}, 1) })
	before := c.begun.Load()
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return round{err: fmt.Errorf("an earlier report is not confirmed yet: %w", ctx.Err())}
	}
	if c.last.number > before {
		return c.last
	}
	r := round{number: c.begun.Add(1)}
	if r.receipts, r.err = c.sendToAll(ctx); ctx.Err() == nil { // other callers may have more time
		c.last = r
	}
	return r
}

// sendToAll collects the receipts for the current report. It gives up on a node as soon as Nodes
// no longer has it.
func (c *Confirmer) sendToAll(ctx context.Context) (receipts map[string]Receipt, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		node    string
		receipt Receipt
		err     error
	}
	report := c.Report()
	nodes, changed := c.Nodes()
	results, waiting := make(chan result, len(nodes)), make(map[string]bool, len(nodes))
	for _, p := range nodes {
		waiting[p.ID] = true
		go func() {
			receipt, err := c.Send(ctx, p, report)
			results <- result{p.ID, receipt, err}
		}()
	}
	receipts = make(map[string]Receipt, len(nodes))
	overdue := time.NewTimer(firstOverdue)
	defer overdue.Stop()
	for len(waiting) > 0 {
		select {
		case <-overdue.C:
			if c.Overdue != nil {
				c.Overdue(ctx, slices.Collect(maps.Keys(waiting)))
				overdue.Reset(nextOverdue)
			}
		case res := <-results:
			if res.err == nil {
				receipts[res.node] = res.receipt
			} else if waiting[res.node] && !errors.Is(res.err, ErrCannotConfirm) {
				err = errors.Join(err, fmt.Errorf("node %s: %w", res.node, res.err))
			}
			delete(waiting, res.node)
		case <-changed:
			nodes, changed = c.Nodes()
			maps.DeleteFunc(waiting, func(id string, _ bool) bool {
				return !slices.ContainsFunc(nodes, func(p Peer) bool { return p.ID == id })
			})
		}
	}
	return receipts, err
}
