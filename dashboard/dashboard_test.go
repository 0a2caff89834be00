// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/model/remedy"
)

var now = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

// daemon answers each path with a value, or with an error as status 503.
type daemon struct {
	answers map[string]any
	mu      sync.Mutex
	asked   map[string]int
}

func (d *daemon) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.asked[r.URL.Path]++
	answer, ok := d.answers[r.URL.Path]
	if err, failed := answer.(error); failed {
		w.WriteHeader(http.StatusServiceUnavailable)
		answer = map[string]string{"message": err.Error()}
	} else if secret, isSecret := answer.(secretContent); isSecret {
		answer = secret.find(r)
	} else if !ok || r.Method != http.MethodGet {
		w.WriteHeader(http.StatusNotFound)
		answer = map[string]string{"message": "page not found"}
	}
	json.NewEncoder(w).Encode(answer)
}

// newDaemon returns a daemon with the services. It has the details of the one with the ID "id".
func newDaemon(services ...satl.Diagnosis) *daemon {
	return &daemon{asked: map[string]int{}, answers: map[string]any{
		"/satl/v1/status":               satl.Status{At: now, Node: "node1", Services: services, Nodes: []satl.NodeStatus{{ID: "n", Name: "node1", State: swarm.NodeStateReady}}},
		"/satl/v1/services/id/health":   satl.Health{},
		"/satl/v1/services/id/versions": satl.Versions{},
		"/satl/v1/services/id/history":  satl.History{},
		"/satl/v1/availability":         satl.Availability{At: now},
		"/services/id":                  swarm.Service{},
		"/tasks":                        []swarm.Task{},
		"/info":                         map[string]swarm.Info{"Swarm": {LocalNodeState: swarm.LocalNodeStateActive, ControlAvailable: true}},
	}}
}

func get(h http.Handler, path, password string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil)
	r.SetBasicAuth("anyone", password)
	h.ServeHTTP(w, r)
	return w
}

// page returns a page of a new dashboard.
func (d *daemon) page(t *testing.T, path, password string, status int) string {
	t.Helper()
	w := get(New(Config{API: InProcess(d), Password: password, Zone: time.UTC}), path, password)
	if w.Code != status {
		t.Fatalf("%s: status %d, want %d\n%s", path, w.Code, status, w.Body)
	}
	return w.Body.String()
}

var tag = regexp.MustCompile(`<[^>]*>`)

// reads checks that the text of a page has the parts, in this order.
func reads(t *testing.T, page string, parts ...string) {
	t.Helper()
	text := strings.Join(strings.Fields(html.UnescapeString(tag.ReplaceAllString(page, " "))), " ")
	rest := text
	for _, part := range parts {
		var ok bool
		if _, rest, ok = strings.Cut(rest, part); !ok {
			t.Fatalf("%q is missing or out of order in: %s", part, text)
		}
	}
}

func broken(p satl.Problem) satl.Diagnosis {
	return satl.Diagnosis{ID: "id", Name: "web", State: satl.Down, Since: now.Add(-3 * time.Minute), Desired: 2, Summary: p.Cause, Problem: &p}
}

func TestOverview(t *testing.T) {
	rolledBack := func(name string, ago time.Duration) satl.Diagnosis {
		return satl.Diagnosis{
			Name: name, State: satl.Healthy, Stack: "shop", Summary: name + " was rolled back",
			Rollout: &satl.Rollout{State: swarm.UpdateStateRollbackCompleted, Completed: now.Add(-ago)},
		}
	}
	page := newDaemon(
		broken(satl.Problem{Cause: "nothing listens on 8080", Evidence: []string{"refused x 3"}, Advice: "Run `satl health`."}),
		satl.Diagnosis{Name: "cart", Stack: "shop", State: satl.Updating, Summary: "rolling out", Rollout: &satl.Rollout{State: swarm.UpdateStateUpdating}},
		rolledBack("recent", time.Minute), rolledBack("old", time.Hour),
	).page(t, "/", "pw", http.StatusOK)
	reads(t, page, "2 of 4 services healthy", "Problems web down for 3 min (since May 1 11:57:00 UTC ) · 0/2 serving nothing listens on 8080 refused x 3 Try Run satl health",
		"Rollouts cart updating", "rolling out", "recent was rolled back", "Services", "shop 2 of 3 healthy", "Without a stack 0 of 1", "Nodes", "node1 ready")
	if strings.Contains(page, "old was rolled back") {
		t.Error("the overview shows a failure of an hour ago")
	}
	if absolute := regexp.MustCompile(`(href|src)="(/|\w+:)`).FindString(page); absolute != "" {
		t.Errorf("%s does not work below a path of a proxy", absolute)
	}
	reads(t, newDaemon().page(t, "/", "", http.StatusOK), "No services", "satl service create")
}

func TestAdviceHasLinesOfYAML(t *testing.T) {
	edit := &remedy.Edit{Service: "web", Set: []remedy.Entry{{Path: []string{"healthcheck", "test"}, Value: `"<b>"`}}}
	d := newDaemon(satl.Diagnosis{ID: "id", Name: "web", State: satl.Healthy, Notes: []satl.Note{
		{Text: "no probe", Steps: remedy.Advice{{Text: "Add one", Edit: edit}, {Text: "Then deploy."}}},
	}})
	d.answers["/services/id"] = swarm.Service{}
	const want = `file:</p><pre><span>services:</span><span>  web:</span><span>    healthcheck:</span><span>      test: &#34;&lt;b&gt;&#34;</span></pre><p class="advice">Then deploy.`
	if page := d.page(t, "/service?name=web", "", http.StatusOK); !strings.Contains(page, want) {
		t.Errorf("no YAML in %s", page)
	}
}

func TestWarningsAndNotes(t *testing.T) {
	d := newDaemon(satl.Diagnosis{ID: "id", Name: "web", State: satl.Healthy, Notes: []satl.Note{
		{Text: "its probe passes on a redirect to /?key=SECRET-key", Advice: "Run `satl health try web`."}, {Text: "a process was killed"},
	}})
	status := d.answers["/satl/v1/status"].(satl.Status)
	status.Warnings = []string{"volume <b>data\x1b is almost full. See `satl volume ls`."}
	d.answers["/satl/v1/status"] = status
	d.answers["/services/id"] = swarm.Service{Spec: swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Env: []string{"KEY=SECRET-key"}}}}}
	const warning = `Warning volume <b>data\x1b is almost full. See satl volume ls`

	page := d.page(t, "/", "", http.StatusOK)
	if reads(t, page, "1 of 1 service healthy", warning, "web healthy 0/0 · 2 notes"); !strings.Contains(page, `<h1 class="healthy"`) {
		t.Errorf("a warning or a note changes the state:\n%s", page)
	}
	reads(t, d.page(t, "/service?name=web", "", http.StatusOK), warning,
		"Note its probe passes on a redirect to /?key=[masked] Try Run satl health try web", "Note a process was killed Tasks serving")
}

func TestManyProblemsCostFewRequests(t *testing.T) {
	var services []satl.Diagnosis
	for i := range 100 {
		services = append(services, broken(satl.Problem{Cause: "crashes"}))
		services[i].Version = uint64(i)
	}
	d := newDaemon(services...)
	reads(t, d.page(t, "/", "", http.StatusOK), fmt.Sprint(100-mostCards, " more"))
	if n := d.asked["/services/id"]; n != mostCards {
		t.Errorf("read %d specs, want %d", n, mostCards)
	}
}

func TestServicePage(t *testing.T) {
	d := newDaemon(broken(satl.Problem{Cause: "crashes"}))
	d.answers["/satl/v1/services/id/health"] = satl.Health{Probed: true, Tasks: []satl.TaskHealth{
		{Name: "web.1", State: "running", Serving: true},
		{Name: "web.2", State: "running", FailingStreak: 1, Log: []satl.Result{{Start: now, End: now.Add(time.Millisecond), ExitCode: 1, Output: "HTTP 503"}}},
	}}
	start := now.Add(-time.Hour)
	d.answers["/satl/v1/services/id/history"] = satl.History{
		Step: 15 * time.Minute, Missing: []string{"node2 does not answer"},
		Points: []satl.Point{{At: start}, {Passed: 999, Failed: 1, Latency: 4 * time.Millisecond}, {}, {Failed: 2, Latency: 2 * time.Millisecond, Usage: &satl.Usage{CPU: 0.25, Memory: 3 << 20}}},
	}
	page := d.page(t, "/service?name=web", "pw", http.StatusOK)
	reads(t, page, "web down for 3 min (since May 1 11:57:00 UTC ) crashes", "0 of 2", "999 probes passed 3 probes failed", "When probes failed", "0 passed, 2 failed", "node2 does not answer",
		"latency 2.0 ms peak 4.0 ms", "CPU 25.0 %", "Memory 3 MiB", "web.2 not serving", "failed 0 s ago ( May 1 12:00:00 UTC ), in 1.0 ms HTTP 503", "web.1 serving")
	for what, want := range map[string]string{"the one failure": `x="1.1" y="52" width=".8" height="12"`, "the gap": `d="M1 9L2 9M3 54L4 54"`} {
		if !strings.Contains(page, want) {
			t.Errorf("%s is not drawn: no %s in\n%s", what, want, page)
		}
	}
	delete(d.answers, "/satl/v1/services/id/history")
	reads(t, d.page(t, "/service?name=web", "", http.StatusOK), "The history is not available: page not found", "web.2")
	reads(t, newDaemon().page(t, "/service?name=gone", "", http.StatusNotFound), "No such service")
}

func TestNodesWithoutAStatus(t *testing.T) {
	for want, c := range map[string]struct {
		info   swarm.Info
		status int
	}{
		"is a worker":       {swarm.Info{LocalNodeState: swarm.LocalNodeStateActive}, http.StatusOK},
		"satl swarm unlock": {swarm.Info{LocalNodeState: swarm.LocalNodeStateLocked}, http.StatusOK},
		"in no cluster":     {swarm.Info{LocalNodeState: swarm.LocalNodeStateInactive}, http.StatusOK},
		"the store loads":   {swarm.Info{LocalNodeState: swarm.LocalNodeStateActive, ControlAvailable: true}, http.StatusServiceUnavailable},
	} {
		d := newDaemon()
		d.answers["/satl/v1/status"], d.answers["/info"] = errors.New("the store loads"), map[string]swarm.Info{"Swarm": c.info}
		h := New(Config{API: InProcess(d)})
		for _, path := range []string{"/", "/service?name=web"} {
			w := get(h, path, "")
			if reads(t, w.Body.String(), want); w.Code != c.status {
				t.Errorf("%s: status %d, want %d", want, w.Code, c.status)
			}
		}
		if n := d.asked["/satl/v1/status"]; c.status == http.StatusOK && n != 1 {
			t.Errorf("%s: the daemon had to refuse %d requests, want 1", want, n)
		}
	}
}

func TestViewersShareTheWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDaemon(broken(satl.Problem{Cause: "crashes"}))
		h := New(Config{API: InProcess(d)})
		for range 3 {
			var wg sync.WaitGroup
			for range 5 {
				wg.Go(func() { get(h, "/", "") })
			}
			wg.Wait()
			time.Sleep(time.Second)
		}
		if status, specs := d.asked["/satl/v1/status"], d.asked["/services/id"]; status != 3 || specs != 1 {
			t.Errorf("5 viewers read the status %d times in 3 s and the spec %d times, want 3 and 1", status, specs)
		}
	})
}

func TestRevisions(t *testing.T) {
	d := newDaemon(satl.Diagnosis{ID: "id", Version: 271, State: satl.Healthy})
	d.answers["/satl/v1/services/id/versions"] = satl.Versions{
		Versions: []satl.Version{{Version: 271, Revision: 2}, {Version: 33, Revision: 2}},
		Revisions: []satl.Revision{
			{Number: 1, Outcome: satl.OutcomeFailed, Reason: "bad key SECRET", Image: "app:1"},
			{Number: 2, CreatedAt: now.Add(-5 * time.Minute), Outcome: satl.OutcomeCompleted, Stable: true, Running: 3, Image: "app:2", Changes: []string{"command", "labels +<b>"}},
		},
	}
	page := d.page(t, "/service?name=web", "pw", http.StatusOK)
	reads(t, page, "Revision 2", "Revision 2 app:2 5 min ago ( May 1 11:55:00 UTC ) · completed, stable · 3 running command, labels +", "Revision 1 app:1 failed · 0 running")
	if strings.Contains(page, "SECRET") || strings.Contains(page, "+<b>") || strings.Contains(page, "271") {
		t.Errorf("the page has a value, markup or a version:\n%s", page)
	}
}

// quoting returns a daemon that has output in each field that quotes a task, and console in each log.
func quoting(output, console string) *daemon {
	p := satl.Problem{Kind: satl.StartFails, Cause: "cannot be started: " + output, Evidence: []string{output}, Console: []string{console}, LastWords: console}
	s := broken(p)
	s.State, s.LastFailure, s.Also, s.Rollout = satl.Degraded, &p, &p, &satl.Rollout{Message: output}
	s.Notes = []satl.Note{{Kind: satl.OtherCause, Text: p.Cause}, {Kind: satl.Crashes, Text: p.Cause}}
	d := newDaemon(s)
	record := fmt.Sprintf(`{"detail": %[1]q, "gate": {"last": {"body": %[1]q}, "console": {"lines": [%q]}}}`, output, console)
	d.answers["/satl/v1/services/id/health"] = satl.Health{Tasks: []satl.TaskHealth{{Why: "a " + output, Error: "b " + output, Log: []satl.Result{{Output: output}},
		Readiness: &satl.TaskHealth{Log: []satl.Result{{Output: output}}}}}}
	d.answers["/satl/v1/services/id/versions"] = satl.Versions{Versions: []satl.Version{
		{State: "current", Update: &swarm.UpdateStatus{Message: output}, Reports: []satl.Report{{Record: json.RawMessage(record)}}},
	}}
	return d
}

var pages = []string{"/", "/service?name=web"}

func TestLogsNeedAPassword(t *testing.T) {
	d := quoting("output", "from the log")
	for i, path := range pages {
		if page := d.page(t, path, "", http.StatusOK); strings.Contains(page, "from the log") || !strings.Contains(page, "need a dashboard password") {
			t.Errorf("%s without a password:\n%s", path, page)
		}
		if n := strings.Count(d.page(t, path, "pw", http.StatusOK), "from the log"); n != i+1 {
			t.Errorf("%s with a password has the log %d times, want %d", path, n, i+1)
		}
	}
}

func TestPagesMaskTheEnvironment(t *testing.T) {
	const printed = "[SECRET-now SECRET-before SECRET-task SECRET-header]"
	spec := func(value string) swarm.TaskSpec {
		return swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Env: []string{"KEY=" + value}, Labels: map[string]string{"satl.health.http.header.Token": "SECRET-header"}}}
	}
	d := quoting(printed, printed)
	d.answers["/services/id"] = swarm.Service{Spec: swarm.ServiceSpec{TaskTemplate: spec("SECRET-now")}, PreviousSpec: &swarm.ServiceSpec{TaskTemplate: spec("SECRET-before")}}
	d.answers["/tasks"] = []swarm.Task{{Spec: spec("SECRET-task")}}
	for _, want := range []string{"[[masked] [masked] [masked] [masked]]", "withheld"} {
		for _, path := range pages {
			if page := d.page(t, path, "pw", http.StatusOK); strings.Contains(page, "SECRET") || !strings.Contains(page, want) {
				t.Errorf("%s has a value, or lacks %q:\n%s", path, want, page)
			}
		}
		d.answers["/tasks"] = errors.New("busy")
	}
}

func TestPagesMaskCommandsGivenAsOneWord(t *testing.T) {
	for _, line := range []string{"mysqladmin ping -pXYZZY", `mysql -p"XYZZY"`, "login XYZZY", "PGPASSWORD=XYZZY psql -c select"} {
		for _, c := range []swarm.ContainerSpec{
			{Command: []string{line}},
			{Command: []string{"/entrypoint"}, Args: []string{line}},
			{Healthcheck: &container.HealthConfig{Test: []string{"CMD", line}}},
			{Labels: map[string]string{"satl.stop.command": fmt.Sprintf("[%q]", line)}},
		} {
			d := quoting(fmt.Sprintf("%s is one word: exec: %q: stat %[2]s: no such file", strings.Fields(line)[0], line), "")
			d.answers["/tasks"] = []swarm.Task{{Spec: swarm.TaskSpec{ContainerSpec: &c}}}
			for _, path := range pages {
				if page := d.page(t, path, "pw", http.StatusOK); strings.Contains(page, "XYZZY") || !strings.Contains(page, "no such file") {
					t.Errorf("%+v: %s has the password, or lacks the error", c, path)
				}
			}
		}
	}
}

func TestOutputOfForgottenSpecsIsLeftOut(t *testing.T) {
	d := newDaemon(satl.Diagnosis{ID: "id", State: satl.Healthy, LastFailure: &satl.Problem{Cause: "crashes", TaskID: "t", Console: []string{"SECRET"}}})
	d.answers["/satl/v1/services/id/versions"] = satl.Versions{Versions: []satl.Version{{State: "earlier", Reports: []satl.Report{
		{TaskID: "t", Record: json.RawMessage(`{"detail": "It ended.", "gate": {"console": {"lines": ["SECRET"]}}}`)},
	}}}}
	page := d.page(t, "/service?name=web", "pw", http.StatusOK)
	if reads(t, page, "Last failure crashes", "It ended."); strings.Contains(page, "SECRET") {
		t.Errorf("the page has output that it cannot mask:\n%s", page)
	}
}

// A rollback returns to a version for which the dashboard has a mask, which lacks the values of the failed spec.
func TestOutputAfterARollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := satl.Diagnosis{ID: "id", Version: 1, State: satl.Healthy}
		d := newDaemon(s)
		h := New(Config{API: InProcess(d), Password: "pw"})
		get(h, "/service?name=web", "pw")
		time.Sleep(time.Second)

		s.Rollout = &satl.Rollout{State: swarm.UpdateStateRollbackCompleted, Started: now}
		s.LastFailure = &satl.Problem{Cause: "crashes", TaskID: "t", Console: []string{"bad key SECRET"}}
		report := satl.Report{TaskID: "t", Record: json.RawMessage(`{"detail": "It ended.", "gate": {"console": {"lines": ["bad key SECRET"]}}}`)}
		d.answers["/satl/v1/status"] = satl.Status{Services: []satl.Diagnosis{s}}
		d.answers["/tasks"] = []swarm.Task{{ID: "t", Spec: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Env: []string{"KEY=SECRET"}}}}}
		d.answers["/satl/v1/services/id/versions"] = satl.Versions{Versions: []satl.Version{{State: "earlier", Reports: []satl.Report{report, report}}}}
		reads(t, get(h, "/service?name=web", "pw").Body.String(), "Last failure", "bad key [masked]", "It ended. 2 times", "bad key [masked]")
	})
}

func TestHostileTextStaysText(t *testing.T) {
	const hostile = `"'><script>alert(1)</script>`
	d := quoting(hostile, hostile)
	status := d.answers["/satl/v1/status"].(satl.Status)
	s := &status.Services[0]
	s.Name, s.Stack, s.Image, s.Problem.Advice, status.Nodes[0].Name, status.Problems = hostile, hostile, hostile, "`"+hostile+"`", hostile, []string{hostile}
	status.Warnings, s.Notes = []string{hostile + "`" + hostile + "`"}, []satl.Note{{Text: hostile, Advice: hostile}}
	s.Ports = []string{hostile}
	d.answers["/satl/v1/status"] = status
	d.answers["/satl/v1/availability"] = satl.Availability{Warnings: []string{hostile}, Services: []satl.Timeline{{ID: "id", Deploys: []satl.DeployMark{{Outcome: hostile}}}}}
	for _, path := range pages {
		page := d.page(t, path, "pw", http.StatusOK)
		if reads(t, page, hostile); strings.Contains(page, "<script>") || strings.Contains(page, `"'>`) {
			t.Errorf("%s has markup of a task:\n%s", path, page)
		}
	}
}

func TestGuard(t *testing.T) {
	h := New(Config{API: InProcess(newDaemon()), Password: "pw", Hosts: []string{"node1"}})
	for _, c := range []struct {
		method, url, local, password string
		want                         int
	}{
		{"GET", "http://localhost:9102/", "127.0.0.1", "pw", 200},
		{"HEAD", "http://[::1]:9102/", "::1", "pw", 200},
		{"GET", "http://127.0.0.1/assets/refresh.js", "127.0.0.1", "pw", 200},
		{"GET", "http://NODE1.:9102/", "127.0.1.1", "pw", 200},
		{"GET", "http://status.example/", "192.0.2.1", "pw", 200},
		{"GET", "http://rebound.example:9102/", "127.0.0.1", "pw", 403},
		{"GET", "http://localhost.rebound.example/", "::1", "pw", 403},
		{"GET", "http://127.0.0.1.rebound.example/", "::ffff:127.0.0.1", "pw", 403},
		{"GET", "http://localhost/", "127.0.0.1", "", 401},
		{"GET", "http://localhost/service?name=web", "127.0.0.1", "pw2", 401},
		{"GET", "http://localhost/assets/style.css", "127.0.0.1", "p", 401},
		{"POST", "http://localhost/", "127.0.0.1", "pw", 405},
		{"GET", "http://localhost/services", "127.0.0.1", "pw", 404},
		{"GET", "http://localhost/assets/..%2Ftemplates%2Fparts.html", "127.0.0.1", "pw", 400},
	} {
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(c.local)})
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, c.method, c.url, nil)
		if c.password != "" {
			r.SetBasicAuth("", c.password)
		}
		if h.ServeHTTP(w, r); w.Code != c.want || w.Header().Get("Content-Security-Policy") != contentPolicy {
			t.Errorf("%+v: got status %d with %v", c, w.Code, w.Header())
		}
	}
}

func TestReadPassword(t *testing.T) {
	for content, want := range map[string]string{
		"a b\n": "a b", "\ufeffpw\r\n": "pw", " \n": "the file is empty", "a\nb\n": "the file has more than one line",
		strings.Repeat("x", 1025): "the file has more than 1024 bytes",
	} {
		path := filepath.Join(t.TempDir(), "password")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := ReadPassword(path)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%.20q: got %q, want %q", content, got, want)
		}
	}
}

func TestUnknownAge(t *testing.T) {
	lost := broken(satl.Problem{Kind: satl.NodeLost, Cause: "node n2 does not answer"})
	lost.Since = now
	d := newDaemon(lost)
	reads(t, d.page(t, "/", "", http.StatusOK), "web down 0/2 serving")
	reads(t, d.page(t, "/service?name=web", "", http.StatusOK), "web down node n2 does not answer")
}
