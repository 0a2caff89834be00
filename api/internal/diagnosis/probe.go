// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/host/program"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/internal/model/remedy"
	"satld/internal/util/fault"
	"satld/orchestrator"
	"satld/orchestrator/task"
)

// ProbeOf resolves the probe of a task, which was valid when it was created.
func ProbeOf(t *api.Task) (healthcheck.Settings, bool) {
	p, err := healthcheck.Resolve(healthcheck.SpecOf(t))
	return p.Settings, err == nil && p.Probed
}

// probed reports whether the service has a probe. Only a task that has run knows whether it inherits one from its image.
func (in Input) probed() bool {
	if slices.ContainsFunc(in.Tasks, func(t *api.Task) bool { return condition.Of(t).Unprobed && !in.outdated(t) }) {
		return false
	}
	_, probed := ProbeOf(&api.Task{Spec: in.Service.Spec.Task, ServiceAnnotations: in.Service.Spec.Annotations, Endpoint: in.Service.Endpoint})
	return probed
}

// settingsFor returns the settings of the task's probe that some evidence is about.
func settingsFor(t *api.Task, e healthcheck.Evidence) healthcheck.Settings {
	p, _ := healthcheck.Resolve(healthcheck.SpecOf(t)) // valid when it was created
	if e.Readiness && p.Ready != nil {
		return p.Ready.Settings
	}
	return p.Settings
}

// probeProblem returns why the probes of a task fail.
func (in Input) probeProblem(t *api.Task) *satl.Problem {
	switch e := in.evidence(t); {
	case condition.Of(t).Overload != condition.NoOverload:
		return in.overloaded(t)
	case hasCrashed(e): // its probe has only noticed that
		return in.ended(&t.Spec, *e.Compute.ExitCode, e)
	case e.Failing():
		return in.probeFailure(t, e)
	case e.Passes > 0:
		return ofReadiness(e, &satl.Problem{
			Kind: satl.ProbeFails, Cause: fmt.Sprintf("its probe passes again: %d of %d passes in a row", e.Passes, settingsFor(t, e).ReturnAfter),
			Advice: "Wait: it gets traffic again after the last of them.",
		})
	}
	// Only the first failures of a version have records, and they stand for the rest of their series.
	if r := in.lastRecord(t); r != nil && r.Gate != nil && r.Gate.Failing() && failed(t) && !r.At.Before(task.FailingSince(t)) {
		if c := r.Gate.Compute; c == nil || c.ExitCode == nil {
			return in.probeFailure(t, *r.Gate)
		}
	}
	p := &satl.Problem{
		Kind: satl.ProbeFails, Cause: "its probe fails", Evidence: []string{fault.Line(Reword(t, t.Status.Err))},
		Advice: fmt.Sprintf("Run it with %s to see its result.", command("health", "try", in.name())),
	}
	if in.starved(t) { // its node is too slow to send the evidence
		in.blameNode(t, p)
	}
	return p
}

// failingProbe is a probe of a task whose last result is a failure.
type failingProbe struct {
	healthcheck.Settings
	in   Input
	task *api.Task
	e    healthcheck.Evidence
	last healthcheck.Run
}

// probeFailure explains evidence whose last probe has failed. Its cause and advice quote neither the probe's
// arguments, which may hold a password, nor its output.
func (in Input) probeFailure(t *api.Task, e healthcheck.Evidence) *satl.Problem {
	f := failingProbe{settingsFor(t, e), in, t, e, e.ProbeSequence[len(e.ProbeSequence)-1]}
	p := &satl.Problem{Kind: satl.ProbeFails, Cause: "its probe fails: " + strings.ReplaceAll(f.last.Result, "_", " "), Advice: e.ProbeCause()}
	p.Evidence = []string{"the last probe: " + f.last.Result}
	if f.last.Count > 1 {
		p.Evidence[0] = fmt.Sprintf("the last %d probes: %s", f.last.Count, f.last.Result)
	}
	if output := f.output(); output != "" {
		if f.Kind == healthcheck.Exec {
			lines := strings.FieldsFunc(output, func(r rune) bool { return r == '\n' || r == '\r' }) // as after curl's progress meter
			output = cmp.Or(complaintIn(lines[len(lines)-1:]), output)
		}
		p.Evidence = append(p.Evidence, "probe output: "+fault.Line(output))
	}
	timedOut := f.last.Result == "timed_out"
	switch phase := f.phase(); {
	case phase == probe.PhaseSetup:
		p.Cause, p.Advice = "its node cannot run its probe", "This says nothing about the application. See the probe's output, and the log of satld on that node."
	case (timedOut || phase == probe.PhaseRun) && in.starved(t):
		in.blameNode(t, p)
	case phase == probe.PhaseConnect && timedOut:
		p.Cause = fmt.Sprintf("its probe gets no connection to port %d in time", f.Port)
		p.Advice = "The application may hang with a full queue of connections, or a packet filter may drop them."
	case phase == probe.PhaseConnect && f.last.Result == "refused":
		f.explainRefusal(p)
	case phase == probe.PhaseTLS && timedOut:
		p.Cause, p.Advice = "its probe connects, but the TLS handshake times out", "The application may hang, or the port may not speak TLS."
	case timedOut && phase != "" && phase != probe.PhaseFile, phase == probe.PhaseRun:
		f.explainTimeout(p)
	case phase == probe.PhaseResponse && (f.last.Result == "reset" || f.last.Result == "closed"):
		p.Cause = "its probe connects, but gets no response: the connection is " + f.last.Result
		p.Advice += f.withoutHTTP()
	case phase == probe.PhaseStatus && f.Kind != healthcheck.GRPC:
		f.explainStatus(p)
	case phase == probe.PhaseBody:
		p.Cause = "its probe gets a response whose body does not pass"
	case phase == probe.PhaseStart, phase == probe.PhaseExit, f.last.Result == "exit -1":
		f.explainCommand(p)
	}
	if phase := f.phase(); phase != probe.PhaseSetup && !in.starved(t) {
		in.withLog(p, e)
	}
	f.nameImageProbe(p)
	in.suggestNotReady(p)
	p = in.withResources(in.withStall(ofReadiness(e, p), &t.Spec, e.Stall), e)
	f.explainRecovery(p)
	return p
}

// recoveryReasons say why a task keeps its time to recover.
var recoveryReasons = map[taskhealth.Recovery]string{
	taskhealth.UsesCPU:    "because it uses the CPU",
	taskhealth.UsesDisk:   "because it uses the disk, or waits for it",
	taskhealth.ClosedPort: "because it has closed its port, as a database does during a recovery",
	taskhealth.Undecided:  "but only if it begins to use the CPU or the disk",
	taskhealth.Unreadable: "because its node cannot tell a recovery from a hang",
}

// explainRecovery says what satld waits for before it replaces a task with data.
func (f failingProbe) explainRecovery(p *satl.Problem) {
	if why, waits := recoveryReasons[f.e.Recovery]; waits {
		p.Advice = fmt.Sprintf("satld waits about %s for it to recover, %s. %s", short(healthcheck.SustainedReplace(f.Settings)), why, p.Advice)
	}
}

// phase returns where the last probe failed. For evidence of an earlier release it is "" unless the result tells.
func (f failingProbe) phase() probe.Phase {
	code, ran := f.e.ExitCode()
	switch {
	case f.e.Phase != "":
		return f.e.Phase
	case f.last.Result == "refused":
		return probe.PhaseConnect
	case ran && code > 0:
		return probe.PhaseExit
	case f.e.Last != nil && strconv.Itoa(f.e.Last.Status) == f.last.Result:
		return probe.PhaseStatus
	}
	return ""
}

// output returns what the last probe got or printed, unless its result says the same.
func (f failingProbe) output() string {
	var text string
	switch a, phase := f.e.Last, f.phase(); {
	case phase == probe.PhaseConnect:
	case f.e.Failure != "":
		text = f.e.Failure
	case a == nil:
	case a.ExitCode != nil:
		text = cmp.Or(a.Text, a.Output)
	case a.Outcome == f.last.Result:
		text = strings.TrimSuffix(a.Output+": "+cmp.Or(a.Text, a.Body), ": ")
	case phase == probe.PhaseStatus:
		text = cmp.Or(a.Text, a.Body)
	}
	text, _ = probe.PageText(text) // an earlier release sends the markup
	return text
}

func (f failingProbe) explainRefusal(p *satl.Problem) {
	p.Cause = "nothing listens on the probed port"
	if f.Port != 0 {
		p.Cause = fmt.Sprintf("nothing listens on %d", f.Port)
	}
	f.explainPort(p, f.Port, false)
	switch {
	case p.Kind == satl.ProbePort:
	case f.hasPassed():
		p.Advice = "The application has closed the port, but still runs: its log may say why."
	default:
		p.Advice = strings.TrimSpace(f.longerStart() + " Its log may say what it waits for, or that it serves elsewhere.")
		if failed(f.task) && f.e.Phase != "" {
			p.Cause += " by the end of the time for its start"
		}
	}
}

func (f failingProbe) explainTimeout(p *satl.Problem) {
	const patient = time.Minute // the most that every profile allows
	p.Cause = "its probe connects, but gets no complete response in time"
	if f.Kind == healthcheck.Exec {
		p.Cause = "its probe times out: the command does not end in time"
	}
	p.Advice = "The application hangs, is too busy, or waits for another service."
	if f.Timeout < patient {
		p.Advice += fmt.Sprintf(" See how long it takes with %s.", command("health", "try", f.in.name(), f.flag("timeout"), short(patient)))
	}
	p.Advice += f.longerStart()
	if !policy.Of(f.task.ServiceAnnotations.Labels).Probe.WeighsLoad && f.Kind == healthcheck.Exec && f.hasPassed() {
		// Unless its load is weighed, no late probe reports whether it is only busy.
		p.Advice += " It has passed before, so load may be the reason."
	}
}

func (f failingProbe) explainStatus(p *satl.Problem) {
	p.Cause = "its probe gets HTTP " + f.last.Result
	switch status, _ := strconv.Atoi(f.last.Result); { // or else 0
	case status == http.StatusServiceUnavailable:
		p.Advice = "The application says that it is not available: its answer or its log may say why." + f.longerStart()
	case status < http.StatusBadRequest && f.Profile != healthcheck.Gate:
		p.Advice = fmt.Sprintf("The probe passes only on %v. Change the answer, or let it pass%s",
			f.Pass, f.in.how(f.either(remedy.ProbePass, remedy.ReadyPass).To(fmt.Sprint(f.Pass, ",", status))))
	case status >= http.StatusInternalServerError:
		p.Advice += " " + f.in.wholeLog()
	case status == http.StatusNotFound, status == http.StatusForbidden, status == http.StatusUnauthorized:
		p.Advice += fmt.Sprintf(" %s tests another path with %s, without a deploy.", command("health", "try", f.in.name()), f.flag(f.Kind.String()))
	}
}

// clientStatus matches how curl, wget and Python report an HTTP status.
var clientStatus = regexp.MustCompile(`(?:returned error: (?:HTTP/\S+ )?|ERROR |HTTP Error )([45]\d\d)\b`)

func (f failingProbe) explainCommand(p *satl.Problem) {
	code, _ := f.e.ExitCode()
	failure := program.Failure{Argv: f.Argv, ExitCode: code, Output: f.output()}
	defect, missing := f.e.ProbeDefect, failure.NotFound()
	if f.e.Phase == "" && missing != "" { // an earlier release does not look at the files
		defect = &program.Defect{Kind: program.Missing, Program: missing}
	}
	try := command("health", "try", f.in.name())
	switch status := clientStatus.FindStringSubmatch(failure.Output); {
	case defect != nil && defect.Kind == program.Missing:
		p.Kind, p.Cause = satl.ProbeCommand, fault.Line(fmt.Sprintf("the probe needs %s, which is not in the image", defect.Program))
		p.Advice = "Install it in the image, or let satld probe from outside, which needs no program. " + f.fromOutside()
	case defect != nil:
		cause, advice := defect.Explain()
		p.Kind, p.Cause, p.Advice = satl.ProbeCommand, fault.Line("the probe cannot run: "+cause), advice
	case code == 126:
		p.Kind, p.Cause, p.Advice = satl.ProbeCommand, "the probe's command cannot be executed", "Its output says more: see "+try+"."
	case code == 127, missing != "":
		p.Kind, p.Cause, p.Advice = satl.ProbeCommand, "the probe needs a program that is not found", "Its output says more: see "+try+"."
	case f.e.Phase == probe.PhaseStart:
		p.Cause, p.Advice = "its probe cannot be started", "Its output says why: see "+try+"."
	case code < 0:
		p.Cause, p.Advice = "its probe times out, or cannot run", "Its output says which."
	case status != nil:
		answered, _ := strconv.Atoi(status[1]) // it has three digits
		p.Cause, p.Advice = "its probe gets HTTP "+status[1], healthcheck.StatusCause(answered)
		if answered == http.StatusServiceUnavailable {
			p.Advice = "The application says that it is not available: its log may say why." + f.longerStart()
		}
	default:
		p.Cause, p.Advice = fmt.Sprintf("its probe fails with exit code %d", code), "Run it with "+try+" to see all its output."
		if code == 22 && failure.Names("curl") || code == 8 && failure.Names("wget") { // see their manuals
			p.Cause += ": it gets an HTTP error"
			return
		}
		if f.explainPort(p, commandPort(f.Argv), true); p.Kind != satl.ProbePort {
			p.Advice = strings.TrimSpace(f.longerStart() + " " + p.Advice)
		}
	}
}

// withoutHTTP returns a space and the advice for a port that may never have spoken HTTP, or "".
func (f failingProbe) withoutHTTP() string {
	if f.hasPassed() || f.Kind != healthcheck.HTTP {
		return ""
	}
	name := f.in.words().Name
	return fmt.Sprintf(" If it is no web server, replace %s by %s, or by a command such as pg_isready for PostgreSQL.",
		name(f.either(remedy.ProbeHTTP, remedy.ReadyHTTP)), name(f.either(remedy.ProbeTCP, remedy.ReadyTCP)))
}

// fromOutside returns how to replace a command by a probe of a port.
func (f failingProbe) fromOutside() string {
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
	byHTTP, byTCP := f.in.words().Name(f.either(remedy.ProbeHTTP, remedy.ReadyHTTP)), f.either(remedy.ProbeTCP, remedy.ReadyTCP)
	if !slices.Contains(open, port) || f.Profile == healthcheck.Gate {
		return fmt.Sprintf("See %s and %s.", byHTTP, f.in.words().Name(byTCP))
	}
	change := byTCP.To(fmt.Sprint(port))
	if f.e.Readiness {
		change.Replaces = []string{"label " + healthcheck.ReadyPrefix + "cmd"}
	} else {
		change = f.in.insteadOfCommand(change)
	}
	return fmt.Sprintf("Use %s with a path, or at least probe its port%s", byHTTP, f.in.how(change))
}

// hasPassed reports whether the probe is known to have passed before.
func (f failingProbe) hasPassed() bool {
	return task.Served(f.task) || slices.ContainsFunc(f.e.ProbeSequence, func(r healthcheck.Run) bool {
		status, _ := strconv.Atoi(r.Result) // or else 0
		return f.Profile != healthcheck.Gate && f.Pass.Contains(status) || slices.Contains([]string{"exit 0", "connected", probe.Serving}, r.Result)
	})
}

// longerStart returns a space and the advice for a task that may only be slow to start, or "". It names the
// setting that the probe's profile accepts.
func (f failingProbe) longerStart() string {
	if f.hasPassed() || f.Action == healthcheck.None || f.Profile == healthcheck.Gate {
		return ""
	}
	name, setting, now := "start period", remedy.StartPeriod, max(f.StartPeriod, healthcheck.ReportedStart(f.task))
	switch {
	case f.Readiness:
		name, setting, now = "start limit", remedy.ReadyStartLimit, orchestrator.StartWait(f.task)
	case f.StartLimit > 0:
		name, setting, now = "start limit", remedy.StartLimit, f.StartLimit
	}
	if used := f.in.Now.Sub(entered(f.task)); f.task.Status.State == api.TaskStateStarting && used < now/2 && overdue(f.task) == "" {
		return fmt.Sprintf(" It may only be slow: it has used %v of its %s of %v.", max(used, 0).Round(time.Second), name, now)
	}
	if 2*now > time.Hour {
		return ""
	}
	return " If it only needs longer to start, raise its " + name + f.in.how(setting.To(longer(now)))
}

// either returns the one of two settings that belongs to this probe.
func (f failingProbe) either(health, readiness remedy.Setting) remedy.Setting {
	if f.e.Readiness {
		return readiness
	}
	return health
}

// flag returns the flag of `satl health try` for an option of this probe.
func (f failingProbe) flag(option string) string {
	if f.e.Readiness {
		return "--ready-" + option
	}
	return "--health-" + option
}

// ofReadiness marks a problem whose evidence is that of a readiness probe.
func ofReadiness(e healthcheck.Evidence, p *satl.Problem) *satl.Problem {
	if !e.Readiness {
		return p
	}
	p.Cause = "not ready: " + strings.Replace(p.Cause, " probe ", " readiness probe ", 1)
	if p.Kind == satl.ProbeFails {
		p.Kind = satl.NotReady
	}
	return p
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
