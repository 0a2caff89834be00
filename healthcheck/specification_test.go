// SPDX-License-Identifier: BSD-2-Clause

package healthcheck_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/host/platform"
	rules "satld/internal/model/policy"
)

// A statement is a sentence of SatL's page "Healthchecks". Either got returns want, or other tests show it.
type statement struct {
	says    string
	got     observation
	want    string
	shownBy string // "DIRECTORY TEST", or several with commas; TEST may be "TestName/subtest"
	differs string // what satld does instead, on purpose; the row then tests that
}

type (
	observation func(*testing.T) string
	check       = container.HealthConfig // without a Test, it has a command
)

const sec = time.Second

// specification has the page's headings and statements, in its order.
//
// In a script, each character is a probe: + passes, - exits with 1, 2 exits with 2, h hangs, x cannot be run.
// A verdict reads "TIME STATUS/STREAK".
var specification = []struct {
	heading    string
	statements []statement
}{
	{"Defining one", []statement{
		{says: "satl service create has no healthcheck flags", differs: "it has them", shownBy: "test/e2e/health TestDocumentedExamples"},
		{says: "a probe comes from the Docker CLI", shownBy: "test/e2e/services TestPublishedDefaults"},
		{says: "or from the spec, in nanoseconds", got: timings(check{Interval: 10000000000, Timeout: 2000000000, Retries: 3, StartPeriod: 30000000000}),
			want: "interval 10s, timeout 2s, retries 3, start period 30s"},
		{says: "CMD execs the argument vector directly", got: runs("CMD", "curl", "a b"), want: `["curl" "a b"]`},
		{says: "CMD-SHELL goes through sh -c", got: runs("CMD-SHELL", "curl || exit 1"), want: `["/bin/sh" "-c" "curl || exit 1"]`},
		{says: "NONE means no probe, with a warning", differs: "no warning, as in Docker", got: runs("NONE"), want: "no probe"},
		{says: "so does an unrecognised first element", got: runs("SHELL", "true"), want: "no probe, with a warning"},
	}},
	{"Probe the task's own address", []statement{
		{says: "there is no localhost", differs: "a task has 127.0.0.1", shownBy: "network TestHostJailsReachEachOther, test/e2e/health TestProbes/no shell"},
		{says: "in a compose file, a literal $ is written $$", shownBy: "cmd/satl/compose TestVariablesInEveryEncoding"},
	}},
	{"The image's HEALTHCHECK is not inherited", []statement{
		{says: "an image that declares HEALTHCHECK gets no probe", got: runs(), want: "no probe", shownBy: "test/e2e/health TestProbes/image's HEALTHCHECK"},
		{says: "its task reaches RUNNING on start", shownBy: "executor TestStartWithoutProbeReturnsAtOnceAndServes"},
		{says: "the inherit marker means no healthcheck", got: runs(""), want: "no probe"},
		{says: "only the spec's healthcheck is honoured", differs: "a label, the preset, satl compose and run inherit", shownBy: "healthcheck TestWithImage"},
	}},
	{"How a probe is judged", []statement{
		{says: "it runs with the container's environment, directory and user", shownBy: "test/e2e/health TestProbes/as the container's user, jail TestJailProbeIsTheTask"},
		{says: "0 is healthy, anything else a failure", got: verdicts(check{}, "+-2"), want: "5s healthy/0, 35s healthy/1, 1m5s healthy/2"},
		{says: "the defaults are Docker's", got: timings(check{}), want: "interval 30s, timeout 30s, retries 3, start period 0s"},
		{says: "the first probe runs one interval after the start", got: verdicts(check{Interval: 4 * sec}, "+"), want: "4s healthy/0"},
		{says: "Retries consecutive failures make it unhealthy", got: verdicts(check{Interval: sec}, "+---"), want: "1s healthy/0, 2s healthy/1, 3s healthy/2, 4s unhealthy/3"},
		{says: "a single success resets the streak", got: verdicts(check{Interval: sec, Retries: 2}, "+-+-"), want: "1s healthy/0, 2s healthy/1, 3s healthy/0, 4s healthy/1"},
		{says: "and makes it healthy immediately", got: verdicts(check{Interval: sec, Retries: 1}, "+-+"), want: "1s healthy/0, 2s unhealthy/1, 3s healthy/0"},
		{says: "failures are ignored while starting, inside StartPeriod", got: verdicts(check{StartPeriod: 12 * sec}, "---"), want: "5s starting/0, 10s starting/0, 15s starting/1"},
		{says: "what counts is that the probe began inside", got: verdicts(check{StartPeriod: 6 * sec, Timeout: 2 * sec}, "hh"), want: "7s starting/0, 14s starting/1"},
		{says: "once healthy, StartPeriod no longer protects", got: verdicts(check{Interval: sec, Retries: 1, StartPeriod: time.Hour}, "+-"), want: "1s healthy/0, 2s unhealthy/1"},
		{says: "a probe that cannot be run is exit code -1", got: lastResult(check{}, "x"), want: "-1 no such file"},
		{says: "so is one that outlives its timeout, in Docker's wording", got: lastResult(check{Timeout: 2 * sec}, "h"), want: "-1 Health check exceeded timeout (2s)"},
		{says: "its process is SIGKILLed rather than abandoned", shownBy: "test/e2e/health TestProbes/ignores SIGTERM, jail TestJailProbeTimesOutAndIsKilled"},
		{says: "the log keeps the last 5 results, with up to 4096 bytes", got: logged("22+-+-+"), want: "exit codes [0 1 0 1 0], 4096 bytes"},
	}},
	{"Healthcheck.StartInterval is not supported", []statement{
		{says: "it has no field in the spec", differs: "it works", got: verdicts(check{StartInterval: 2 * sec}, "-++"), want: "2s starting/1, 4s healthy/0, 34s healthy/0"},
		{says: "a slow starter is not held back by a long interval", got: verdicts(check{Interval: time.Minute}, "-++"), want: "5s starting/1, 10s healthy/0, 1m10s healthy/0"},
		{says: "an interval shorter than 5 s is never slowed down", got: verdicts(check{Interval: 2 * sec}, "-+"), want: "2s starting/1, 4s healthy/0"},
	}},
	{"Publishing a port tightens the defaults", []statement{
		{says: "the probe takes a dead backend out of the traffic", shownBy: "test/e2e/traffic TestTrafficFollowsHealth"},
		{says: "a published service has tighter defaults", got: timings(published(check{})), want: "interval 5s, timeout 3s, retries 2, start period 0s"},
		{says: "and only there", differs: "the preset has them too", shownBy: "api/internal/admit TestAdmitPublished"},
		{says: "if you set the interval, it is the timeout", got: timings(published(check{Interval: 10 * sec})), want: "interval 10s, timeout 10s, retries 2, start period 0s"},
		{says: "but at most 30 s", got: timings(published(check{Interval: time.Minute})), want: "interval 1m0s, timeout 30s, retries 2, start period 0s"},
		{says: "field by field, only where unset", got: timings(published(check{Retries: 4, StartPeriod: sec})), want: "interval 5s, timeout 3s, retries 4, start period 1s"},
		{says: "Docker's behaviour is available by asking", got: timings(published(dockers)), want: "interval 30s, timeout 30s, retries 3, start period 0s"},
		{says: "one probe at a time: a hanging one on 5 s, 30 s, 2 takes 70 s", got: verdicts(published(check{Timeout: 30 * sec}), "+hh"), want: "5s healthy/0, 40s healthy/1, 1m15s unhealthy/2"},
	}},
	{"The values are written into the stored spec", []statement{
		{says: "at create and update", shownBy: "api/internal/apitest TestPublishedDefaultsStored"},
		{says: "one log line names them", got: applied, want: "interval=5s timeout=3s retries=2", shownBy: "api/internal/apitest TestPublishedDefaultsStored"},
		{says: "removing the port does not restore Docker's 30 s", shownBy: "api/internal/apitest TestPublishedDefaultsStored"},
	}},
	{"What it buys, and what it costs", []statement{
		{says: "about 10 s until it is out of the pool", got: verdicts(published(check{}), "+--"), want: "5s healthy/0, 10s healthy/1, 15s unhealthy/2"},
		{says: "about 90 s with Docker's defaults", got: verdicts(check{}, "+---"), want: "5s healthy/0, 35s healthy/1, 1m5s healthy/2, 1m35s unhealthy/3"},
	}},
	{"Leaving the pool and being killed are the same event", []statement{
		{says: "an unhealthy container is stopped", got: fate(published(check{}), "+--"), want: "out of traffic, to be replaced"},
		{says: "at once", differs: "the stop waits for the leader's consent", shownBy: "executor TestUnhealthyWaitsForPermission"},
		{says: "Retries separates a blip from a sustained failure", got: fate(published(check{}), "+-+-+-"), want: "in traffic"},
		{says: "MaxAttempts counts per replica and spec version", shownBy: "orchestrator TestBudget6, orchestrator TestRestartCases"},
		{says: "and survives a leadership change", shownBy: "test/e2e/cluster TestBudgetSurvivesLeaderKills"},
		{says: "the default is unlimited", shownBy: "orchestrator TestBudget5"},
	}},
	{"Trading detection latency for stability", []statement{
		{says: "5 s, both unset", got: bounds(check{}), want: "sustained 10 s, worst case 39 s"},
		{says: "5 s, 4 retries", got: bounds(check{Retries: 4}), want: "sustained 20 s, worst case 55 s"},
		{says: "10 s, 3 retries", got: bounds(check{Interval: 10 * sec, Retries: 3}), want: "sustained 30 s, worst case 95 s"},
		{says: "30 s, 3 retries", got: bounds(dockers), want: "sustained 90 s, worst case 255 s"},
		{says: "a failed load is repaired within 5 s", shownBy: "traffic TestDriftIsRepaired"},
	}},
	{"A published service with no probe at all is a warning", []statement{
		{says: "at create and update, in Warnings and in the log, not a refusal", shownBy: "api/internal/apitest TestNoProbeWarning"},
		{says: "in these words", got: noProbeWarning, want: "service web publishes 8080->80/tcp and has no healthcheck: its tasks are published " +
			"as soon as the " + map[string]string{"freebsd": "jail", "linux": "container"}[platform.OS] + " starts, before the workload can answer, and stay published " +
			"while a dead container keeps its share of the traffic"},
	}},
	{"satl run -p is always in that state", []statement{
		{says: "the container API reads no healthcheck", differs: "it does, as in Docker", shownBy: "api/internal/apitest TestCreateKeepsHealthcheck"},
		{says: "a published container is never health-gated", differs: "a label can gate it", shownBy: "healthcheck TestLabelsOfContainers"},
		{says: "it is not warned about", shownBy: "api/internal/apitest TestCreateKeepsHealthcheck"},
	}},
	{"The first difference: health gates RUNNING", []statement{
		{says: "not RUNNING until a probe has passed", shownBy: "executor TestStartReturnsAtTheFirstPass"},
		{says: "STARTING renders as running, (health: starting)", shownBy: "test/e2e/health TestProbes/status and events"},
		{says: "DNS answers with running tasks only", shownBy: "test/e2e/services TestDNSFollowsHealth"},
		{says: "a rolling update loses no requests", shownBy: "test/e2e/services TestUpdateLosesNoRequest"},
		{says: "without a healthcheck, RUNNING when its process starts", shownBy: "executor TestStartWithoutProbeReturnsAtOnceAndServes"},
	}},
	{"The second difference: an unhealthy task is replaced", []statement{
		{says: "Retries failures outside the start period end the task", got: fate(check{StartPeriod: 12 * sec}, "-----"), want: "out of traffic, to be replaced"},
		{says: "stopped with its own stop signal and grace period", shownBy: "executor TestUnhealthyIsKilledAfterItsGrace"},
		{says: "FAILED with the streak and the last exit code", shownBy: "executor TestUnhealthyIsWithdrawnThenStoppedThenFailed"},
		{says: "replaced under the restart policy", shownBy: "test/e2e/services TestServiceLifecycle, orchestrator TestConditions"},
		{says: "one that never becomes healthy fails", got: verdicts(check{}, "---"), want: "5s starting/1, 10s starting/2, 15s unhealthy/3"},
		{says: "StartPeriod is the only grace it gets", differs: "the preset and satl compose allow Docker's times", shownBy: "healthcheck TestHealthyAsInDocker"},
	}},
	{"Health is node-local, and not in the store", []statement{
		{says: "inspect shows State.Health on the task's node", shownBy: "api/internal/apitest TestContainerInspectHealth"},
		{says: "health never enters the store", differs: "no result does, but a changed condition", shownBy: "test/e2e/health TestManyProbes"},
		{says: "service ps shows no health", differs: "it says why a task is out of traffic", shownBy: "test/e2e/health TestWithdrawnTaskReturns"},
		{says: "an adopted task starts again at starting, without its history", got: adopted, want: "starting/0 with 0 results, then healthy/0"},
		{says: "its container was never disturbed", shownBy: "test/e2e/health TestVerdictsSurviveRestart"},
		{says: "for a task elsewhere, ask its node", differs: "satl health asks it for you", shownBy: "test/e2e/health TestHealthAcrossNodes"},
		{says: "or read that node's log by task_id", shownBy: "test/e2e/health TestProbes/status and events"},
	}},
}

func TestSpecification(t *testing.T) {
	for _, section := range specification {
		for _, row := range section.statements {
			t.Run(section.heading+"/"+row.says, func(t *testing.T) {
				if row.differs != "" {
					t.Log("satld differs:", row.differs)
				}
				if row.got == nil || row.shownBy != "" {
					expectTests(t, row.shownBy)
				}
				if row.got == nil {
					return
				}
				if got := row.got(t); got != row.want {
					t.Errorf("\n got %s\nwant %s", got, row.want)
				}
			})
		}
	}
}

// expectTests checks that the tests in a statement's shownBy exist.
func expectTests(t *testing.T, shownBy string) {
	for ref := range strings.SplitSeq(shownBy, ", ") {
		dir, name, _ := strings.Cut(ref, " ")
		test, subtest, _ := strings.Cut(name, "/")
		files, _ := filepath.Glob(filepath.Join("..", dir, "*_test.go"))
		found := slices.ContainsFunc(files, func(file string) bool {
			text, err := os.ReadFile(filepath.Clean(file))
			if err != nil {
				t.Fatal(err)
			}
			_, rest, found := strings.Cut(string(text), "\nfunc "+test+"(t *testing.T)")
			return found && (subtest == "" || strings.Contains(rest, `"`+subtest+`"`))
		})
		if !found {
			t.Errorf("%s has no test %q", dir, name)
		}
	}
}

var dockers = check{Interval: 30 * sec, Timeout: 30 * sec, Retries: 3}

func withCommand(hc check) *check {
	hc.Test = []string{"CMD", "check"}
	return &hc
}

// published returns a healthcheck as it is stored for a service that publishes a port.
func published(hc check) check {
	tight, _ := healthcheck.TightenSpec(withCommand(hc), nil)
	return *tight
}

func applied(*testing.T) string {
	_, text := healthcheck.TightenSpec(withCommand(check{}), nil)
	return text
}

func noProbeWarning(*testing.T) string {
	return healthcheck.NoProbeWarning("web", healthcheck.PublishedText([]healthcheck.PublishedPort{{Published: 8080, Target: 80}}), rules.SafeRollouts)
}

// policy resolves the healthcheck of a task whose image has another one.
func policy(t *testing.T, hc *check) healthcheck.Policy {
	spec, err := healthcheck.Spec{Healthcheck: hc}.WithImage(&v1.HealthConfig{Test: []string{"CMD", "image"}, Interval: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	p, err := healthcheck.Resolve(spec)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func runs(test ...string) observation {
	return func(t *testing.T) string {
		p := policy(t, &check{Test: test})
		switch {
		case p.Probed:
			return fmt.Sprintf("%q", p.Settings.Argv)
		case len(p.Warnings) > 0:
			return "no probe, with a warning"
		}
		return "no probe"
	}
}

func timings(hc check) observation {
	return func(t *testing.T) string {
		s := policy(t, withCommand(hc)).Settings
		return fmt.Sprintf("interval %v, timeout %v, retries %d, start period %v", s.Interval, s.Timeout, s.Retries, s.StartPeriod)
	}
}

// bounds observes a published service with the default grace period.
func bounds(hc check) observation {
	return func(t *testing.T) string {
		s := policy(t, withCommand(published(hc))).Settings
		return fmt.Sprintf("sustained %v s, worst case %v s", healthcheck.Sustained(s).Seconds(), healthcheck.WorstCase(s, 10*sec).Seconds())
	}
}

func verdicts(hc check, script string) observation {
	return func(t *testing.T) string {
		var texts []string
		for _, m := range play(t, hc, script, healthcheck.Watch{})[1:] {
			texts = append(texts, fmt.Sprintf("%v %v/%d", m.at, m.Status, m.Failing.Count))
		}
		return strings.Join(texts, ", ")
	}
}

func lastResult(hc check, script string) observation {
	return func(t *testing.T) string {
		log := play(t, hc, script, healthcheck.Watch{})[len(script)].Log
		return fmt.Sprint(log[len(log)-1].ExitCode, " ", log[len(log)-1].Output)
	}
}

func logged(script string) observation {
	return func(t *testing.T) string {
		var codes []int
		longest := 0
		for _, r := range play(t, check{}, script, healthcheck.Watch{})[len(script)].Log {
			codes, longest = append(codes, r.ExitCode), max(longest, len(r.Output))
		}
		return fmt.Sprintf("exit codes %v, %d bytes", codes, longest)
	}
}

// fate observes what follows from the last probe. No earlier one may have had a consequence.
func fate(hc check, script string) observation {
	return func(t *testing.T) string {
		moments := play(t, hc, script, healthcheck.Watch{})
		i := slices.IndexFunc(moments, func(m moment) bool { return m.Withdrawn || m.ReplaceReason != "" })
		switch {
		case i < 0:
			return "in traffic"
		case i == len(script) && moments[i].Withdrawn && moments[i].ReplaceReason != "":
			return "out of traffic, to be replaced"
		}
		return fmt.Sprintf("after probe %d: withdrawn %v, reason %q", i, moments[i].Withdrawn, moments[i].ReplaceReason)
	}
}

func adopted(t *testing.T) string {
	m := play(t, check{}, "+", healthcheck.Watch{Adopted: true})
	return fmt.Sprintf("%v/%d with %d results, then %v/%d", m[0].Status, m[0].Failing.Count, len(m[0].Log), m[1].Status, m[1].Failing.Count)
}

// A moment is a task's health at some time after its start.
type moment struct {
	healthcheck.Health
	at time.Duration
}

// play lets a Monitor probe a task in virtual time. It returns the health at the start, and after each probe of the script.
func play(t *testing.T, hc check, script string, w healthcheck.Watch) (moments []moment) {
	synctest.Test(t, func(t *testing.T) {
		monitor := healthcheck.NewMonitor(healthcheck.Options{Logger: slog.New(slog.DiscardHandler)})
		go func() { _ = monitor.Run(t.Context()) }()
		w.ID, w.Started, w.Policy, w.Node = "web", time.Now(), policy(t, withCommand(hc)), admissions{}
		w.NewProbe = func(s healthcheck.Settings) probe.Probe {
			return healthcheck.NewProbe(s, probe.Target{Runner: scripted{strings.NewReader(script)}, ContainerID: w.ID})
		}
		monitor.Watch(w)
		h, _ := monitor.Get(w.ID, taskhealth.Live)
		moments = []moment{{Health: h}}
		for seen := w.Started.Add(-sec); len(moments) <= len(script); time.Sleep(sec) {
			synctest.Wait()
			if h, _ = monitor.Get(w.ID, taskhealth.Live); len(h.Log) > 0 && h.Log[len(h.Log)-1].End.After(seen) {
				seen = h.Log[len(h.Log)-1].End
				moments = append(moments, moment{h, seen.Sub(w.Started)})
			}
			if time.Since(w.Started) > time.Hour {
				t.Fatalf("only %d probes in an hour", len(moments)-1)
			}
		}
	})
	return moments
}

// scripted is a probe.Runner that follows a script, and hangs after its end.
type scripted struct{ script *strings.Reader }

func (r scripted) RunProbe(kill context.Context, _ string, _ []string, out io.Writer, started func()) (int, error) {
	step, _ := r.script.ReadByte()
	if step == 'x' {
		return -1, errors.New("no such file")
	}
	started()
	code, exits := map[byte]int{'+': 0, '-': 1, '2': 2}[step]
	if !exits {
		<-kill.Done()
		return 137, nil
	}
	_, err := io.WriteString(out, strings.Repeat("x", 5000))
	return code, err
}
