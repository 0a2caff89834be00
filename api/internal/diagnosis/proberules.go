// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/satl"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/host/program"
	"satld/internal/model/policy"
)

// This file has the rules of probeFailure.

func (f failingProbe) timedOut() bool { return f.last.Result == "timed_out" }

func nodeCannotProbe(f failingProbe) *problem.Problem {
	if f.phase != probe.PhaseSetup {
		return nil
	}
	return f.has(problem.NodeCannotProbe)
}

func nodeIsStarved(f failingProbe) *problem.Problem {
	if slow := f.timedOut() || f.phase == probe.PhaseRun; !slow || !f.in.starved(f.task) {
		return nil
	}
	node := given{Node: f.in.Host(f.task.NodeID)}
	return f.has(problem.Starved.With(node), problem.NodeStarved.With(node))
}

func timesOut(f failingProbe) *problem.Problem {
	switch {
	case f.phase == probe.PhaseRun:
	case !f.timedOut(), f.phase == "", f.phase == probe.PhaseFile:
		return nil
	case f.phase == probe.PhaseConnect:
		return f.has(problem.NoConnection.With(given{Port: f.Port}))
	case f.phase == probe.PhaseTLS:
		return f.has(problem.NoHandshake)
	}
	p := f.has(problem.TimesOut)
	if f.Kind == healthcheck.Exec {
		p.Add(problem.CommandTimesOut)
	}
	if f.Timeout < time.Minute { // the most that every profile allows
		p.Add(problem.TryPatiently)
	}
	p.Add(f.slowStart()...)
	// Unless its load is weighed, no late probe reports whether it is only busy.
	if !policy.Of(f.task.ServiceAnnotations.Labels).Probe.WeighsLoad && f.Kind == healthcheck.Exec && f.hasPassed() {
		p.Add(problem.MayBeLoad)
	}
	return p
}

func isRefused(f failingProbe) *problem.Problem {
	if f.phase != probe.PhaseConnect || f.last.Result != "refused" {
		return nil
	}
	p := f.has(problem.Refused.With(given{Port: f.Port}))
	if f.Port == 0 {
		p.Add(problem.PortUnknown)
	}
	switch f.compareSockets(p, f.Port, false); {
	case p.Kind() == satl.ProbePort:
		return p
	case f.hasPassed():
		return p.Add(problem.ClosedAgain)
	case failed(f.task) && f.e.Phase != "":
		p.Add(problem.UntilTheEnd)
	}
	return p.Add(f.slowStart()...).Add(problem.NeverOpened)
}

// compareSockets compares the probed port with those that the task listens on. A probe from inside the task
// also reaches its loopback.
func (f failingProbe) compareSockets(p *problem.Problem, port uint16, inside bool) {
	var onPort []healthcheck.Listener
	var others, local []uint16
	for _, l := range f.e.Listening {
		switch {
		case l.Port == port:
			onPort = append(onPort, l)
		case l.Loopback && !inside:
			local = append(local, l.Port)
		default:
			others = append(others, l.Port)
		}
	}
	switch probed := (given{Port: port, Ports: others}); {
	case port == 0 && f.Kind == healthcheck.HTTP && len(slices.Compact(slices.Clone(others))) > 1:
		p.Instead(problem.ProbePortUnclear.With(probed), problem.ChooseRoutePort)
	case port == 0 && f.Kind == healthcheck.HTTP && len(others) == 0 && len(local) > 0:
		p.Instead(problem.OnlyLoopback.With(given{Port: local[0]}))
	case port == 0, len(f.e.Listening) == 0, slices.Contains(onPort, healthcheck.Listener{Port: port}):
	case inside && len(onPort) > 0:
		if !slices.ContainsFunc(onPort, func(l healthcheck.Listener) bool { return !l.IPv6Only }) {
			p.Add(problem.SeenOnlyIPv6.With(probed))
		}
	case slices.Contains(onPort, healthcheck.Listener{Port: port, IPv6Only: true}):
		p.Instead(problem.OnlyIPv6.With(probed))
	case len(onPort) > 0:
		p.Instead(problem.OnlyLoopback.With(probed))
	case len(others) == 0: // no probe could reach these, and many programs open one for their administration first
		p.Add(problem.SeenOnlyLocal.With(given{Ports: local}))
	default:
		p.Instead(problem.ListensElsewhere.With(probed)).Add(useOpenPort(f.task, port, others)...)
	}
}

func getsNoResponse(f failingProbe) *problem.Problem {
	if f.phase != probe.PhaseResponse || f.last.Result != "reset" && f.last.Result != "closed" {
		return nil
	}
	p := f.has(problem.NoResponse.With(given{Text: f.last.Result}), f.remedy())
	if !f.hasPassed() && f.Kind == healthcheck.HTTP {
		p.Add(problem.NoWebServer)
	}
	return p
}

// remedy returns the advice that the record of a failed deploy has for the last result.
func (f failingProbe) remedy() problem.Statement {
	return problem.ProbeRemedy.With(given{Text: f.e.ProbeCause()})
}

func getsWrongAnswer(f failingProbe) *problem.Problem {
	if f.phase == probe.PhaseBody {
		return f.has(problem.WrongBody, f.remedy())
	}
	status, err := strconv.Atoi(f.last.Result)
	if f.phase != probe.PhaseStatus || f.Kind == healthcheck.GRPC || err != nil {
		return nil
	}
	p := f.has(problem.GetsStatus.With(given{Status: status}))
	switch {
	case status == http.StatusServiceUnavailable:
		p.Instead(problem.Unavailable).Add(f.slowStart()...)
	case status < http.StatusBadRequest && f.Profile != healthcheck.Gate:
		p.Instead(problem.LetStatusPass.With(given{Text: f.Pass.String(), Status: status}))
	case status >= http.StatusInternalServerError:
		p.Add(problem.WholeLog)
	case status == http.StatusNotFound, status == http.StatusForbidden, status == http.StatusUnauthorized:
		p.Add(problem.TryOtherPath.With(given{Protocol: f.Kind.String()}))
	}
	return p
}

// command returns how the probe's command has failed. ran is false if the probe has failed otherwise.
func (f failingProbe) command() (_ program.Failure, ran bool) {
	code, _ := f.e.ExitCode()
	return program.Failure{Argv: f.Argv, ExitCode: code, Output: f.output()}, f.phase == probe.PhaseStart || f.phase == probe.PhaseExit || f.last.Result == "exit -1"
}

func commandCannotRun(f failingProbe) *problem.Problem {
	run, ran := f.command()
	if !ran {
		return nil
	}
	defect, missing := f.e.ProbeDefect, run.NotFound()
	if f.e.Phase == "" && missing != "" { // an earlier release does not look at the files
		defect = &program.Defect{Kind: program.Missing, Program: missing}
	}
	switch {
	case defect != nil && defect.Kind == program.Missing:
		return f.has(problem.ProgramMissing.With(given{Path: defect.Program}), f.fromOutside())
	case defect != nil:
		return f.has(problem.ProgramDefective.With(given{Defect: *defect, Path: defect.Program}))
	case run.ExitCode == 126:
		return f.has(problem.NotExecutable)
	case run.ExitCode == 127, missing != "":
		return f.has(problem.ProgramNotFound)
	case f.e.Phase == probe.PhaseStart:
		return f.has(problem.ProbeNotStarted)
	case run.ExitCode < 0:
		return f.has(problem.ProbeNoExit)
	}
	return nil
}

// fromOutside returns how to replace a command by a probe of a port.
func (f failingProbe) fromOutside() problem.Statement {
	var open []uint16
	for _, l := range f.e.Listening {
		if !l.Loopback && !l.IPv6Only {
			open = append(open, l.Port)
		}
	}
	port := cmp.Or(commandPort(f.Argv), healthcheck.SpecOf(f.task).TargetPort)
	if len(open) == 1 {
		port = open[0]
	}
	switch {
	case !slices.Contains(open, port) || f.Profile == healthcheck.Gate:
		return problem.SeeOutsideProbes
	case f.e.Readiness:
		return problem.ProbeOpenPort.With(given{Port: port, Replaces: []string{"label " + healthcheck.ReadyPrefix + "cmd"}})
	}
	return problem.ProbeOpenPort.With(given{Port: port, Replaces: probeCommandKeys(f.in)})
}

// clientStatus matches how curl, wget and Python report an HTTP status.
var clientStatus = regexp.MustCompile(`(?:returned error: (?:HTTP/\S+ )?|ERROR |HTTP Error )([45]\d\d)\b`)

func commandFails(f failingProbe) *problem.Problem {
	run, ran := f.command()
	if !ran {
		return nil
	}
	if m := clientStatus.FindStringSubmatch(run.Output); m != nil {
		status, _ := strconv.Atoi(m[1]) // it has three digits
		p := f.has(problem.GetsStatus.With(given{Status: status}))
		if status == http.StatusServiceUnavailable {
			p.Instead(problem.UnavailableLog).Add(f.slowStart()...)
		}
		return p
	}
	p := f.has(problem.ProbeExits.With(given{ExitCode: run.ExitCode}))
	if run.ExitCode == 22 && run.Names("curl") || run.ExitCode == 8 && run.Names("wget") { // see their manuals
		return p.Add(problem.GetsHTTPError)
	}
	if f.compareSockets(p, commandPort(f.Argv), true); p.Kind() != satl.ProbePort {
		p.Lead(f.slowStart()...)
	}
	return p
}

// failsOtherwise applies to any probe.
func failsOtherwise(f failingProbe) *problem.Problem {
	return f.has(problem.ProbeFails.With(given{Text: strings.ReplaceAll(f.last.Result, "_", " ")}), f.remedy())
}

// localURL matches an address of the task itself in a command, with a scheme, a port or both.
var localURL = regexp.MustCompile(`(?:(https?)://)?(?:localhost|127\.0\.0\.1|0\.0\.0\.0|\[::1?\])(:\d*)?`)

// commandPort returns the port of its own task that a command connects to, or 0 if that is not evident.
func commandPort(argv []string) uint16 {
	m := localURL.FindStringSubmatch(strings.Join(argv, " "))
	if m == nil || slices.ContainsFunc(argv, func(arg string) bool { return strings.Contains(arg, "--unix-socket") }) {
		return 0
	}
	if m[2] == "" {
		return map[string]uint16{"http": 80, "https": 443}[m[1]]
	}
	port, _ := strconv.ParseUint(m[2][1:], 10, 16) // 0 before a variable of the shell
	return uint16(port)
}
