// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"pgregory.net/rapid"

	"satld/api/internal/incident"
	"satld/api/satl"
)

var epoch = time.Date(2030, 1, 2, 3, 0, 0, 0, time.UTC)

// spell changes the status from one second to another.
type spell struct {
	from, to int
	service  string // exists at all times
	change   func(*satl.Status)
}

func service(from, to int, name string, change func(*satl.Diagnosis)) spell {
	return spell{from, to, name, func(s *satl.Status) {
		change(&s.Services[slices.IndexFunc(s.Services, func(d satl.Diagnosis) bool { return d.Name == name })])
	}}
}

func broken(from, to int, name string, state satl.State, needs ...string) spell {
	return service(from, to, name, func(d *satl.Diagnosis) {
		d.State, d.Serving, d.Needs, d.Problem = state, 0, needs, &satl.Problem{Kind: satl.Exits, Cause: "crashes", Console: []string{"a log line"}}
	})
}

// proving lets db serve with a task that is not stable yet.
func proving(from, to int) spell {
	return service(from, to, "db", func(d *satl.Diagnosis) {
		d.State, d.Problem = satl.Degraded, &satl.Problem{Kind: satl.Exits, Cause: "crashes"}
	})
}

// clients returns the outages of ten services, which begin and end step seconds apart.
func clients(from, to, step int, needs ...string) (all []spell) {
	for i := range 10 {
		all = append(all, broken(from+i*step, to+i*step, fmt.Sprint("c", i), satl.Down, needs...))
	}
	return all
}

func rollout(from, to int, state swarm.UpdateState, message string) spell {
	return service(from, to, "web", func(d *satl.Diagnosis) {
		d.Rollout = &satl.Rollout{State: state, Message: message, Started: epoch.Add(time.Duration(from) * time.Second), Completed: epoch.Add(time.Duration(from) * time.Second)}
	})
}

func node(from, to int, state swarm.NodeState, problem string) spell {
	return spell{from, to, "", func(s *satl.Status) {
		if s.Nodes[0].State, s.Nodes[0].Problem = state, problem; problem != "" {
			kind := satl.FaultFilter
			if state == swarm.NodeStateDown {
				kind = satl.FaultDown
			}
			s.Problems, s.Faults = append(s.Problems, problem), append(s.Faults, satl.NodeFault{Node: "n2", Kind: kind, Text: problem})
		}
	}}
}

func faulty(from, to int, kind satl.FaultKind, text string, warning bool) spell {
	return spell{from, to, "", func(s *satl.Status) {
		s.Faults = append(s.Faults, satl.NodeFault{Node: "n2", Kind: kind, Text: text, Warning: warning})
	}}
}

// serves degrades web, which has ten replicas.
func serves(from, to int, tasks uint64, cause string) spell {
	return service(from, to, "web", func(d *satl.Diagnosis) {
		d.State, d.Serving, d.Desired, d.Problem = satl.Degraded, tasks, 10, &satl.Problem{Cause: cause}
	})
}

func statusAt(second int, spells []spell) satl.Status {
	s := satl.Status{At: epoch.Add(time.Duration(second) * time.Second), Nodes: []satl.NodeStatus{{Name: "n2", State: swarm.NodeStateReady}}}
	for _, sp := range spells {
		if sp.service != "" && !slices.ContainsFunc(s.Services, func(d satl.Diagnosis) bool { return d.Name == sp.service }) {
			s.Services = append(s.Services, satl.Diagnosis{Name: sp.service, State: satl.Healthy, Serving: 1, Desired: 1, Summary: "all tasks serve"})
		}
		if sp.from <= second && second < sp.to {
			sp.change(&s)
		}
	}
	return s
}

// play returns the messages until a second, with a pass every 5 s. The leader changes at the elections.
func play(t rapid.TB, until int, spells []spell, elections ...int) (messages []satl.Notification) {
	var p planner
	var l ledger
	for second := 0; second <= until; second += 5 {
		if slices.Contains(elections, second) {
			stored, err := json.Marshal(l)
			if p, l = (planner{}), (ledger{}); err != nil || json.Unmarshal(stored, &l) != nil {
				t.Fatalf("cannot store %s: %v", stored, err)
			}
		}
		s := statusAt(second, spells)
		sightings := incident.Find(s)
		for i, f := range sightings {
			sightings[i].Incident = f.Since.String()
		}
		p.observe(l, viewOf(s, sightings), time.Minute, s.At)
		if l, _ = p.plan(l); l.Pending != nil {
			finish(l.Pending, false)
			messages, l.Pending = append(messages, *l.Pending), nil
		}
	}
	return messages
}

func TestPlan(t *testing.T) {
	const ever, rolledBack = 1 << 30, "update rolled back due to failure"
	lost := func(d *satl.Diagnosis) {
		d.State, d.Problem = satl.Degraded, &satl.Problem{Kind: satl.NodeLost, Reason: satl.NodeSilent, Node: "n2", Cause: "node n2 does not answer"}
	}
	for name, c := range map[string]struct {
		spells    []spell
		elections []int
		want      string
	}{
		"a short outage": {spells: []spell{broken(0, 55, "db", satl.Down)}},
		"rare blips":     {spells: []spell{broken(0, 40, "db", satl.Down), broken(200, 240, "db", satl.Down)}},
		"a short outage, and a task that proves itself": {spells: []spell{broken(0, 30, "db", satl.Down), proving(30, 90)}},
		"a task that never does":                        {spells: []spell{broken(0, 30, "db", satl.Down), proving(30, ever)}, want: "120 alarm: db is degraded (1/1)"},
		"an outage": {
			spells: []spell{broken(0, 300, "db", satl.Down)},
			want:   "60 alarm: db is down; 355 recovery: db has recovered",
		},
		"a job that a reboot has interrupted": {
			spells: []spell{service(0, ever, "job", func(d *satl.Diagnosis) {
				d.Job, d.State, d.Problem = true, satl.Down, &satl.Problem{Kind: satl.NodeLost, Node: "n2", Cause: "the machine restarted"}
			})},
			want: "60 alarm: job is down",
		},
		"frequent blips add up": {
			spells: []spell{broken(0, 40, "db", satl.Down), broken(60, 100, "db", satl.Down), broken(120, 160, "db", satl.Down)},
			want:   "85 alarm: db is down; 215 recovery: db has recovered",
		},
		"clients that fail before the alarm, and recover late": {
			spells: append(clients(5, 310, 5), broken(0, 300, "db", satl.Down)),
			want:   "60 alarm: db is down, and 10 more; 410 recovery: db has recovered, and 10 more",
		},
		"declared clients, also if they fail first or long after": {
			spells: append(clients(0, 310, 25, "db"), broken(10, 300, "db", satl.Down)),
			want:   "60 alarm: db is down, and 3 more; 590 recovery: db has recovered, and 10 more",
		},
		"a declared client that stays down": {
			spells: []spell{broken(0, 300, "db", satl.Down), broken(100, ever, "web", satl.Down, "db")},
			want:   "60 alarm: db is down; 655 update: db has recovered",
		},
		"a declared client that is down again after that update": {
			spells: []spell{broken(0, 300, "db", satl.Down), broken(100, 640, "web", satl.Down, "db"), broken(680, ever, "web", satl.Down, "db")},
			want:   "60 alarm: db is down; 655 update: db has recovered; 680 update: web is down",
		},
		"a degraded database explains nothing": {
			spells: []spell{broken(0, ever, "db", satl.Degraded), broken(100, 300, "web", satl.Down, "db")},
			want:   "60 alarm: db is degraded (0/1); 160 alarm: web is down; 355 recovery: web has recovered",
		},
		"a degraded service goes down": {
			spells: []spell{broken(0, ever, "db", satl.Degraded), broken(200, 400, "db", satl.Down)},
			want:   "60 alarm: db is degraded (0/1); 260 update: db is down; 755 update: db is no longer down",
		},
		"a lost node": {
			spells: []spell{service(0, 90, "db", lost), service(0, 90, "web", lost), node(20, 500, swarm.NodeStateDown, "node n2 is down"), node(500, 600, swarm.NodeStateUnknown, "")},
			want:   "60 alarm: node n2 is down, and 2 more; 445 update: db has recovered, and 1 more; 655 recovery: node n2 has recovered",
		},
		"a node's packet filter": {
			spells: []spell{node(0, 100, swarm.NodeStateReady, "published ports fail on node n2")},
			want:   "60 alarm: node n2 is degraded; 155 recovery: node n2 has recovered",
		},
		"a data path": {
			spells: []spell{{0, 100, "", func(s *satl.Status) { s.Problems = []string{"the data path is broken"} }}},
			want:   "60 alarm: the cluster is degraded; 155 recovery: the cluster has recovered",
		},
		"a start is no recovery": {
			spells: []spell{broken(0, 100, "db", satl.Down), broken(100, 400, "db", satl.Updating)},
			want:   "60 alarm: db is down; 455 recovery: db has recovered",
		},
		"a removed service": {
			spells: []spell{broken(0, 100, "db", satl.Down), {100, ever, "", func(s *satl.Status) { s.Services = s.Services[1:] }}},
			want:   "60 alarm: db is down; 155 recovery: db was removed",
		},
		"a budget": {
			spells: []spell{broken(0, 500, "db", satl.Down), service(200, 500, "db", func(d *satl.Diagnosis) { d.Exhausted = true })},
			want:   "60 alarm: db is down; 260 update: db has exhausted its restart budget; 555 recovery: db has recovered",
		},
		"a paused rollout": {
			spells: []spell{rollout(10, 200, swarm.UpdateStatePaused, "update paused")},
			want:   "10 alarm: the rollout of web has failed, and is paused; 255 recovery: the failed rollout of web is over",
		},
		"a rollback between two passes": {
			spells: []spell{rollout(10, ever, swarm.UpdateStateRollbackCompleted, rolledBack)},
			want:   "10 alarm: the rollout of web has failed, and is rolled back; 95 recovery: the failed rollout of web is over",
		},
		"a rollback just after an alarm": {
			spells: []spell{broken(0, ever, "db", satl.Down), rollout(65, ever, swarm.UpdateStateRollbackCompleted, rolledBack)},
			want:   "60 alarm: db is down; 120 alarm: the rollout of web has failed, and is rolled back; 150 recovery: the failed rollout of web is over",
		},
		"a new cause": {
			spells: []spell{serves(0, 200, 9, "crashes with exit code 3"), serves(200, ever, 9, "out of memory")},
			want:   "60 alarm: web is degraded (9/10); 260 update: web is degraded (9/10)",
		},
		"a second cause that comes and goes": {
			spells: []spell{serves(0, ever, 9, "crashes"), service(200, 400, "web", func(d *satl.Diagnosis) { d.Also = &satl.Problem{Cause: "out of memory"} })},
			want:   "60 alarm: web is degraded (9/10); 260 update: web is degraded (9/10)",
		},
		"fewer and fewer tasks": {
			spells: []spell{serves(0, 200, 9, "crashes"), serves(200, 400, 7, "crashes"), serves(400, ever, 1, "crashes")},
			want:   "60 alarm: web is degraded (9/10); 460 update: web is degraded (1/10)",
		},
		"causes that take turns": {
			spells: []spell{serves(0, ever, 9, "crashes"), serves(100, 130, 9, "hangs"), serves(200, 300, 9, "hangs"), serves(500, 600, 9, "hangs")},
			want:   "60 alarm: web is degraded (9/10); 260 update: web is degraded (9/10)",
		},
		"a node's second fault": {
			spells: []spell{faulty(0, ever, satl.FaultFilter, "ports fail", false), faulty(200, ever, satl.FaultClone, "it has a clone", false)},
			want:   "60 alarm: node n2 is degraded; 260 update: node n2 is degraded",
		},
		"a disk that fills up": {
			spells: []spell{
				faulty(0, 200, satl.FaultDisk, "almost full (1.5GiB of 20GiB free)", true), faulty(200, 400, satl.FaultDisk, "almost full (900MiB of 20GiB free)", true),
				faulty(400, 600, satl.FaultDisk, "full (0B of 20GiB free)", false),
			},
			want: "0 alarm: node n2 is short of disk space; 460 update: node n2 is short of disk space; 655 recovery: node n2 has enough disk space",
		},
		"another failed rollout": {
			spells: []spell{rollout(10, 50, swarm.UpdateStateRollbackCompleted, rolledBack), rollout(50, ever, swarm.UpdateStateRollbackCompleted, rolledBack)},
			want: "10 alarm: the rollout of web has failed, and is rolled back; 70 update: the rollout of web has failed, and is rolled back; " +
				"135 recovery: the failed rollout of web is over",
		},
		"a rollback on request": {spells: []spell{rollout(10, ever, swarm.UpdateStateRollbackCompleted, "rollback completed")}},
		"new leaders": {
			spells: []spell{broken(0, 300, "db", satl.Down)}, elections: []int{30, 100, 200, 320},
			want: "90 alarm: db is down; 380 recovery: db has recovered",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			for _, m := range play(t, 1200, c.spells, c.elections...) {
				got = append(got, fmt.Sprintf("%.0f %s: %s", m.At.Sub(epoch).Seconds(), m.Event, m.Title))
			}
			if got := strings.Join(got, "; "); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

// The message of a rollout has the error of a task, and that has the output of its probe.
func TestRolloutQuotesNoOutput(t *testing.T) {
	got := play(t, 300, []spell{rollout(0, 100, swarm.UpdateStatePaused, "update paused: unhealthy: "+secret)})
	if len(got) != 2 || strings.Contains(fmt.Sprint(got), secret) {
		t.Errorf("got %+v", got)
	}
}

func TestFlappingIsDamped(t *testing.T) {
	var spells []spell
	for second := 0; second < 7200; second += 300 {
		spells = append(spells, broken(second, second+90, "db", satl.Down))
	}
	if got := play(t, 9000, spells); len(got) != 6 || got[5].Event != satl.EventRecovery {
		t.Errorf("24 outages have %d messages, want three alarms and their recoveries: %+v", len(got), got)
	}
}

// Whatever fails, and whenever the leader changes: each alarm gets one recovery, and a lasting outage is told.
func TestAlarmsAndRecoveriesPair(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var spells []spell
		for range rapid.IntRange(1, 12).Draw(t, "outages") {
			from, name := rapid.IntRange(0, 900).Draw(t, "from"), rapid.SampledFrom([]string{"db", "web", "c0"}).Draw(t, "name")
			state, needs := rapid.SampledFrom(satl.States).Draw(t, "state"), rapid.SliceOfN(rapid.SampledFrom([]string{"db", "web"}), 0, 1).Draw(t, "needs")
			spells = append(spells, broken(from, from+rapid.IntRange(1, 300).Draw(t, "for"), name, state, needs...))
		}
		spells = append(spells, broken(rapid.IntRange(0, 1200).Draw(t, "lasting"), 1400, "c9", satl.Down))
		elections := rapid.SliceOfN(rapid.Map(rapid.IntRange(0, 240), func(n int) int { return 5 * n }), 0, 5).Draw(t, "elections")
		open, ids, told := map[string]bool{}, map[string]bool{}, false
		for _, m := range play(t, 2500, spells, elections...) {
			if ids[m.ID] || open[m.Key] == (m.Event == satl.EventAlarm) {
				t.Fatalf("unexpected %+v", m)
			}
			ids[m.ID], open[m.Key] = true, m.Event != satl.EventRecovery
			told = told || slices.ContainsFunc(m.Findings, func(f satl.Finding) bool { return f.Name == "c9" && f.State == satl.FindingNew })
		}
		for key, is := range open {
			if is {
				t.Fatalf("%s has no recovery", key)
			}
		}
		if !told {
			t.Fatal("the outage of c9 has no message")
		}
	})
}

func TestUpdateHasTheNewCause(t *testing.T) {
	got := play(t, 300, []spell{faulty(0, 100, satl.FaultFilter, "ports fail", false), faulty(100, 400, satl.FaultClone, "it has a clone", false)})
	if len(got) != 2 || got[1].Findings[0].Cause != "it has a clone" || got[1].Findings[0].State != satl.FindingNew {
		t.Errorf("got %+v", got)
	}
}

func TestMuteCoversClients(t *testing.T) {
	s := statusAt(0, []spell{broken(0, 1, "db", satl.Down), broken(0, 1, "web", satl.Down, "db"), broken(0, 1, "blog", satl.Down)})
	p := planner{mutes: mutes{{Service: "db"}}}
	p.observe(ledger{}, viewOf(s, incident.Find(s)), 0, s.At)
	l, _ := p.plan(ledger{})
	if finish(l.Pending, false); l.Pending.Title != "blog is down" {
		t.Errorf("got %+v", l.Pending)
	}
}
