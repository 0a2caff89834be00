// SPDX-License-Identifier: BSD-2-Clause

package logs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/httpx"
	"satld/cluster/objects"
	"satld/executor"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/jail"
	"satld/jail/logfile"
)

// logPoll is how often a followed service is checked for new tasks, in case an event
// was missed.
const logPoll = time.Second

// selection selects the tasks whose logs were requested.
type selection struct {
	match    func(executor.Snapshot) bool
	selector *api.LogSelector // the same selection, for other nodes
	ended    func() bool      // reports whether no new container can match
	tty      bool
}

// serve returns a handler that streams the logs that choose selects. Selecting copies tasks, so it
// takes turns with lists.
func (h *Handler) serve(rt httpx.Router, choose func(*http.Request) (selection, error)) httpx.HandlerFunc {
	return h.counted(SubscriptionReaders, func(w http.ResponseWriter, r *http.Request) error {
		if err := h.Gate.MustManage(false); err != nil {
			return err
		}
		l := &taskLogWriter{Handler: h}
		err := rt.Reading.Serve(func(_ http.ResponseWriter, r *http.Request) (err error) {
			if l.sel, err = choose(r); err != nil {
				return err
			}
			if l.options, err = readOptions(r, time.Now()); err != nil {
				return err
			}
			l.remote = l.hasRemote()
			return nil
		})(w, r)
		if err != nil {
			return err
		}
		return l.stream(w, r)
	})
}

func (h *Handler) service(r *http.Request) (selection, error) {
	svc, err := objects.FindService(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return selection{}, err
	}
	id, container := svc.ID, svc.Spec.Task.GetContainer()
	if container == nil {
		return selection{}, fault.Invalid("logs only supported on container tasks")
	}
	return selection{
		match:    func(c executor.Snapshot) bool { return c.ServiceID == id },
		selector: &api.LogSelector{ServiceIDs: []string{id}},
		ended:    func() bool { return objects.Service(h.Cluster, id) == nil },
		tty:      container.TTY,
	}, nil
}

func (h *Handler) task(r *http.Request) (selection, error) {
	t, err := objects.FindTask(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return selection{}, err
	}
	id, container := t.ID, t.Spec.GetContainer()
	if container == nil {
		return selection{}, fault.Invalid("logs only supported on container tasks")
	}
	return selection{
		match:    func(c executor.Snapshot) bool { return c.TaskID == id },
		selector: &api.LogSelector{TaskIDs: []string{id}},
		ended: func() bool {
			now := objects.Task(h.Cluster, id)
			return now == nil || now.Status.State > api.TaskStateRunning
		},
		tty: container.TTY,
	}, nil
}

// stream streams the logs of the selected tasks. Lines from this node are sorted by
// time; those from other nodes are written as they arrive.
func (l *taskLogWriter) stream(w http.ResponseWriter, r *http.Request) error {
	o, sel := l.options, l.sel
	if tail := r.URL.Query().Get("tail"); tail != "" && tail != "all" {
		if n, err := strconv.Atoi(tail); err != nil || n < 0 {
			return fault.Invalid(`tail value must be a positive integer or "all"`)
		}
	}
	w.Header().Set("Content-Type", httpx.StreamType(r, sel.tty))
	w.WriteHeader(http.StatusOK)
	ctx, cancel := context.WithCancel(r.Context())
	l.out, l.cancel = newLogWriter(w, o, !sel.tty), cancel
	l.out.flush()
	defer l.wg.Wait()
	l.progress = remoteProgress{started: time.Now(), last: make(map[string]time.Time)}
	if o.query.Follow {
		defer cancel()
		l.follow(ctx)
		return nil
	}
	if l.remote && o.query.Tail != 0 {
		l.wg.Go(func() { l.copyRemote(ctx, o) })
	}
	l.merge(ctx)
	l.wg.Wait()
	cancel()
	if len(l.missing) > 0 {
		l.out.fail(errors.Join(l.missing...))
	}
	return nil
}

// taskLogWriter writes the output of several containers to one response.
type taskLogWriter struct {
	*Handler
	sel     selection
	options options
	remote  bool // see hasRemote
	cancel  context.CancelFunc
	wg      sync.WaitGroup

	progress remoteProgress

	mu      sync.Mutex // guards out and missing
	out     *logWriter
	missing []error // why the response is incomplete
}

// reportMissing records why logs are missing. The client stops reading at the first such
// message, so stream sends it after all lines. While following there is no end, so
// reportMissing sends it at once.
func (l *taskLogWriter) reportMissing(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.options.query.Follow {
		l.out.fail(err)
		return
	}
	l.missing = append(l.missing, err)
}

// taskLine is a line of output and its container.
type taskLine struct {
	jail.LogLine
	from       executor.Snapshot
	attributes map[string]string // see executor.Snapshot.LogAttributes
}

// selected returns the selected containers on this node, oldest first.
func (l *taskLogWriter) selected() []executor.Snapshot {
	list := slices.DeleteFunc(slices.Clone(l.Containers.List()), func(c executor.Snapshot) bool { return !l.sel.match(c) })
	slices.SortFunc(list, func(a, b executor.Snapshot) int { return a.Created.Compare(b.Created) })
	return list
}

// merge writes past lines, sorted by time.
func (l *taskLogWriter) merge(ctx context.Context) {
	if l.options.query.Tail == 0 {
		return
	}
	var sources []<-chan taskLine
	for _, c := range l.selected() {
		lines := make(chan taskLine, 4) // each can have 16 KiB
		sources = append(sources, lines)
		l.wg.Go(func() {
			defer close(lines)
			l.read(ctx, c, l.options.query, func(line taskLine) error {
				select {
				case lines <- line:
					return nil
				case <-ctx.Done():
					return ctx.Err()
				}
			})
		})
	}
	heads := make([]*taskLine, len(sources))
	for {
		first := -1
		for i, source := range sources {
			if source != nil && heads[i] == nil {
				if line, ok := <-source; ok {
					heads[i] = &line
				} else {
					sources[i] = nil
				}
			}
			if heads[i] != nil && (first < 0 || heads[i].Time.Before(heads[first].Time)) {
				first = i
			}
		}
		if first < 0 {
			break
		}
		if err := l.writeLine(*heads[first], false); err != nil {
			l.cancel()
			return
		}
		heads[first] = nil
	}
	l.mu.Lock() // lines of other nodes may still arrive
	defer l.mu.Unlock()
	l.out.flush()
}

// follow writes lines as they arrive, also from tasks that start later.
func (l *taskLogWriter) follow(ctx context.Context) {
	_, changes, unsubscribe := l.Events.Subscribe(time.Time{})
	defer func() { unsubscribe() }()
	tick := time.NewTicker(logPoll)
	defer tick.Stop()
	seen := make(map[string]bool)
	running := 0
	done := make(chan struct{})
	query := l.options.query
	if query.Tail == 0 { // no past lines
		query.Since, query.Tail = loop.Later(query.Since, time.Now()), -1
	}
	followsRemote := false
	for {
		if l.remote && !followsRemote {
			followsRemote = true
			defer l.followRemote(ctx)()
		}
		last := l.sel.ended()
		for _, c := range l.selected() {
			if seen[c.ID] {
				continue
			}
			seen[c.ID] = true
			running++
			q := query
			l.wg.Go(func() {
				l.read(ctx, c, q, func(line taskLine) error { return l.writeLine(line, true) })
				select {
				case done <- struct{}{}:
				case <-ctx.Done():
				}
			})
		}
		query.Tail = -1 // show tasks that start later from their first line
		if last && running == 0 {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-done:
			running--
		case _, open := <-changes:
			if !open { // it has lagged behind, and the ticker is too slow for tasks that crash
				_, changes, unsubscribe = l.Events.Subscribe(time.Time{})
			}
		case <-tick.C:
			l.remote = l.remote || l.hasRemote() // a node may have joined, or the task have got one
		}
	}
}

// read passes the lines of one container to each. It reports errors in the stream,
// because the status has already been sent.
func (l *taskLogWriter) read(ctx context.Context, c executor.Snapshot, q jail.LogQuery, each func(taskLine) error) {
	attributes := c.LogAttributes()
	err := l.asReaders(1, func() error {
		return l.Containers.Logs(ctx, c.ID, q, func(line jail.LogLine) error { return each(taskLine{line, c, attributes}) })
	})
	if err == nil || ctx.Err() != nil || errdefs.IsNotFound(err) { // removed since it was selected
		return
	}
	l.Log.Warn("log stream aborted", "task_id", c.TaskID, "err", err)
	l.reportMissing(fmt.Errorf("task %s: %w", c.TaskID, err))
}

// writeLine writes one line, or one part of a long line. Each part gets the timestamp and
// the details of the task, because the CLI needs them in every message.
func (l *taskLogWriter) writeLine(line taskLine, flush bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Sources.add(line.from)
	// Only the end of a task's output is this short without a newline. Another task's line would continue it.
	if len(line.Line) < logfile.MaxLine && !bytes.HasSuffix(line.Line, []byte("\n")) {
		line.Line = append(slices.Clip(line.Line), '\n')
	}
	details := ""
	if l.options.details {
		details = taskDetails(line)
	}
	if err := l.out.writePart(line.LogLine, true, details); err != nil {
		l.cancel()
		return errors.Join(context.Canceled, err)
	}
	if flush {
		l.out.flush()
	}
	return nil
}

// taskDetails returns the attributes of a line, from which the CLI also reads its task.
func taskDetails(line taskLine) string {
	attributes := maps.Clone(line.attributes)
	attributes["com.docker.swarm.node.id"] = line.from.NodeID
	attributes["com.docker.swarm.service.id"] = line.from.ServiceID
	attributes["com.docker.swarm.task.id"] = line.from.TaskID
	return logDetails(attributes)
}
