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
	return in.has(problem.Defective.With(given{Defect: d, Path: d.Program})).Instead(createdSource(in, []string{d.Program})...)
}

// exit returns the problem of a process that has ended.
func exit(in *Input, code int, e healthcheck.Evidence) *problem.Problem {
	f, silent := given{ExitCode: code}, e.Console != nil && len(e.Console.Lines) == 0
	p := in.has(problem.Crashed.With(f))
	switch signal := syscall.Signal(code - 128); {
	case code == 0:
		p = in.has(problem.ExitsAndRestarts).Lead(doubtsOnCommand(in)...)
	case code < 0:
		p = in.has(problem.ExitUnknown)
	case code == 126, code == 127:
		p.Instead(problem.ShellCode)
	case signal > 0 && signal <= syscall.SIGTERM:
		p.Add(problem.BySignal.With(f))
	}
	if silent {
		p.Add(problem.Seen.With(given{Text: e.Console.Note}))
	}
	if silent && code > 0 && code != 126 && code != 127 {
		p.Instead(problem.LogsElsewhere)
	}
	if code == 127 && e.Console != nil {
		if mistake := mistakeOfImage(complaintIn(stderrLast(e.Console))); mistake != nil {
			return p.Instead(mistake...)
		}
	}
	if code > 0 {
		suspectLog(in, p, e)
	}
	suspectMounts(in, p, e)
	suspectResources(in, p, e)
	return p
}

// doubtsOnCommand returns why the command of a service may not start its application.
func doubtsOnCommand(in *Input) []problem.Statement {
	switch argv := slices.Concat(in.container().Command, in.container().Args); {
	case in.local: // its spec lacks the command
	case len(argv) == 0:
		return []problem.Statement{problem.RunsImageCommand}
	case slices.Contains(argv, "&&"):
		return []problem.Statement{problem.RunsWithoutShell}
	}
	return nil
}
