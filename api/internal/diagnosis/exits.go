// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"syscall"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/healthcheck"
	"satld/internal/host/program"
)

// hasCrashed reports whether a task's node knows that its process has ended by itself.
func hasCrashed(e healthcheck.Evidence) bool {
	return e.Compute != nil && e.Compute.Crashed && e.Compute.ExitCode != nil
}

// survivedOOM reports whether a task ran on after a kill for memory, so that it may have ended for another reason.
func survivedOOM(code int, e healthcheck.Evidence) bool {
	return e.Compute != nil && e.Compute.OOMKills > 0 && code != 128+int(syscall.SIGKILL)
}

// ended returns why the process of a task has ended, according to evidence with its exit code.
func ended(in *Input, spec *api.TaskSpec, e healthcheck.Evidence) *problem.Problem {
	switch code := *e.Compute.ExitCode; {
	case e.Defect != nil:
		return defective(in, *e.Defect)
	case e.Compute.OOMKilled && !survivedOOM(code, e):
		return killedForMemory(in, spec, e.Compute.NodeShort)
	default:
		return exit(in, code, e)
	}
}

// defective returns the problem of a task whose command cannot be executed.
func defective(in *Input, d program.Defect) *problem.Problem {
	return in.has(problem.Defective.With(given{Defect: d, Path: d.Program})).Instead(missingSource(logFacts{Input: in, lines: []string{d.Program}})...)
}

// exit returns the problem of a process that has ended.
func exit(in *Input, code int, e healthcheck.Evidence) *problem.Problem {
	f := given{ExitCode: code}
	p := in.has(problem.Crashed.With(f))
	switch signal := syscall.Signal(code - 128); {
	case code == 0:
		p = in.has(problem.ExitsAndRestarts)
		if c := in.container(); slices.Contains(slices.Concat(c.Command, c.Args), "&&") {
			p.Lead(problem.RunsWithoutShell)
		}
	case code < 0:
		p = in.has(problem.ExitUnknown)
	case code == 126, code == 127:
		p.Lead(problem.ShellCode)
	case signal > 0 && signal <= syscall.SIGTERM:
		p.Add(problem.BySignal.With(f))
	}
	switch {
	case e.Console == nil:
	case len(e.Console.Lines) == 0:
		p.Add(seen(e.Console.Note)...)
	case code == 127:
		p.Instead(mistakeOfImage(complaintIn(stderrLast(e.Console)))...)
	}
	suspectLog(in, p, e)
	suspectResources(in, p, e)
	return p
}
