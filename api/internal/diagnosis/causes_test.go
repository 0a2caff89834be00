// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/executor"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/host/platform"
	"satld/internal/host/program"
	"satld/internal/model/condition"
	"satld/internal/model/diskspace"
)

func failedIn(phase probe.Phase, result string) healthcheck.Evidence {
	return healthcheck.Evidence{Phase: phase, ProbeSequence: []healthcheck.Run{{Result: result, Count: 2}}}
}

func TestCauses(t *testing.T) {
	type evidence = healthcheck.Evidence
	// These tell what the node knows about a task that has failed.
	stopped := func(e evidence, change func(*evidence)) func(*world) {
		return func(w *world) {
			old, _ := w.failed(unhealthy, 0)
			change(&e)
			w.Evidence[old.ID] = e
		}
	}
	crash := func(e evidence) func(*world) {
		return func(w *world) { old, _ := w.failed(crashed, 3); w.Evidence[old.ID] = e }
	}
	same := func(*evidence) {}
	ran := func(command string, code int, output string, defect *program.Defect) func(*world) {
		return func(w *world) {
			w.command("CMD-SHELL", command)
			stopped(exited(code, output, on80), func(e *evidence) { e.Phase, e.ProbeDefect = probe.PhaseExit, defect })(w)
		}
	}
	dying := failedIn(probe.PhaseResponse, "reset")
	dying.Compute = &healthcheck.Compute{State: "exited", ExitCode: new(3), Crashed: true}
	crlf := &program.Defect{Kind: program.CRLF, Program: "/run.sh"}
	const hanging = "its probe connects, but gets no complete response in time"
	server := netip.MustParseAddrPort("10.0.0.3:5432")
	const fallback = "curl -f localhost || wget -O- localhost"

	for name, c := range map[string]struct {
		arrange    func(*world)
		cause      string
		has, lacks string // in the evidence, the advice or the last words
	}{
		"slow start": {
			stopped(failedIn(probe.PhaseConnect, "refused"), func(e *evidence) { e.Console = healthcheck.Tail([]string{"loading the model"}) }),
			"nothing listens on 8080 by the end of the time for its start", "`satl service update --health-start-period 2m web`", "0.0.0.0",
		},
		"a port that was open before": {
			stopped(failedIn(probe.PhaseConnect, "refused"), func(e *evidence) { e.ProbeSequence = append([]healthcheck.Run{{Result: "200"}}, e.ProbeSequence...) }),
			"nothing listens on 8080", "has closed the port", "start",
		},
		"no connection": {stopped(failedIn(probe.PhaseConnect, "timed_out"), same), "its probe gets no connection to port 8080 in time", "", "--health-timeout"},
		"no response":   {stopped(failedIn(probe.PhaseResponse, "timed_out"), same), "its probe connects, but gets no complete response in time", "--health-timeout 1m", "not listening"},
		"throttled": {
			stopped(failedIn(probe.PhaseResponse, "timed_out"), func(e *evidence) { e.Stall.Throttled = 98 }),
			hanging + "; its CPU limit stops it 98% of the time", "--limit-cpu", "",
		},
		"a recovery": {
			func(w *world) {
				task, e := w.task(api.TaskStateRunning, 3, 0), failedIn(probe.PhaseResponse, "timed_out")
				task.Spec = *task.Spec.Copy()
				task.Spec.GetContainer().Labels["satl.health.replace-after"] = "5m"
				condition.Condition{Health: condition.Failing}.Put(&task.Status)
				e.Recovery = taskhealth.UsesDisk
				w.Evidence[task.ID] = e
			},
			hanging, "satld waits about 5m for it to recover, because it uses the disk", "",
		},
		"a lock in the database": {
			stopped(failedIn(probe.PhaseResponse, "timed_out"), func(e *evidence) { e.Stall.Awaits = &condition.Server{Addr: server, Service: "db"} }),
			hanging + "; it waits for an answer from db, port 5432", "`satl service logs db`", "--force",
		},
		"an outdated address": {
			stopped(failedIn(probe.PhaseResponse, "timed_out"), func(e *evidence) { e.Stall.Awaits = &condition.Server{Addr: server, Connecting: true, Vacant: true} }),
			hanging + "; it waits to connect to 10.0.0.3:5432, an address that no task has", "`satl service update --force web`", "",
		},
		"a worker that waits for a server": {
			stopped(failedIn(probe.PhaseFile, probe.StatusStale), func(e *evidence) { e.Stall.Awaits = &condition.Server{Addr: server} }),
			"its probe fails: stale; it waits for an answer from 10.0.0.3:5432", "the application hangs", "--force",
		},
		"no more files": {
			func(w *world) { condition.Condition{FileLimit: 64}.Put(&w.task(api.TaskStateRunning, 3, 0).Status) },
			"a process has used up its limit of 64 open files", "`satl service update --ulimit-add nofile=256 web`", "",
		},
		"no more files in a jail": {
			func(w *world) {
				task := w.task(api.TaskStateRunning, 3, 0)
				condition.Condition{FileLimit: 64}.Put(&task.Status)
				w.Nodes[task.NodeID].Description.Engine = &api.EngineDescription{Labels: map[string]string{platform.NodeLabel: "freebsd/amd64"}}
			},
			"a process has used up its limit of 64 open files", "kern.maxfiles", "ulimit",
		},
		"timeout, no phase":    {stopped(failedIn("", "timed_out"), same), "its probe fails: timed out", "", ""},
		"the node is to blame": {stopped(failedIn(probe.PhaseSetup, "failed"), same), "its node cannot run its probe", "", "start period"},
		"TLS on the port": {
			stopped(failedIn(probe.PhaseResponse, "malformed"), func(e *evidence) {
				e.Failure, e.Last = "the port expects TLS", &probe.Answer{Status: 503, Body: "stale"}
			}),
			"its probe fails: malformed", "probe output: the port expects TLS", "stale",
		},
		"an error page of an earlier release, and the application's complaint": {
			stopped(failedIn("", "502"), func(e *evidence) {
				e.Last = &probe.Answer{Status: 502, Body: "<html><title>502 Bad Gateway</title>"}
				e.Console = healthcheck.Tail([]string{"[error] connect() failed (111: Connection refused)", `"GET / HTTP/1.1" 502 150`})
			}),
			"its probe gets HTTP 502", "Connection refused", "<",
		},
		"the fallback gets 404": {ran(fallback, 1, "sh: curl: not found\nwget: server returned error: HTTP/1.1 404 Not Found", nil), "its probe gets HTTP 404", "No route", "curl"},
		"a quiet fallback":      {ran(fallback, 8, "sh: curl: not found", nil), "its probe fails with exit code 8: it gets an HTTP error", "", "Install"},
		"a probe without its interpreter": {
			ran("/check", 127, "sh: /check: not found", &program.Defect{Kind: program.NoInterpreter, Program: "/check", Detail: "/bin/bash"}),
			"the probe cannot run: /check needs the interpreter /bin/bash, which is not in the image", "", "--health-tcp",
		},
		"an entrypoint with CRLF": {crash(evidence{Defect: crlf}), "cannot be started: /run.sh has Windows line endings (CRLF)", "LF line endings", ""},
		"the same from a record": {
			func(w *world) {
				w.failed(crashed, 1)
				w.Tasks, w.Records = w.Tasks[1:], []Record{{Version: 1, At: ago(3000), Report: executor.Report{Gate: &evidence{Defect: crlf}}}}
			},
			"cannot be started: /run.sh has Windows line endings (CRLF)", "", "",
		},
		"a crash that its probe noticed first": {stopped(dying, same), "crashes with exit code 3", "", "reset"},
		"a crash that the store does not have yet": {
			func(w *world) { w.Evidence[w.task(api.TaskStateStarting, 7, 6).ID] = dying }, "crashes with exit code 3", "", "reset",
		},
		"a full volume": {
			crash(evidence{Volumes: []diskspace.Disk{{Volume: "logs", Size: 9, Free: 9}, {Volume: "data", Level: diskspace.Full, Size: 1 << 20}}}),
			"crashes with exit code 3; volume data is full (0B of 1MiB free)", "satl volume ls", "",
		},
		"a volume that was too small for a file": {
			crash(evidence{Volumes: []diskspace.Disk{{Volume: "data", Size: 64 << 20, Free: 9 << 20}}, Console: healthcheck.Tail([]string{"PANIC: No space left on device"})}),
			"crashes with exit code 3; volume data has 9MiB of 64MiB free", "", "",
		},
		"a volume with room": {crash(evidence{Volumes: []diskspace.Disk{{Volume: "data", Size: 64 << 20, Free: 9 << 20}}}), "crashes with exit code 3", "", "volume"},
		"a crash long after a worker was killed": {
			func(w *world) {
				old, _ := w.failed(crashed+": killed: out of memory", 3)
				w.Evidence[old.ID] = evidence{Compute: &healthcheck.Compute{OOMKilled: true, OOMKills: 1}}
			},
			"crashes with exit code 3; the kernel has killed a process of it for memory", "give the node more memory", "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld()
			c.arrange(w)
			p := Of(w.Input).Problem
			if shown := fmt.Sprint(p.Evidence[:min(len(p.Evidence), 2)], p.Advice, p.LastWords); p.Cause != c.cause || !strings.Contains(shown, c.has) || c.lacks != "" && strings.Contains(p.Advice+p.LastWords+fmt.Sprint(probeOutputs(p)), c.lacks) {
				t.Errorf("got %+v\nwant %q with %q and without %q", p, c.cause, c.has, c.lacks)
			}
		})
	}
}

// probeOutputs returns the evidence that quotes the probe.
func probeOutputs(p *satl.Problem) (lines []string) {
	for _, e := range p.Evidence {
		if strings.HasPrefix(e, "probe output") {
			lines = append(lines, e)
		}
	}
	return lines
}

func TestComplaintsOfRealPrograms(t *testing.T) {
	for log, want := range map[string]string{
		"[2026-01-01 10:00:00 +0000] [7] [ERROR] Exception in worker process\nTraceback (most recent call last):\n  File \"x\"\nModuleNotFoundError: No module named 'app'\n" +
			"[2026-01-01 10:00:00 +0000] [7] [INFO] Worker exiting (pid: 7)\n[2026-01-01 10:00:00 +0000] [1] [ERROR] Worker (pid:7) exited with code 3\n" +
			"[2026-01-01 10:00:00 +0000] [1] [ERROR] Shutting down: Master\n[2026-01-01 10:00:00 +0000] [1] [ERROR] Reason: Worker failed to boot.": "ModuleNotFoundError: No module named 'app'",
		"LOG:  unrecognized configuration parameter \"x\"\nFATAL:  configuration file \"pg.conf\" contains errors":                 `LOG:  unrecognized configuration parameter "x"`,
		"FATAL:  data directory has invalid permissions\nDETAIL:  Permissions should be u=rwx\nLOG:  database system is shut down": "FATAL:  data directory has invalid permissions",
		"[warn] unknown variable\nfatal: bad luck":                                                             "fatal: bad luck",
		`{"level":"error","ts":1.5,"msg":"dial tcp: connection refused","request":{}}`:                         "dial tcp: connection refused",
		"[2026-01-01 10:00:00 +0000] [1] [CRITICAL] WORKER TIMEOUT (pid:8)\n[INFO] Booting worker with pid: 9": "[1] [CRITICAL] WORKER TIMEOUT (pid:8)",
	} {
		if got := lastWords(strings.Split(log, "\n")); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Notes cost no request, and leave the service healthy.
func TestNotes(t *testing.T) {
	for name, c := range map[string]struct {
		arrange func(*world)
		with    condition.Condition
		want    string
	}{
		"none":     {func(*world) {}, condition.Condition{}, "[]"},
		"oom kill": {func(*world) {}, condition.Condition{OOMKill: true}, "[oom-kill]"},
		"redirect": {func(*world) {}, condition.Condition{Redirect: 302}, "[redirect]"},
		"a redirect that is meant to pass": {
			func(w *world) { w.Service.Spec.Task.GetContainer().Labels["satl.health.http.pass"] = "302" }, condition.Condition{Redirect: 302}, "[]",
		},
		"no probe":            {func(w *world) { w.command() }, condition.Condition{}, "[no-probe]"},
		"no probe on purpose": {func(w *world) { w.command("NONE") }, condition.Condition{}, "[]"},
		"a job":               {func(w *world) { w.command(); w.job() }, condition.Condition{}, "[]"},
		"requires":            {func(w *world) { w.Required = map[string]string{"db": "shop_db", "cahce": ""} }, condition.Condition{}, "[required-missing]"},
	} {
		w := newWorld()
		c.arrange(w)
		c.with.Put(&w.task(api.TaskStateRunning, 70, 60).Status)
		d := Of(w.Input)
		var kinds []satl.NoteKind
		for _, n := range d.Notes {
			kinds = append(kinds, n.Kind)
		}
		if fmt.Sprint(kinds) != c.want || d.State != satl.Healthy || len(Suspects(w.Input)) > 0 {
			t.Errorf("%s: %s with %+v, want %s", name, d.State, d.Notes, c.want)
		}
	}
}

func TestFailedStartGetsAFittingStepOrNone(t *testing.T) {
	for status, want := range map[string]string{
		"network lan: address 192.0.2.7: Address already in use, by 02:00:00:00:00:01: conflict": "Give the service another address",
		"start container: runc create: no result within 30s: context deadline exceeded":          "",
	} {
		w := newWorld()
		w.failed(status, 0)
		if got := Of(w.Input).Problem.Advice; !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q", status, got)
		}
	}
}

func TestWorkerThatIsKilledInALongJob(t *testing.T) {
	for name, c := range map[string]struct {
		served    bool
		listening []healthcheck.Listener
		advised   bool
	}{
		"a worker":            {true, nil, true},
		"a server":            {true, []healthcheck.Listener{on80}, false},
		"it has never passed": {false, nil, false},
	} {
		w := newWorld()
		w.command("CMD", "check")
		old, _ := w.failed(unhealthy, 0)
		if c.served {
			old.Status.Message = "started"
		}
		w.Evidence[old.ID] = exited(1, "", c.listening...)
		if got := Of(w.Input).Problem.Advice; strings.Contains(got, "--health-replace-after 10m web`") != c.advised {
			t.Errorf("%s: %s", name, got)
		}
	}
}
