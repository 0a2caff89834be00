// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"satld/test/fieldcase"
)

var _ Probe = (*Exec)(nil)

// runner is a function that implements Runner.
type runner func(kill context.Context, argv []string, out io.Writer, started func()) (int, error)

func (f runner) RunProbe(kill context.Context, _ string, argv []string, out io.Writer, started func()) (int, error) {
	return f(kill, argv, out, started)
}

// process returns a runner whose process starts after setup, prints, and ends with
// code after run, or 100 ms after it is killed.
func process(setup, run time.Duration, print string, code int) runner {
	return func(kill context.Context, _ []string, out io.Writer, started func()) (int, error) {
		if !await(kill, setup) {
			return -1, errors.New("runtime: killed while setting up")
		}
		started()
		io.WriteString(out, print)
		if !await(kill, run) {
			time.Sleep(100 * time.Millisecond)
			return 137, nil
		}
		return code, nil
	}
}

// await waits for d and reports whether nothing killed it before.
func await(kill context.Context, d time.Duration) bool {
	select {
	case <-kill.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// execRow is a command that a probe runs, and the result.
type execRow struct {
	Timeout time.Duration `yaml:"timeout"` // the probe's
	Setup   time.Duration `yaml:"setup"`   // how long the runtime takes to start the command
	Runs    time.Duration `yaml:"runs"`    // how long the command runs; once killed, it needs 100 ms to end
	Prints  string        `yaml:"prints"`
	Exits   int           `yaml:"exits"` // the command's exit code

	ExitCode int           `yaml:"exit-code"` // the result's; 0 passes
	Output   string        `yaml:"output"`
	Took     time.Duration `yaml:"took"`
}

func (row execRow) test(t *testing.T) {
	checkExec(t, process(row.Setup, row.Runs, row.Prints, row.Exits), row.Timeout, row.ExitCode, row.Output, row.Took)
}

// checkExec checks the result of an attempt in virtual time.
func checkExec(t *testing.T, run runner, timeout time.Duration, code int, output string, took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		r := (&Exec{Runner: run}).Attempt(t.Context(), within(timeout, Plain))
		if r.ExitCode != code || r.Output != output {
			t.Errorf("exit code %d, output %.100q; want %d, %.100q", r.ExitCode, r.Output, code, output)
		}
		if !r.Start.Equal(begun) || r.End.Sub(begun) != took {
			t.Errorf("began after %v, took %v; want 0, %v", r.Start.Sub(begun), r.End.Sub(begun), took)
		}
	})
}

func TestExec(t *testing.T) {
	full := strings.Repeat("y", 9999)
	for name, row := range map[string]execRow{
		"pass":    {Timeout: 2 * time.Second, Runs: time.Second, Prints: "ok\n", Output: "ok\n", Took: time.Second},
		"fail":    {Timeout: 2 * time.Second, Runs: time.Second, Prints: "no\n", Exits: 22, ExitCode: 22, Output: "no\n", Took: time.Second},
		"timeout": {Timeout: 2 * time.Second, Runs: time.Hour, ExitCode: -1, Output: "Health check exceeded timeout (2s)", Took: 2100 * time.Millisecond},
		"timed out with a full buffer": {Timeout: time.Second, Runs: time.Hour, Prints: full, ExitCode: -1,
			Output: ("Health check exceeded timeout (1s): " + full)[:MaxOutput], Took: 1100 * time.Millisecond},
	} {
		t.Run(name, row.test)
	}
	fieldcase.Run(t, "exec", func(t *testing.T, row execRow) { row.test(t) })
}

// TestExecBrokenRuntime checks runtimes that fail, or that report success too late.
func TestExecBrokenRuntime(t *testing.T) {
	fails := func(err error) runner {
		return func(context.Context, []string, io.Writer, func()) (int, error) { return 0, err }
	}
	for _, c := range []struct {
		name   string
		run    runner
		output string
		took   time.Duration
	}{
		{"cannot run", fails(errors.New("exec /hc: no such file or directory")), "exec /hc: no such file or directory", 0},
		{"an error's text is bounded", fails(errors.New(strings.Repeat("x", 9999))), strings.Repeat("x", MaxOutput), 0},
		{"killed late, and reports success", func(kill context.Context, _ []string, _ io.Writer, started func()) (int, error) {
			started()
			<-kill.Done()
			time.Sleep(3 * time.Second)
			return 0, nil
		}, "Health check exceeded timeout (1s)", 4 * time.Second},
		{"not killed, and succeeds after the timeout", func(_ context.Context, _ []string, _ io.Writer, started func()) (int, error) {
			started()
			time.Sleep(2 * time.Second)
			return 0, nil
		}, "Health check exceeded timeout (1s)", 2 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) { checkExec(t, c.run, time.Second, -1, c.output, c.took) })
	}
}

// TestExecKillIsFirst is case probe-1: the kill comes exactly at the timeout, through a
// context that was live until then.
func TestExecKillIsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		var killed time.Duration
		probe := &Exec{Argv: []string{"sleep", "3600"}, Runner: runner(func(kill context.Context, argv []string, _ io.Writer, started func()) (int, error) {
			if kill.Err() != nil || strings.Join(argv, " ") != "sleep 3600" {
				t.Errorf("kill %v, argv %q", kill.Err(), argv)
			}
			started()
			time.Sleep(time.Second)
			started() // a second call moves nothing
			<-kill.Done()
			killed = time.Since(begun)
			return 137, nil
		})}
		probe.Attempt(t.Context(), within(5*time.Second, Plain))
		if killed != 5*time.Second {
			t.Errorf("killed after %v", killed)
		}
	})
}

func TestExecAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		begun := time.Now()
		r := (&Exec{Runner: process(0, time.Hour, "", 0)}).Attempt(ctx, within(time.Minute, Plain))
		if took := time.Since(begun); took != 1100*time.Millisecond || r.Passed() {
			t.Errorf("took %v, result %+v", took, r)
		}
	})
}

// TestDeadlineWithALateTimer checks that the time counts, and not the timer, which may
// fire late on a busy machine.
func TestDeadlineWithALateTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newDeadline(func() { t.Error("killed") }, time.Second, "too late")
		l.stop()
		if got := l.exceeded(time.Now().Add(time.Second)); got != "" {
			t.Errorf("in time: %q", got)
		}
		if got := l.exceeded(time.Now().Add(time.Second + 1)); got != "too late" {
			t.Errorf("late: %q", got)
		}
		// A timer that still fires for the old deadline does not count.
		l.move(time.Second, "later")
		l.stop()
		l.fire()
		if got := l.exceeded(time.Now()); got != "" {
			t.Errorf("moved: %q", got)
		}
	})
}

func within(timeout time.Duration, m Method) Order {
	return Order{Timeout: timeout, Method: m, Started: func() {}}
}
