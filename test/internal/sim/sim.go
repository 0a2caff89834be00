// SPDX-License-Identifier: BSD-2-Clause

// Package sim plays schedules on simulated clusters (package world), each in a process of its own.
//
// That program is built with the tag faketime, the clock of the Go playground, which jumps ahead
// whenever all goroutines wait. testing/synctest does not do that while one waits for a mutex, and
// SwarmKit's store holds its mutex until raft has committed a write.
//
// A seed fixes the schedule, but not IDs, the order of maps or that of goroutines. So a failure may
// take some runs to appear again.
package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"satld/test/internal/promise"
	"satld/test/internal/schedule"
)

// Rule is something that must hold in every schedule.
type Rule string

// The rules. docs/internals/simulation.md has their exceptions.
const (
	Request        Rule = "request"         // no request fails while a healthy task exists
	Connection     Rule = "connection"      // an open one leaves a broken task, and no other
	Routed         Rule = "routed"          // a GET through a route does not fail while a healthy task exists
	PostOnce       Rule = "post-once"       // a gateway never repeats a POST
	Rerouted       Rule = "rerouted"        // a route has one service, all gateways learn of a change, and that replaces no task
	LastTask       Rule = "last-task"       // satld does not stop the last serving task
	Quorum         Rule = "quorum"          // nor a member that its majority needs
	HighestSlot    Rule = "highest-slot"    // nor, in a scale-down, one in a lower slot
	Drained        Rule = "drained"         // nor a healthy one that is in use
	Graceful       Rule = "graceful"        // nor does it kill one with open requests before its grace period is over
	Irreplaceable  Rule = "irreplaceable"   // nor an unhealthy one while there is no leader
	JustBusy       Rule = "just-busy"       // nor, with the preset, one that only has too many clients
	Converges      Rule = "converges"       // after the faults a service is as desired, or says why not
	Told           Rule = "told"            // the status and an alert say when clients fail
	Unpromoted     Rule = "unpromoted"      // a standby gets no traffic
	Unproven       Rule = "unproven"        // nor does a task that has not passed
	Budget         Rule = "budget"          // MaxAttempts is not exceeded
	OneWriter      Rule = "one-writer"      // of a volume or directory
	OneHolder      Rule = "one-holder"      // of a fixed address
	StaysStopped   Rule = "stays-stopped"   // a Compose container that a client has stopped gets no successor
	KeepsContainer Rule = "keeps-container" // a start runs the containers that the stop of their service has kept
	OneCopy        Rule = "one-copy"        // of a volume that the services of a stack share
	KeepsData      Rule = "keeps-data"      // no task starts with an empty directory or volume in the place of its data
	KeepsName      Rule = "keeps-name"      // the tasks of a replica have one host name
	Expected       Rule = "expected"        // see schedule.Expect
	Target         Rule = "target"          // a failed update returns to a version that has worked
	Migrated       Rule = "migrated"        // no version starts before its migration has completed
	JobDue         Rule = "job-due"         // a run starts when it is due or asked for, and only then
	JobOnce        Rule = "job-once"        // only the restart policy adds an attempt, and few tasks stay behind
	JobFinishes    Rule = "job-finishes"    // no deploy ends a run, or starts another beside it
	JobWaits       Rule = "job-waits"       // for its services and its migration
	Released       Rule = "released"        // the services of a stack change together, and its rollback runs no job
	AsSpecified    Rule = "as-specified"    // a task keeps the port, networks and files of its own version
	Orderly        Rule = "orderly"         // a shutdown stops each task after its traffic and its clients
	Notified       Rule = "notified"        // a lasting outage has one alarm and one recovery
	Blamed         Rule = "blamed"          // the cause of an incident is that of a task which failed during it
	Tried          Rule = "tried"           // satl health try answers in time and truly, and counts for nothing
	OneOff         Rule = "one-off"         // satl service run starts its command once, beside the data, and leaves nothing behind
	HasRoom        Rule = "has-room"        // a new task avoids a full disk
	Follows        Rule = "follows"         // all nodes learn a machine's new address
	Runs           Rule = "runs"            // no daemon fails, panics or spins
)

// Result is the outcome of a schedule.
type Result struct {
	Broken   Rule // "" if all held
	Detail   string
	Steps    int // how many were played
	Trace    string
	Requests promise.Tally
	Measured promise.Tally // those during schedule.Measure
	Routed   promise.Tally // the GETs through routes, which the other two leave out
}

func (r Result) String() string { return fmt.Sprintf("%s: %s", r.Broken, r.Detail) }

// The files that the player writes. The runtime adds headers to its standard output and error.
const (
	TraceFile  = "trace"
	ResultFile = "result"
)

// withoutHeaders returns the text of that output. Each header has a mark, 8 bytes of time and 4 of length.
func withoutHeaders(out []byte) []byte {
	writes := bytes.Split(out, []byte("\x00\x00PB"))
	for i, w := range writes[1:] {
		writes[i+1] = w[min(12, len(w)):]
	}
	return bytes.Join(writes, nil)
}

// Player runs simulations.
type Player struct {
	Program string        // see Build
	Dir     string        // for their state, best in memory
	Limit   time.Duration // the real time after which one counts as stuck in a loop that never waits
	Logs    bool          // traces include the logs of the daemons
}

// Build writes the player's program to a path.
func Build(path string) error {
	cmd := exec.Command("go", "build", "-tags", "faketime", "-ldflags", "-s -w", "-o", path, "satld/test/internal/sim/player")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0") // with cgo, that clock stands still
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build the player: %w\n%s", err, out)
	}
	return nil
}

// Play plays a schedule once.
func (p Player) Play(ctx context.Context, s schedule.Schedule) (r Result, err error) {
	dir, err := os.MkdirTemp(p.Dir, "")
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, cancel := context.WithTimeout(ctx, p.Limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, p.Program, fmt.Sprint("-logs=", p.Logs))
	cmd.Dir, cmd.Stdin = dir, strings.NewReader(s.String())
	cmd.Env = []string{"GOMAXPROCS=1", "GOGC=400", "GOMEMLIMIT=1GiB"}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) } // prints the stacks
	out, failure := cmd.CombinedOutput()
	out = withoutHeaders(out)
	trace, err := os.ReadFile(filepath.Join(dir, TraceFile))
	if err != nil {
		return r, fmt.Errorf("start the player: %w\n%s", errors.Join(failure, err), out)
	}
	if failure != nil {
		if ctx.Err() != nil {
			failure = fmt.Errorf("unfinished after %v, with %v of CPU time", p.Limit, cmd.ProcessState.UserTime())
		}
		return Result{Broken: Runs, Detail: failure.Error(), Steps: len(s.Steps), Trace: string(trace) + string(out)}, nil
	}
	result, err := os.ReadFile(filepath.Join(dir, ResultFile))
	if err == nil {
		err = json.Unmarshal(result, &r)
	}
	r.Trace = string(trace)
	return r, err
}

// Shrink shortens a schedule that has failed with r, and returns it with its own result.
func (p Player) Shrink(ctx context.Context, s schedule.Schedule, r Result) (_ schedule.Schedule, _ Result, err error) {
	s.Steps = s.Steps[:r.Steps]
	s = schedule.Shrink(s, func(shorter schedule.Schedule) bool {
		for try := 0; try < 2 && err == nil; try++ {
			var next Result
			if next, err = p.Play(ctx, shorter); next.Broken == r.Broken {
				r = next
				return true
			}
		}
		return false
	})
	return s, r, err
}
