// SPDX-License-Identifier: BSD-2-Clause

package volumeops

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/identity"

	"satld/cluster"
	"satld/cluster/nodeapi"
	"satld/internal/model/condition"
	"satld/internal/model/traits"
	"satld/internal/model/volumeapi"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

const (
	// maxPasses is how often the data is copied before the tasks are stopped.
	maxPasses = 10
	// shortPass is the duration of a pass that is as short as stopping and starting the tasks.
	shortPass = 500 * time.Millisecond
	// staleMove is how long a node may take to learn that an earlier move of the volume has ended,
	// because its leader was lost.
	staleMove = 10 * time.Second
)

// Move moves a volume from one node to another, with the tasks that use it, and the other volumes of
// these tasks. The data is copied in passes while they run; only during the last one they are stopped.
// Move returns when they run again. Once the cluster's store says that a volume has moved, its move is
// completed even if ctx ends or this daemon is killed.
func (o *Operator) Move(ctx context.Context, name, from, to string, report Report) error {
	c := &copier{report: report}
	err := o.prepareMove(ctx, c, name, from, to)
	var tasks replicas
	var stopped time.Time
	if err == nil {
		tasks, stopped, err = o.move(ctx, c)
	}
	if err != nil {
		return fmt.Errorf("move volume %s: %w", name, err)
	}
	report(volumeapi.VolumeProgress{Status: "starting tasks", Bytes: c.bytes})
	if err := tasks.await(ctx, o.Cluster.Store(), report); err != nil {
		return fmt.Errorf("volume %s is on node %s now, but %w", name, c.target.Host(), err)
	}
	done := volumeapi.VolumeProgress{Done: true, Bytes: c.bytes}
	if len(tasks) > 0 {
		done.Down = time.Since(stopped)
	}
	report(done)
	return nil
}

// prepareMove finds what moves, and checks that it can.
func (o *Operator) prepareMove(ctx context.Context, c *copier, name, from, to string) (err error) {
	if c.source, err = o.node(from); err != nil {
		return err
	}
	if c.target, err = o.node(to); err != nil {
		return err
	}
	names, tasks, err := o.together(ctx, c, name)
	if err != nil {
		return err
	}
	if from == to {
		return errdefs.ErrInvalidArgument.WithMessage("it is already on that node")
	}
	if host := c.target.Host(); c.target.Spec.Availability != api.NodeAvailabilityActive {
		return errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf(
			"node %s takes no tasks: activate it with `docker node update --availability active %s`", host, host))
	}
	if len(names) > 1 {
		c.report(volumeapi.VolumeProgress{Status: "moving " + strings.Join(names, ", ") + ", which tasks use together"})
	}
	for _, name := range names {
		v := &copied{name: name, moveID: identity.NewID()}
		if v.formats, err = c.target.formats(ctx, name); err != nil {
			return err
		}
		c.volumes = append(c.volumes, v)
	}
	for _, img := range tasks.images(o.Cluster.Store()) {
		c.report(volumeapi.VolumeProgress{Status: "getting the image"})
		if err := o.getImage(ctx, c.target, img); err != nil {
			return err
		}
	}
	return nil
}

// getImage makes a node get the image of a task that it does not have yet. Therefore the node may not ask for
// a copy itself.
func (o *Operator) getImage(ctx context.Context, target node, img taskImage) error {
	err := target.getImage(ctx, img)
	if err == nil || ctx.Err() != nil || !strings.Contains(img.Ref, "@") {
		return err
	}
	copyErr := o.CopyImage(ctx, target.ID, img.Ref)
	if copyErr != nil && img.Auth != swarmspec.FromCluster {
		return fmt.Errorf("%w; %w", err, copyErr)
	}
	return copyErr
}

// together returns the tasks that use a volume, and all volumes that move with them. Nothing else may
// use these.
func (o *Operator) together(ctx context.Context, c *copier, name string) (names []string, tasks replicas, err error) {
	for queue := []string{name}; len(queue) > 0; queue = queue[1:] {
		users, err := c.source.users(ctx, queue[0])
		if errdefs.IsNotFound(err) && len(names) > 0 { // its task has not created it yet
			continue
		} else if errdefs.IsNotFound(err) {
			return nil, nil, errdefs.ErrNotFound.WithMessage("no such volume")
		}
		if err = cmp.Or(err, checkContainers(users, true)); err != nil {
			return nil, nil, err
		}
		names = append(names, queue[0])
		for _, t := range findReplicas(o.Cluster.Store(), users) {
			if slices.ContainsFunc(tasks, func(known *api.Task) bool { return known.ID == t.ID }) {
				continue
			}
			if condition.Held(t) && !condition.Of(t).Suspended { // the move would delete what a backup tool may be copying
				return nil, nil, errdefs.ErrConflict.WithMessage(fmt.Sprintf("the container of task %s was stopped, perhaps for a backup: start it first", task.Name(t)))
			}
			if dir := t.Annotations.Labels[traits.LabelDirectory]; dir != "" {
				return nil, nil, errdefs.ErrConflict.WithMessage(fmt.Sprintf("task %s also has data in directory %s, which does not move with the volume: "+
					"copy it, and give the service the label %s=any", task.Name(t), dir, traits.LabelBindPlacement))
			}
			tasks = append(tasks, t)
			for _, other := range o.Cluster.VolumesOf(t) {
				if !slices.Contains(names, other) && !slices.Contains(queue, other) {
					queue = append(queue, other)
				}
			}
		}
	}
	return names, tasks, tasks.canRunOn(o.Cluster.Store(), c.target)
}

// move copies the volumes, stops their tasks, copies what has changed, and decides the moves. If it
// fails before that, the tasks start again on their old node. stopped is when they were told to stop.
func (o *Operator) move(ctx context.Context, c *copier) (tasks replicas, stopped time.Time, err error) {
	for _, v := range c.volumes {
		end, err := o.Cluster.BeginMove(v.moveID)
		if err != nil {
			return nil, stopped, err
		}
		defer end()
	}
	if err = c.passes(ctx); err == nil {
		tasks, err = o.tasksNow(ctx, c) // copying may have taken long
	}
	if err != nil {
		return nil, stopped, c.stay(err)
	}
	c.report(volumeapi.VolumeProgress{Status: "stopping tasks", Bytes: c.bytes})
	stopped = time.Now()
	defer func() {
		if err == nil {
			return
		}
		for _, v := range c.volumes {
			o.endHold(ctx, v.moveID)
		}
	}()
	if err := o.reserve(ctx, c); err != nil {
		return nil, stopped, c.stay(err)
	}
	if err := cmp.Or(c.pass(ctx), ctx.Err()); err != nil {
		return nil, stopped, c.stay(err)
	}
	var ids []string
	for _, v := range c.volumes {
		ids = append(ids, v.moveID)
	}
	return tasks, stopped, o.decide(ctx, ids, c.target.ID)
}

// tasksNow returns the tasks that use the volumes, if these are still the ones to move.
func (o *Operator) tasksNow(ctx context.Context, c *copier) (replicas, error) {
	names, tasks, err := o.together(ctx, c, c.volumes[0].name)
	if err == nil && !slices.EqualFunc(names, c.volumes, func(name string, v *copied) bool { return name == v.name }) {
		err = errdefs.ErrConflict.WithMessage("its tasks use other volumes than before: repeat the command")
	}
	return tasks, err
}

// reserve stops the tasks that use the volumes, and keeps others from starting.
func (o *Operator) reserve(ctx context.Context, c *copier) error {
	for _, v := range c.volumes {
		err := o.Cluster.HoldVolume(ctx, cluster.VolumeHold{
			ID: v.moveID, Volume: v.name, NodeID: c.source.ID, Reason: fmt.Sprintf("volume %s is moving to node %s", v.name, c.target.Host()),
		})
		if err != nil {
			return err
		}
	}
	for _, v := range c.volumes {
		if err := whenFree(ctx, c.source, v.name, true, func() error { return c.source.depart(ctx, v.name, v.moveID) }); err != nil {
			return err
		}
	}
	return nil
}

// copier copies volumes from one node to another.
type copier struct {
	source, target node
	volumes        []*copied
	report         Report
	bytes          int64 // copied so far
}

// copied is a volume that moves.
type copied struct {
	name, moveID string
	formats      []string // that the target can receive
	received     int      // passes that the target has received
}

// stay adds to an error where the volumes are.
func (c *copier) stay(err error) error {
	what := "the volume stays"
	if len(c.volumes) > 1 {
		what = "the volumes stay"
	}
	return fmt.Errorf("%w; %s on node %s, and its tasks continue there", err, what, c.source.Host())
}

// passes copies the volumes until another pass would not make the last one much shorter.
func (c *copier) passes(ctx context.Context) error {
	var previous time.Duration
	for range maxPasses {
		began := time.Now()
		if err := c.pass(ctx); err != nil {
			return err
		}
		took := time.Since(began)
		if !worthRepeating(took, previous) {
			break
		}
		previous = took
	}
	return nil
}

// worthRepeating reports whether another pass is likely to take much less time than the last one.
// previous is the duration of the one before, or 0.
func worthRepeating(took, previous time.Duration) bool {
	return took > shortPass && (previous == 0 || took < previous*3/4)
}

// pass copies what has changed since the last pass.
func (c *copier) pass(ctx context.Context) error {
	for _, v := range c.volumes {
		if err := c.copy(ctx, v); err != nil {
			return err
		}
	}
	return nil
}

func (c *copier) copy(ctx context.Context, v *copied) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the sender if the receiver has failed
	waiting, stop := context.WithTimeout(ctx, staleMove)
	defer stop()
	var data io.ReadCloser
	err := poll(waiting, func() (err error) {
		data, err = c.source.send(ctx, v.name, v.moveID, v.formats, v.received)
		return err
	})
	if err != nil {
		return err
	}
	defer data.Close()
	relay := &nodeapi.Relay{From: data, Count: countInto(&c.bytes, func(n int64) { c.report(volumeapi.VolumeProgress{Status: "copying", Bytes: n}) })}
	err = c.target.receive(ctx, v.name, v.moveID, relay)
	if readErr := relay.End(); err != nil {
		return cmp.Or(readErr, err)
	}
	v.received++
	return nil
}
