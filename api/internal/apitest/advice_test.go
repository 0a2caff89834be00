// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	engine "satld/api"
	"satld/api/satl"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/host/program"
	"satld/internal/model/condition"
	"satld/internal/model/diskspace"
	"satld/internal/model/remedy"
	"satld/internal/model/volumeapi"
	"satld/test/testutil"
)

// The commands of advice are pasted into a shell, and satld must accept what they ask for. TestAdviceCures has the YAML.
func TestAdviceWorks(t *testing.T) {
	testutil.Slow(t, "builds satl")
	bin, err := testutil.Build("satld/cmd/satl")
	if err != nil {
		t.Fatal(err)
	}
	var evidence sync.Map // by task ID
	f := newFixture(t, func(c *engine.Config) {
		c.Evidence = func(context.Context, []string) map[string]healthcheck.Evidence {
			all := make(map[string]healthcheck.Evidence)
			for id, e := range evidence.Range {
				all[id.(string)] = e.(healthcheck.Evidence)
			}
			return all
		}
	})
	f.addSelf(t)
	f.cluster.follows = fakeNodeID
	socket := filepath.Join(shortDir(t), "s")
	_, stop := serveSocket(t, f.server, socket)
	defer func() {
		if err := stop(); err != nil {
			t.Error(err)
		}
	}()
	f.addNode(t, "odd", "it's $HOME; odd", api.NodeStatus_READY, nil)
	f.cluster.update(t, func(tx store.Tx) error {
		n := store.GetNode(tx, "odd")
		n.Spec.Availability = api.NodeAvailabilityDrain
		return store.UpdateNode(tx, n)
	})
	f.create(t, `{"Name":"db","TaskTemplate":{"ContainerSpec":{"Image":"db:1"}}}`)

	runs := func(result string) []healthcheck.Run { return []healthcheck.Run{{Result: result, Count: 1}} }
	starting := func(e healthcheck.Evidence) func(*api.Task) {
		return func(task *api.Task) {
			task.Status = api.TaskStatus{State: api.TaskStateStarting}
			evidence.Store(task.ID, e)
		}
	}
	refused := func(readiness bool) func(*api.Task) {
		return starting(healthcheck.Evidence{ProbeSequence: runs("refused"), Phase: probe.PhaseConnect, Readiness: readiness})
	}
	noCurl := func(readiness bool) func(*api.Task) {
		return starting(healthcheck.Evidence{
			ProbeSequence: runs("exit 127"), Phase: probe.PhaseExit, Last: &probe.Answer{ExitCode: new(127)}, Readiness: readiness,
			ProbeDefect: &program.Defect{Kind: program.Missing, Program: "curl"}, Listening: []healthcheck.Listener{{Port: 80}},
		})
	}
	excused := func(required string) func(*api.Task) {
		return func(task *api.Task) {
			condition.Condition{Health: condition.Failing, Outage: condition.Outage{Service: required}}.Put(&task.Status)
		}
	}
	pending := func(task *api.Task) {
		task.NodeID, task.Status = "", api.TaskStatus{State: api.TaskStatePending, Err: "no suitable node"}
	}
	help, err := exec.CommandContext(t.Context(), filepath.Join(bin, "satl"), "service", "update", "--help").Output()
	if err != nil {
		t.Fatal(err)
	}
	for s := range remedy.SettingCount {
		if !strings.Contains(string(help), s.Flag()+" ") {
			t.Errorf("satl service update has no flag %s", s.Flag())
		}
	}
	const http = `"satl.health.http":"/"`
	for i, c := range []struct {
		labels, container, task string // parts of the spec
		arrange                 func(*api.Task)
		want                    string // in a command
	}{
		{labels: http, arrange: refused(false), want: "--health-start-period 2m"},
		{labels: http + `,"satl.health.profile":"automatic"`, arrange: refused(false), want: "--health-start-limit"},
		{labels: http + `,"satl.health.start-limit":"20s"`, arrange: refused(false), want: "--health-start-limit 2m"},
		{labels: `"satl.ready.http":"/"`, arrange: refused(true), want: "--ready-start-limit"},
		{container: `,"Healthcheck":{"Test":["CMD","curl"]}`, arrange: noCurl(false), want: "--health-tcp 80"},
		{labels: http + `,"satl.ready.cmd":"curl"`, arrange: noCurl(true), want: "--ready-tcp 80"},
		{labels: http + `,"satl.health.requires":"db"`, arrange: excused("db"), want: "status db"},
		{labels: http + `,"satl.health.requires":"cahce"`, arrange: excused("cahce"), want: "--health-requires ''"},
		{labels: http + `,"satl.health.requires":"db,cahce"`, arrange: func(*api.Task) {}, want: "--health-requires db"},
		{labels: `"satl.helth.http":"/"`, arrange: func(*api.Task) {}, want: "--health-tcp 80"},
		{labels: http, task: `,"Placement":{"Constraints":["node.labels.disk==fast (ssd)"]}`, arrange: pending, want: "'disk=fast (ssd)'"},
		{labels: http, task: `,"Placement":{"Constraints":["node.id==odd"]}`, arrange: pending, want: `'it'\''s $HOME; odd'`},
	} {
		name := fmt.Sprint("web", i)
		id, _ := f.create(t, fmt.Sprintf(`{"Name":%q,"EndpointSpec":{"Ports":[{"TargetPort":80,"PublishedPort":%d}]},
			"TaskTemplate":{"ContainerSpec":{"Image":"web:1","Labels":{%s}%s}%s}}`, name, 8000+i, c.labels, c.container, c.task))
		f.runTasks(t, id, 1)
		f.cluster.update(t, func(tx store.Tx) error {
			svc, task := store.GetService(tx, id), store.GetTask(tx, id[:20]+"1")
			svc.Endpoint = &api.Endpoint{Ports: svc.Spec.Endpoint.Ports}
			task.Endpoint = svc.Endpoint
			c.arrange(task)
			return errors.Join(store.UpdateService(tx, svc), store.UpdateTask(tx, task))
		})
		diagnose := func() satl.Diagnosis {
			return into[satl.Status](t, f.must(t, 200, "GET", "/satl/v1/status?service="+name, "")).Services[0]
		}
		var d satl.Diagnosis
		var advice string
		// The status does not wait long for evidence.
		for begun := time.Now(); !strings.Contains(advice, c.want) && !testutil.Expired(begun, 5*time.Second); {
			d = diagnose()
			advice = cmp.Or(d.Problem, &satl.Problem{}).Advice
			for _, n := range d.Notes {
				advice += n.Advice
			}
		}
		if !strings.Contains(advice, c.want) {
			t.Errorf("%s: no %q in the advice: %s", c.labels+c.task, c.want, advice)
		}
		if misspelled := strings.Contains(c.labels, "helth"); misspelled != slices.ContainsFunc(d.Notes, func(n satl.Note) bool { return n.Kind == satl.IgnoredLabel }) {
			t.Errorf("%s: notes %+v", c.labels, d.Notes)
		}
		for _, m := range regexp.MustCompile("`(satl [^`]*)`").FindAllStringSubmatch(advice, -1) {
			line := m[1]
			if strings.HasPrefix(line, "satl service update") {
				line += " --detach" // no task starts here
			}
			cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
			cmd.Env = []string{"HOME=" + t.TempDir(), "SATL_HOST=unix://" + socket, "PATH=" + bin + ":" + os.Getenv("PATH")}
			// The status exits with 1 because the service is broken.
			if out, err := cmd.CombinedOutput(); err != nil && !strings.Contains(string(out), "db: ") {
				t.Errorf("%s: %v\n%s", line, err, out)
			}
		}
		if slices.ContainsFunc(diagnose().Notes, func(n satl.Note) bool { return n.Kind == satl.NoProbe || n.Kind == satl.RequiredMissing }) {
			t.Errorf("%s: the advice has not helped: %s", c.labels, advice)
		}
	}
}

// A node's label is enough, so that the status asks no node.
func TestDisksInStatus(t *testing.T) {
	f := newFixture(t)
	f.cluster.follows = fakeNodeID
	f.addNode(t, "worker", "worker", api.NodeStatus_READY, nil)
	f.cluster.update(t, func(tx store.Tx) error {
		n := store.GetNode(tx, "worker")
		n.Description.Engine = &api.EngineDescription{Labels: map[string]string{diskspace.Label: "data=full,=low", volumeapi.FailingLabel: "db,files"}}
		return store.UpdateNode(tx, n)
	})
	s := into[satl.Status](t, f.must(t, 200, "GET", "/satl/v1/status", ""))
	if len(s.Problems) != 1 || !strings.HasPrefix(s.Problems[0], "volume data on node worker is full.") ||
		len(s.Warnings) != 2 || !strings.HasPrefix(s.Warnings[0], "the state directory on node worker is almost full.") ||
		!strings.HasPrefix(s.Warnings[1], "the last scheduled snapshot of db, files on node worker failed.") {
		t.Errorf("problems %q, warnings %q", s.Problems, s.Warnings)
	}
}
