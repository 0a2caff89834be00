// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"context"
	"errors"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/model/deploys"
	"satld/internal/model/stacks"
	"satld/internal/util/fault"
	"satld/orchestrator"
)

// errRehearsed aborts a transaction that has only checked its writes.
var errRehearsed = errors.New("the transaction was a rehearsal")

// refusal is the error of writes that the store's rules do not allow. Unlike a lost quorum, it does not pass.
type refusal struct {
	error
	deploy string // its ID
	items  []*deploys.Item
}

// runDeploy answers rpc.CallRunDeploy.
func (c *control) runDeploy(ctx context.Context, _ string, in deploys.Request) (satl.DeployStatus, error) {
	if in.Deploy == nil {
		return satl.DeployStatus{}, fault.Invalid("the request has no deploy")
	}
	release, err := c.limited.turns.alone(ctx)
	if err != nil {
		return satl.DeployStatus{}, err
	}
	r := deployRunner{store: c.store}
	d := in.Deploy
	if in.Report == nil {
		err = r.start(ctx, d)
	} else {
		d, err = r.proceed(ctx, in)
	}
	release()
	if refused := new(refusal); errors.As(err, refused) {
		err = refused.error
	}
	if err != nil {
		return satl.DeployStatus{}, err
	}
	c.cleanUp(r.removed...)
	return d.Status(), nil
}

// deployRunner performs the transactions of one request.
type deployRunner struct {
	store   *store.MemoryStore
	tx      store.Tx
	now     time.Time
	removed []string // IDs of services
}

func (r *deployRunner) update(do func() error) error {
	return r.store.Update(func(tx store.Tx) error {
		r.tx, r.now, r.removed = tx, time.Now(), nil
		return do()
	})
}

func (r *deployRunner) stackOf(d *deploys.Deploy) *stacks.Stack {
	return stacks.Read(r.tx, orchestrator.Revisions, d.Stack, r.now)
}

// start begins a deploy, unless any of its writes would be refused, also a later one.
func (r *deployRunner) start(ctx context.Context, d *deploys.Deploy) error {
	err := r.update(func() error {
		if err := r.write(ctx, d, d.Items); err != nil {
			return err
		}
		return errRehearsed
	})
	if !errors.Is(err, errRehearsed) {
		return err
	}
	return r.update(func() error { return r.begin(ctx, d) })
}

func (r *deployRunner) begin(ctx context.Context, d *deploys.Deploy) error {
	stack := r.stackOf(d)
	if err := stack.Admit(stacks.Step{Undoes: d.Base}); err != nil { // a rollback was planned for that release
		return err
	}
	superseded, err := stack.Plan(d)
	if err != nil {
		return err
	}
	if err := noteRestorations(r.tx, d); err != nil {
		return err
	}
	for _, name := range d.Abandons {
		if err := orchestrator.AbandonMigration(r.tx, stack.Mark(name).ID, r.now); err != nil {
			return err
		}
	}
	for _, old := range superseded {
		if err := old.Save(r.tx); err != nil {
			return err
		}
	}
	if err := r.advance(ctx, stack, d, deploys.Report{}); err != nil {
		return err
	}
	return d.Save(r.tx)
}

// proceed acts on a report. If a write is refused, it records that instead, so that the deploy comes to an end.
func (r *deployRunner) proceed(ctx context.Context, in deploys.Request) (*deploys.Deploy, error) {
	d, err := r.edit(in.Deploy, func(stack *stacks.Stack, d *deploys.Deploy) error {
		if err := r.advance(ctx, stack, d, *in.Report); err != nil {
			return err
		}
		if d.Atomic && d.State == satl.DeployFailed {
			return r.undo(ctx, d)
		}
		return nil
	})
	var refused refusal
	if !errors.As(err, &refused) || ctx.Err() != nil {
		return d, err
	}
	return r.edit(in.Deploy, func(stack *stacks.Stack, d *deploys.Deploy) error {
		if refused.deploy != d.ID { // it cannot be undone
			err := r.advance(ctx, stack, d, *in.Report)
			d.Reason = refused.Error()
			return err
		}
		for _, it := range refused.items {
			d.Item(it.Name).DeployVerdict = satl.DeployVerdict{Result: satl.ResultFailed, Text: "not deployed: " + refused.Error()}
		}
		return nil
	})
}

// edit changes a running deploy, if it still is as its watcher has seen it.
func (r *deployRunner) edit(seen *deploys.Deploy, change func(*stacks.Stack, *deploys.Deploy) error) (d *deploys.Deploy, _ error) {
	err := r.update(func() (err error) {
		d, err = deploys.Get(r.tx, seen.Stack, seen.ID)
		if err != nil || d.Version != seen.Version {
			return err
		}
		stack := r.stackOf(d)
		if why := stack.Overtaken(d); why != "" {
			d.End(satl.DeploySuperseded, why)
		} else if err := change(stack, d); err != nil {
			return err
		}
		return d.Save(r.tx)
	})
	return d, err
}

// advance writes the services whose turn has come.
func (r *deployRunner) advance(ctx context.Context, stack *stacks.Stack, d *deploys.Deploy, report deploys.Report) error {
	if err := stack.Save(r.tx); err != nil { // it pins the revisions that are about to be replaced
		return err
	}
	due, _ := d.Advance(report, r.now)
	if err := r.write(ctx, d, due); err != nil {
		return err
	}
	stack.Note(d, due)
	return stack.Save(r.tx)
}

// undo begins the rollback of an atomic deploy that has failed.
func (r *deployRunner) undo(ctx context.Context, d *deploys.Deploy) error {
	plan, err := r.stackOf(d).PlanUndo(d)
	if err != nil {
		return refusal{error: err}
	}
	back := plan.Deploy(d.Stack, true)
	back.Undoes, d.Undo = true, back.ID
	if err := d.Save(r.tx); err != nil { // or its own rollback would supersede it
		return err
	}
	return r.begin(ctx, back)
}

func (r *deployRunner) write(ctx context.Context, d *deploys.Deploy, items []*deploys.Item) error {
	if len(items) == 0 {
		return nil
	}
	w := stackWriter{tx: r.tx, now: r.now}
	w.Step, w.specs = stacks.StepOf(d, items)
	for _, spec := range w.specs {
		w.names = append(w.names, spec.Annotations.Name)
	}
	for _, it := range items {
		if it.Renamed {
			w.renamed = append(w.renamed, it.Name)
		}
	}
	if err := w.writeAll(ctx); err != nil {
		return refusal{err, d.ID, items}
	}
	r.removed = append(r.removed, w.removed...)
	return nil
}
