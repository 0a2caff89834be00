// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/executor/internal/record"
	"satld/healthcheck"
	"satld/internal/host/atomicfile"
	"satld/internal/model/reason"
	"satld/internal/util/loop"
	"satld/jail"
)

// Report says why the deploy of a task failed. It is collected before the task is removed.
type Report struct {
	State  string                `json:"state"`  // "failed"
	Step   string                `json:"step"`   // the step that failed
	Name   string                `json:"name"`   // the step's name and "_failed"
	Detail string                `json:"detail"` // begins with the likely cause and a remedy; contains no address, credential or host
	Gate   *healthcheck.Evidence `json:"gate,omitempty"`
}

// The steps of a deploy on a node.
const (
	StepImage = "image_pull"    // pull the image
	stepApply = "compute_apply" // create and start the container
	stepGate  = "health_gate"   // pass the probe
)

const (
	// consoleTimeout bounds reading the end of a task's output. The stop of the task waits for
	// that.
	consoleTimeout  = time.Second
	deliverFor      = time.Minute     // how long a report is sent again until the leader has it
	deliverInterval = 2 * time.Second // between two attempts
	deliverTimeout  = 5 * time.Second // of one attempt
)

// reporter collects reports of failed deploys on this node, and sends them to the leader.
type reporter struct {
	dir     string
	runtime Runtime
	leader  Leader
	probes  *probes
	volumes Volumes
	traffic Traffic
	bg      *background
	log     logger
}

// reportFailure collects why the deploy of a task failed, and sends that to the leader in the
// background. An empty step means that the process has ended or its health gate failed. A task
// that has passed its probe and is in no rollout has not failed a deploy.
func (rep *reporter) reportFailure(c *Container, step string) {
	rec := c.record()
	if rec.TaskID == "" || rec.Phase.Passed() && !rec.InRollout {
		return
	}
	data, ok := rep.encode(rec, rep.collect(c, rec, step))
	if !ok {
		return
	}
	written := make(chan struct{})
	rep.bg.Go(func() {
		defer close(written)
		if err := rep.write(c, data); err != nil {
			rep.log.with(rec).Warn("cannot save report of failed task", "err", err)
		}
	})
	rep.bg.Go(func() { rep.deliver(rec, data, written) })
}

// collect returns the report of a task that failed at a step.
func (rep *reporter) collect(c *Container, rec Record, step string) Report {
	e := rep.evidence(c, rec)
	r := Report{State: "failed", Step: step, Detail: healthcheck.Detail(e), Gate: &e}
	switch _, probed := rec.Settings(); {
	case step != "":
		r.Detail = "The task could not be started: see the error of the task."
	case !rec.State.Live() && (rec.Phase.Passed() || !probed):
		r.Step = stepApply
		r.Detail = fmt.Sprintf("The process ended with exit code %d during its rollout: see its log.", rec.ExitCode)
	default:
		r.Step = stepGate
	}
	r.Name = r.Step + "_failed"
	return r
}

// reportUnprepared reports a task that failed before it had a container.
func (rep *reporter) reportUnprepared(taskID, step, detail string) {
	rec := Record{TaskID: taskID}
	if data, ok := rep.encode(rec, Report{State: "failed", Step: step, Name: step + "_failed", Detail: detail}); ok {
		rep.bg.Go(func() { rep.deliver(rec, data, nil) })
	}
}

// imageDetail returns the detail of a failed pull. It has the reason, because a report outlasts its task, but not the
// error, which names hosts.
func imageDetail(err error) string {
	detail := "The image of the task is not available: "
	if why, known := reason.OfPull(err.Error()); known {
		detail += strings.TrimSuffix(why.String(), ": ") + ": "
	}
	return detail + "see the error of the task."
}

// encode encodes a report, and logs it.
func (rep *reporter) encode(rec Record, r Report) (data []byte, ok bool) {
	log := rep.log.with(rec)
	data, err := json.Marshal(r)
	if err != nil {
		log.Error("cannot encode report of failed task", "err", err)
		return nil, false
	}
	log.Info("task deploy failed", "step", r.Step, "detail", r.Detail)
	return data, true
}

// computeOf returns the state of the task when it failed.
func computeOf(r Record) *healthcheck.Compute {
	c := &healthcheck.Compute{State: r.State.String(), OOMKilled: r.OOMKilled, OOMKills: r.OOMKills, NodeShort: r.NodeShort, Restarts: r.Restarts}
	if r.State == Exited {
		c.ExitCode = new(r.ExitCode)
	}
	return c
}

// console returns the end of the task's output. It reads one line more than it returns, to
// know whether any were cut off.
func (rep *reporter) console(r Record) *healthcheck.Console {
	var lines []string
	var stderrAt time.Time // of its last line
	whole, afterStderr := true, 0
	var stopped time.Time // what an unhealthy task prints about its stop would hide why it failed
	if r.Failure() != "" && !r.StopBy.IsZero() {
		stopped = r.StopBy.Add(-r.StopGrace)
	}
	err := rep.bg.bounded(consoleTimeout, func(ctx context.Context) error {
		q := jail.LogQuery{Log: r.ID, Stdout: true, Stderr: true, Tail: healthcheck.MaxConsoleLines + 1}
		return rep.runtime.Logs(ctx, r.RuntimeID(), q, func(l jail.LogLine) error {
			if !stopped.IsZero() && l.Time.After(stopped) {
				return nil
			}
			if !whole {
				lines[len(lines)-1] += string(l.Line)
			} else {
				lines = append(lines, string(l.Line))
			}
			switch {
			case l.Stream == "stderr":
				stderrAt, afterStderr = l.Time, 0
			case stderrAt.IsZero() || l.Time.Sub(stderrAt) > pipeSkew:
				afterStderr = 0
			case whole:
				afterStderr++
			}
			whole = !l.Partial
			return nil
		})
	})
	if cerrdefs.IsNotFound(err) {
		err = nil // it never ran
	}
	c := healthcheck.Tail(lines)
	c.AfterStderr = afterStderr
	if err != nil {
		rep.log.with(r).Warn("cannot read output of failed task", "err", err)
		c.Note = "the console could not be read"
	}
	return c
}

// file returns the path where a report is kept until the leader has it. If this daemon cannot
// send it, the next one does. A power failure may lose it.
func (rep *reporter) file(id string) string { return filepath.Join(rep.dir, id, "report.json") }

func (rep *reporter) write(c *Container, data []byte) error {
	defer c.lockFiles()()
	if c.erased {
		return nil
	}
	return atomicfile.Write(rep.file(c.id), data, record.FileMode)
}

// deliver sends a report to the leader until the leader has stored or refused it, or
// deliverFor is over, and then removes its file. written is closed when the file was written
// or could not be. It is nil if there is no file.
func (rep *reporter) deliver(rec Record, report []byte, written <-chan struct{}) {
	log := rep.log.with(rec)
	for begun := time.Now(); ; {
		err := withTimeout(rep.bg.ctx, deliverTimeout, func(ctx context.Context) error { return rep.leader.KeepReport(ctx, rec.TaskID, report) })
		switch {
		case err != nil && rep.bg.ctx.Err() != nil:
			return // the next daemon continues
		case err != nil && !permanent(err) && time.Since(begun) < deliverFor:
			loop.Sleep(rep.bg.ctx, deliverInterval)
			continue
		case err != nil:
			log.Warn("cannot deliver report of failed task", "err", err)
		}
		break
	}
	if written == nil {
		return
	}
	<-written
	if err := os.Remove(rep.file(rec.ID)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot remove delivered report of failed task", "err", err)
	}
}

// permanent reports whether repeating a request to the leader would fail the same way.
func permanent(err error) bool {
	switch status.Code(err) {
	case codes.NotFound, codes.InvalidArgument, codes.PermissionDenied:
		return true
	}
	return cerrdefs.IsNotFound(err) || cerrdefs.IsInvalidArgument(err)
}

// resume delivers a report that an earlier daemon could not deliver.
func (rep *reporter) resume(rec Record) {
	data, err := os.ReadFile(rep.file(rec.ID))
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err != nil {
		rep.log.with(rec).Warn("cannot read report of failed task", "err", err)
		return
	}
	written := make(chan struct{})
	close(written)
	rep.bg.Go(func() { rep.deliver(rec, data, written) })
}
