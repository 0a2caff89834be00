// SPDX-License-Identifier: BSD-2-Clause

package logs

import (
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/objects"
	"satld/executor"
	"satld/internal/util/loop"
	"satld/jail"
)

// logRetry is the delay between attempts to follow logs. An election takes a second
// or two.
const logRetry = 500 * time.Millisecond

// copyRemote writes the output of tasks on other nodes, which the leader relays, as
// it arrives. If the leader changes while logs are followed, it continues with the
// new one without repeating lines.
func (l *taskLogWriter) copyRemote(ctx context.Context, o options) {
	for wanted := o; ; wanted = l.remaining(o) {
		err := l.subscribe(ctx, wanted)
		if ctx.Err() != nil || !o.query.Follow && errors.Is(err, io.EOF) {
			return
		}
		if demoted := l.Gate.MustManage(false); demoted != nil {
			err = demoted
		} else if o.query.Follow && status.Code(err) != codes.InvalidArgument {
			l.Log.Debug("retrying logs of other nodes", "err", err)
			if !loop.Sleep(ctx, logRetry) {
				return
			}
			continue
		}
		message := status.Convert(err).Message()
		if status.Code(err) == codes.Canceled { // the leader stopped
			message = "the leader of the cluster changed"
		}
		if !strings.Contains(message, "incomplete log stream") { // SwarmKit's text for unreachable nodes
			message = "incomplete log stream of other nodes: " + message
		}
		l.Log.Warn("cannot read logs of other nodes", "err", err)
		l.reportMissing(errors.New(message))
		return
	}
}

// followRemote follows the output of other nodes in the background. finish ends that. The subscription does
// not tell when a task's last line has arrived, so finish then asks for the rest.
func (l *taskLogWriter) followRemote(ctx context.Context) (finish func()) {
	following, stop := context.WithCancel(ctx)
	done := loop.Go(func() { l.copyRemote(following, l.options) })
	return func() {
		stop()
		<-done
		rest := l.remaining(l.options)
		if rest.query.Follow = false; ctx.Err() == nil && len(l.sel.selector.TaskIDs) > 0 { // a removed service has no output left
			l.copyRemote(ctx, rest)
		}
	}
}

func (l *taskLogWriter) remaining(o options) options {
	return l.progress.remaining(o, func(id string) bool { return objects.Task(l.Cluster, id) != nil })
}

// remoteProgress records how far the output of other nodes has been read.
type remoteProgress struct {
	started time.Time
	last    map[string]time.Time // time of the last line by task; no two lines of a task have the same time
}

// remaining returns the options for what has not been read yet. All tasks share one
// start time, the earliest last line of an existing task, so some lines are sent again.
func (r *remoteProgress) remaining(o options, exists func(taskID string) bool) options {
	if len(r.last) == 0 {
		if o.query.Tail == 0 {
			o.query.Since, o.query.Tail = loop.Later(o.query.Since, r.started), -1
		}
		return o
	}
	since := time.Time{}
	for _, at := range r.last {
		since = loop.Later(since, at)
	}
	for id, at := range r.last {
		if at.Before(since) && exists(id) {
			since = at
		}
	}
	o.query.Since, o.query.Tail = since, -1
	return o
}

// isNew reports whether a line is new, and records it.
func (r *remoteProgress) isNew(taskID string, at time.Time) bool {
	if last, seen := r.last[taskID]; seen && !at.After(last) {
		return false
	}
	r.last[taskID] = at
	return true
}

// subscribe writes lines until the subscription ends, with io.EOF if it is complete.
func (l *taskLogWriter) subscribe(ctx context.Context, wanted options) error {
	options, err := wanted.subscription()
	if err != nil {
		return err
	}
	stream, err := l.Cluster.Logs().SubscribeLogs(ctx, &api.SubscribeLogsRequest{Selector: l.sel.selector, Options: options})
	if err != nil {
		return err
	}
	self, until := l.Cluster.NodeID(), l.options.query.Until
	for {
		page, err := stream.Recv()
		if err != nil {
			return err
		}
		for _, m := range page.Messages {
			if m.Context.NodeID == self {
				continue // read directly
			}
			line := taskLine{
				LogLine: jail.LogLine{Stream: "stdout", Line: m.Data},
				from:    executor.Snapshot{NodeID: m.Context.NodeID, ServiceID: m.Context.ServiceID, TaskID: m.Context.TaskID},
			}
			line.attributes = make(map[string]string)
			for _, a := range m.Attrs {
				if a.Key == executor.LogAttrSlot {
					line.from.Slot, _ = strconv.ParseUint(a.Value, 10, 64) // it only names a deleted task
				} else {
					line.attributes[a.Key] = a.Value
				}
			}
			if m.Stream == api.LogStreamStderr {
				line.Stream = "stderr"
			}
			if line.Time, err = gogotypes.TimestampFromProto(m.Timestamp); err != nil {
				return err
			}
			// A node that reconnects also sends its lines again.
			if !l.progress.isNew(m.Context.TaskID, line.Time) && l.options.query.Follow || !until.IsZero() && line.Time.After(until) {
				continue
			}
			if err := l.writeLine(line, l.options.query.Follow); err != nil {
				return err
			}
		}
	}
}

// subscription converts the query to SwarmKit's. There, a tail of n lines is -n-1.
func (o options) subscription() (*api.LogSubscriptionOptions, error) {
	out := &api.LogSubscriptionOptions{Follow: o.query.Follow}
	if o.query.Tail >= 0 {
		out.Tail = int64(-o.query.Tail - 1)
	}
	if o.query.Stdout {
		out.Streams = append(out.Streams, api.LogStreamStdout)
	}
	if o.query.Stderr {
		out.Streams = append(out.Streams, api.LogStreamStderr)
	}
	if o.query.Since.IsZero() {
		return out, nil
	}
	since, err := gogotypes.TimestampProto(o.query.Since)
	out.Since = since
	return out, err
}

// hasRemote reports whether selected tasks are on other nodes, or may be later.
func (l *taskLogWriter) hasRemote() bool {
	if l.options.query.Follow && len(l.sel.selector.ServiceIDs) > 0 {
		return len(objects.Nodes(l.Cluster)) > 1
	}
	var tasks []*api.Task
	for _, id := range l.sel.selector.ServiceIDs {
		tasks = append(tasks, objects.TasksOf(l.Cluster, id)...)
	}
	for _, id := range l.sel.selector.TaskIDs {
		tasks = append(tasks, objects.Task(l.Cluster, id))
	}
	self := l.Cluster.NodeID()
	return slices.ContainsFunc(tasks, func(t *api.Task) bool { return t != nil && t.NodeID != "" && t.NodeID != self })
}
