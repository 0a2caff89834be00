// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"strconv"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/util/loop"
	"satld/jail"
)

var _ exec.ControllerLogs = (*controller)(nil)

// LogAttrSlot is the attribute of a published line that has its task's slot. The manager may have
// deleted the task when the line arrives.
const LogAttrSlot = "satl-slot"

// Logs publishes the task's output to a subscriber on a manager. If the subscriber follows the
// output, Logs returns when the task ends.
func (c *controller) Logs(ctx context.Context, publisher exec.LogPublisher, options api.LogSubscriptionOptions) error {
	q, err := logQuery(options, time.Now())
	if err != nil {
		return fmt.Errorf("read output of task %s: %w", c.task().ID, err)
	}
	if q.Tail == 0 {
		return nil
	}
	for {
		changed := c.progressed.Next()
		if _, ok := c.executor.registry.byID(c.id); ok {
			break
		}
		if !q.Follow || c.closed.Load() {
			return nil // it has no output
		}
		if !loop.Wait(ctx, changed, -1) {
			return ctx.Err()
		}
		q.Tail = -1 // all its lines are new
	}
	from := api.LogContext{NodeID: c.task().NodeID, ServiceID: c.task().ServiceID, TaskID: c.task().ID}
	attributes := []api.LogAttr{{Key: LogAttrSlot, Value: strconv.FormatUint(c.task().Slot, 10)}}
	if s, err := c.executor.containers.Get(c.id); err == nil {
		for name, value := range s.LogAttributes() {
			attributes = append(attributes, api.LogAttr{Key: name, Value: value})
		}
	}
	return c.executor.containers.Logs(ctx, c.id, q, func(line jail.LogLine) error {
		at, err := gogotypes.TimestampProto(line.Time)
		if err != nil {
			return err
		}
		m := api.LogMessage{Context: from, Timestamp: at, Stream: api.LogStreamStdout, Data: line.Line, Attrs: attributes}
		if line.Stream == "stderr" {
			m.Stream = api.LogStreamStderr
		}
		return publisher.Publish(ctx, m)
	})
}

// logQuery translates the options of a subscription. SwarmKit's tail is 0 for all lines, and
// -1-n for the last n.
func logQuery(o api.LogSubscriptionOptions, now time.Time) (q jail.LogQuery, err error) {
	q = jail.LogQuery{Follow: o.Follow, Tail: -1, Stdout: len(o.Streams) == 0, Stderr: len(o.Streams) == 0}
	for _, s := range o.Streams {
		q.Stdout = q.Stdout || s == api.LogStreamStdout
		q.Stderr = q.Stderr || s == api.LogStreamStderr
	}
	if o.Since != nil {
		if q.Since, err = gogotypes.TimestampFromProto(o.Since); err != nil {
			return q, err
		}
	}
	switch {
	case o.Tail > 0:
		return q, fmt.Errorf("skipping the first %d lines is not supported", o.Tail)
	case o.Tail < 0:
		q.Tail = int(-o.Tail - 1)
	}
	if q.Tail == 0 && q.Follow { // new lines only
		q.Tail, q.Since = -1, loop.Later(q.Since, now)
	}
	return q, nil
}
