// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/executor"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/host/platform"
	"satld/internal/host/program"
	"satld/internal/model/advisory"
	"satld/internal/model/condition"
	"satld/internal/model/diskspace"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/jobrun"
	"satld/internal/model/mountowner"
	"satld/internal/model/policy"
	"satld/internal/model/taskstate"
	"satld/orchestrator"
	"satld/swarmspec"
)

// dice make a world from a seed.
type dice struct {
	*rand.Rand
	*world
}

func pick[T any](d dice, all ...T) T { return all[d.IntN(len(all))] }

// maybe runs each change once in so many times.
func (d dice) maybe(times int, changes ...func()) {
	for _, change := range changes {
		if d.IntN(times) == 0 {
			change()
		}
	}
}

// randomWorld returns a service in any kind of trouble. Not all of these could occur.
func randomWorld(seed uint64) *world {
	d := dice{rand.New(rand.NewPCG(seed, 1)), newWorld()}
	d.service()
	for slot := range pick(d, 1, 1, 1, 2, 3) {
		first := len(d.Tasks)
		d.slot()
		for _, t := range d.Tasks[first:] {
			t.Slot += uint64(slot)
			t.Endpoint = d.Service.Endpoint
			d.maybe(2, func() { d.Evidence[t.ID] = d.evidence() }, func() { d.Evidence[t.ID] = d.evidence() })
		}
		if r := d.Service.Spec.GetReplicated(); r != nil {
			r.Replicas = uint64(slot) + 1
		}
	}
	d.surroundings()
	return d.world
}

func (d dice) service() {
	spec, c := &d.Service.Spec, d.Service.Spec.Task.GetContainer()
	labels := map[string]string{}
	spec.Annotations.Labels = labels
	d.maybe(2,
		func() { labels[dockerlabel.Stack], labels[policy.Label] = "shop", policy.Production },
		func() {
			d.Service.Endpoint = &api.Endpoint{Ports: []*api.PortConfig{{PublishedPort: 8102, TargetPort: pick[uint32](d, 80, 8080)}}}
		},
	)
	d.maybe(8,
		func() { c.Labels["satl.health.start-limit"] = "5m" },
		func() { c.Labels["satl.health.action"] = pick(d, "none", "unroute") },
		func() { c.Labels["satl.ready.http"], c.Labels["satl.ready.http.port"] = "/", "8080" },
		func() {
			c.Labels[healthcheck.LabelRequires], d.Required = "db", map[string]string{"db": pick(d, "shop_db", "")}
		},
		func() { d.command("CMD-SHELL", pick(d, "curl -f localhost:8080", "/check")) },
		func() { d.command("CMD", "curl", "localhost") },
		func() {
			spec.Task.Resources = &api.ResourceRequirements{Limits: &api.Resources{MemoryBytes: 16 << 20, NanoCPUs: 5e8}}
		},
		func() { c.Env, c.Dir = []string{"DB_HOST=localhost:5432", "API_KEY="}, pick(d, "", "/usr/src") },
		func() { c.Args = pick(d, []string{"serve"}, []string{"a", "&&", "b"}) },
		func() { c.ReadOnly, c.CapabilityDrop = true, pick(d, nil, []string{"ALL"}) },
		func() {
			created := &api.Mount_BindOptions{CreateMountpoint: true}
			c.Mounts = []api.Mount{{Type: api.MountTypeBind, Source: "/srv/src", Target: "/app", ReadOnly: pick(d, true, false), BindOptions: pick(d, nil, created)}}
		},
	)
	d.maybe(20,
		func() { d.command() },
		func() {
			d.job()
			d.maybe(2, func() { labels[jobrun.LabelSchedule] = pick(d, "@every 1m", "0 0 30 2 *", "x") })
		},
		func() { spec.Task.Restart = &api.RestartPolicy{Condition: api.RestartOnFailure} },
		func() { c.PullOptions = &api.ContainerSpec_PullOptions{RegistryAuth: swarmspec.FromCluster} },
	)
}

func (d dice) slot() {
	age := pick(d, 3, 20, 100, 700, 4000)
	switch d.IntN(12) {
	case 0, 1:
		old, next := d.failed(pick(d, crashed, "task: non-zero exit (137): killed: out of memory"), pick[int32](d, 3, 3, 0, -1, 126, 127, 137))
		d.maybe(6,
			func() { old.Status.Message = "started"; run(next) },
			func() {
				next.DesiredState = api.TaskStateRemove
				old.Annotations.Labels[taskstate.LabelExhausted] = "2 attempts"
			},
			func() {
				delete(next.Annotations.Labels, taskstate.LabelFailing)
				old.Annotations.Labels[taskstate.LabelInterrupted] = "its timeout"
			},
			func() {
				delete(next.Annotations.Labels, taskstate.LabelFailing)
				taskstate.Update(old, func(s *taskstate.State) { s.Restart.ExcusedBy = "db" })
			},
			func() {
				condition.Condition{Cause: condition.Exited, Outage: condition.Outage{Service: "db"}}.Put(&old.Status)
			},
		)
	case 2, 3:
		d.failed(unhealthy, 0)
	case 4:
		old, _ := d.failed(pick(d, "start container: no such device", "no command specified, and image web:1 has none", "unable to find user bob: no matching entries",
			"volume v has data, and would hide the image's new /a", "mount /app: not a directory", "too many requests: web", "manifest for web:1 not found"), 0)
		old.Status.State = api.TaskStateRejected
	case 5, 6:
		d.task(api.TaskStateStarting, age+1, age)
	case 7, 8:
		t := d.task(api.TaskStateRunning, age+1, age)
		d.condition().Put(&t.Status)
		d.maybe(12, func() { d.Silent[t.ID] = true }, func() { t.Annotations.Labels[swarmspec.ReadyLabel] = "false" })
	case 9:
		t := d.task(api.TaskStatePending, age, 1)
		t.NodeID, t.Status.Err = "", pick(d, "no suitable node", "no address is left in network tiny")
		d.maybe(4,
			func() {
				t.Spec.Placement = &api.Placement{Constraints: pick(d, []string{"node.labels.a==b c"}, []string{"node.id==n2"}, []string{"node.id==n1", "node.id==n2"})}
			},
			func() {
				lackRoom(t)
				t.Spec.Resources = &api.ResourceRequirements{Reservations: &api.Resources{MemoryBytes: 1 << 30, NanoCPUs: 4e9}}
			},
			func() { orchestrator.BindToVolume(t, "data", "n2", "n2") },
		)
	case 10:
		t := d.task(pick(d, api.TaskStateNew, api.TaskStateAssigned, api.TaskStatePreparing, api.TaskStateReady, api.TaskStateCompleted), age+1, age)
		d.maybe(4,
			func() {
				t.DesiredState, t.Annotations.Labels[taskstate.LabelAwaits] = api.TaskStateReady, pick(d, "db", "migrate")
			},
			func() {
				condition.Condition{Cause: condition.GettingImage, PullError: pick(d, "", "dial tcp: lookup r: no such host")}.Put(&t.Status)
			},
			func() { d.task(api.TaskStateRunning, 9000, 4000).DesiredState = api.TaskStateShutdown },
		)
	case 11:
		d.task(api.TaskStateRunning, 8000, 7000)
		t := d.task(pick(d, api.TaskStateFailed, api.TaskStateShutdown), 20, 10)
		t.DesiredState, t.Status.Err = api.TaskStateShutdown, crashed
		d.maybe(2, func() { d.condition().Put(&t.Status) }, func() {
			taskstate.Update(t, func(s *taskstate.State) { s.Rollout.FailureReason = "it did not serve in time" })
		})
	}
}

func (d dice) condition() (c condition.Condition) {
	d.maybe(3, func() { c.Health = condition.Failing })
	d.maybe(3, func() {
		closed := condition.ClosedPort{Proto: pick(d, "tcp", "tcp", "udp"), Published: 8102, Target: 8080, Bound: pick(d, condition.Nowhere, condition.Nowhere, condition.Loopback, condition.IPv6Only)}
		c.Ports = &condition.Ports{Since: ago(90), Closed: []condition.ClosedPort{closed, to80}, Some: pick(d, true, false), Instead: pick(d, nil, []uint16{3000})}
	})
	d.maybe(12,
		func() { c.Overload = pick(d, condition.ProbeCannotRun, condition.ProbeTimesOut) },
		func() { c.Starved = true },
		func() { c.FileLimit = 64 },
		func() { c.OOMKill, c.NodeShort = true, pick(d, true, false) },
		func() { c.Redirect = 302 },
		func() { c.Pinned, c.Waived = true, true },
		func() { c.Holds = condition.Stopped },
		func() {
			c.App = condition.App{Unhealthy: pick(d, "", "status file: x"), FileProblem: pick(d, "", "stale")}
		},
		func() { c.Outage = condition.Outage{Service: "db"} },
		func() {
			c.Unprobed, c.Advisory = true, advisory.State{Finding: advisory.Refused, Port: 80, Since: ago(90), Passed: pick(d, true, false), Lasting: true, Doubt: pick(d, advisory.NoDoubt, advisory.Unclear)}
		},
	)
	return c
}

// randomLines are for the logs of tasks. HUNTER stands for a secret.
var randomLines = []string{
	"starting HUNTER", "Error: connect ECONNREFUSED ::1:5432", "dial tcp 127.0.0.1:15432: connect: connection refused", "dial tcp db:15432: connection refused",
	"dial tcp proxy:9000: connection refused", "dial tcp proxy:81: connection refused", "dial tcp db:5432: connection refused", "ConnectionRefusedError: [Errno 111] Connection refused",
	"Error: getaddrinfo ENOTFOUND cache", "Error: getaddrinfo ENOTFOUND db", "Error: getaddrinfo ENOTFOUND HUNTER", `could not translate host name "HUNTER@db" to address`,
	"ModuleNotFoundError: No module named 'HUNTER'", "/bin/sh: [sleep,: not found", "SyntaxError: invalid syntax", "FATAL: password authentication failed",
	"error: unrecognized arguments: x", "Error: '$PORT' is not a valid port", `FATAL:  database "shop" does not exist`, "error: no such table: hits",
	"error in SSL handshake", "error: /app/x: Permission denied", "error: Address already in use", "error: Read-only file system: '/app/db'", "error: Read-only file system",
	"error: API_KEY is not set", "KeyError: 'HUNTER'", "error: No such file or directory: '/run/secrets/key'", "error: No such file or directory: '/app/x'",
	"error in /app/nginx.conf:1", "PANIC: No space left on device",
}

func (d dice) evidence() healthcheck.Evidence {
	e := pick(d,
		refused(), failedIn(probe.PhaseConnect, "refused"), failedIn(probe.PhaseConnect, "refused"), failedIn(probe.PhaseConnect, "timed_out"), failedIn(probe.PhaseTLS, "timed_out"),
		failedIn(probe.PhaseResponse, "timed_out"), failedIn(probe.PhaseRun, "timed_out"), failedIn(probe.PhaseResponse, "reset"), failedIn(probe.PhaseSetup, "failed"),
		failedIn(probe.PhaseStatus, pick(d, "302", "404", "500", "503", "429")), failedIn(probe.PhaseBody, probe.WrongBody), failedIn(probe.PhaseFile, probe.StatusStale),
		failedIn(probe.PhaseStart, "exit -1"), exited(pick(d, 1, 22, 126, 127, -1), pick(d, "", "sh: curl: not found", "The requested URL returned error: 503", "ERROR 404")),
		exited(1, "HUNTER"), healthcheck.Evidence{}, healthcheck.Evidence{Passes: 1},
	)
	on := func(port uint16, loopback, ipv6 bool) []healthcheck.Listener {
		return []healthcheck.Listener{{Port: port, Loopback: loopback, IPv6Only: ipv6}}
	}
	defect := &program.Defect{Kind: pick(d, program.Missing, program.CRLF), Program: "/app/run"}
	server := netip.MustParseAddrPort("10.0.0.3:5432")
	d.maybe(2,
		func() {
			e.Console = healthcheck.Tail(pick(d, nil, randomLines[:1], []string{pick(d, randomLines...)}, []string{pick(d, randomLines...), pick(d, randomLines...)}))
		},
		func() {
			e.Listening = on(pick[uint16](d, 80, 8080), pick(d, false, false, true), pick(d, false, false, true))
		},
	)
	d.maybe(12,
		func() { e.Readiness = true },
		func() { e.Unhealthy = true },
		func() { e.ProbeSequence = append([]healthcheck.Run{{Result: "200"}}, e.ProbeSequence...) },
		func() { e.Defect = defect },
		func() { e.ProbeDefect = defect },
		func() { e.Recovery = pick(d, taskhealth.UsesCPU, taskhealth.Undecided) },
		func() { e.Stall.Throttled = 98 },
		func() {
			e.Stall.Awaits = &condition.Server{Addr: server, Service: pick(d, "", "db"), Connecting: pick(d, true, false), Vacant: pick(d, true, false)}
		},
		func() {
			e.Volumes = []diskspace.Disk{{Volume: pick(d, "", "data"), Level: pick(d, diskspace.Enough, diskspace.Full), Size: 1 << 20}}
		},
		func() {
			e.Unwritable = []mountowner.UnwritableMount{{Target: "/app", Source: "/srv/a b", Volume: pick(d, "", "data"), Owner: mountowner.UserAndGroup{UID: 7}}}
		},
		func() {
			e.Compute = &healthcheck.Compute{ExitCode: pick(d, nil, new(3)), Crashed: true, OOMKilled: pick(d, true, false), OOMKills: d.IntN(2), NodeShort: pick(d, true, false)}
		},
	)
	return e
}

func (d dice) surroundings() {
	d.maybe(2, func() { d.Selected = true }, func() { d.servers = shop() })
	d.maybe(3, func() {
		state := pick(d, api.UpdateStatus_UPDATING, api.UpdateStatus_PAUSED, api.UpdateStatus_COMPLETED, api.UpdateStatus_ROLLBACK_PAUSED, api.UpdateStatus_ROLLBACK_COMPLETED)
		message := pick(d, "", "update rolled back due to failure", "update paused due to job migrate: why", "update waits for job migrate: why")
		d.Service.UpdateStatus = &api.UpdateStatus{State: state, Message: message, StartedAt: stamp(pick(d, 30, 5000))}
		d.maybe(2, func() {
			d.Undone, d.undid = 2, undone{changed: pick(d, otherSettings, onlyRestarted, otherImage), failed: pick(d, true, false)}
		})
		d.maybe(2, func() { d.deployedLately(pick(d, otherSettings, otherImage)) })
		d.maybe(8, func() {
			d.conversion = &orchestrator.Conversion{Revision: pick[uint64](d, 0, 1), Snapshots: pick(d, nil, []string{"data@before"})}
		})
	})
	d.maybe(8,
		func() { d.Served.First, d.Served.Lost = ago(8000), ago(pick(d, 10, 90)) },
		func() { d.hidden, d.Needs = true, []string{"db"} },
		func() { d.upSince = map[string]time.Time{"db": ago(pick(d, 1, 80))} },
		func() { d.Coming, d.Stopped = pick(d, nil, []string{"db"}), pick(d, nil, []string{"db"}) },
		func() {
			d.Nodes["n2"].Spec.Availability, d.Nodes["n2"].Status.State = api.NodeAvailabilityDrain, pick(d, api.NodeStatus_READY, api.NodeStatus_DOWN)
		},
		func() {
			label := pick(d, platform.TakenPortsLabel, platform.NodeLabel, platform.FilterLabel, swarmspec.ShutdownLabel)
			d.Nodes["n1"].Description.Engine = &api.EngineDescription{Labels: map[string]string{label: pick(d, "8102/tcp", "true")}}
		},
		func() {
			job := newWorld()
			job.job()
			job.Service.Spec.Annotations.Name = "shop_migrate"
			job.task(pick(d, api.TaskStateFailed, api.TaskStateRunning), 20, 3).Status.Err = crashed
			job.Evidence[job.Tasks[0].ID] = d.evidence()
			d.Jobs = map[string]*Input{"migrate": &job.Input}
		},
		func() {
			e := d.evidence()
			report := pick(d, executor.Report{Gate: &e}, executor.Report{Gate: &e}, executor.Report{Step: executor.StepImage})
			d.Records = []Record{{TaskID: fmt.Sprint("t", d.IntN(3)), Slot: 1, Version: 1, Image: "web:1", At: ago(pick(d, 1, 3000)), Report: report}}
			d.Tasks = d.Tasks[min(d.IntN(2), len(d.Tasks)):]
		},
	)
}
