// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/model/diskspace"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/mountowner"
)

func shop() []server {
	named := func(key string, s server) server {
		s.key, s.service = key, &api.Service{Spec: api.ServiceSpec{Annotations: api.Annotations{Name: "shop_" + key}}}
		return s
	}
	db := named("db", server{listening: []healthcheck.Listener{{Port: 5432}}})
	db.service.Endpoint = &api.Endpoint{Ports: []*api.PortConfig{{PublishedPort: 15432, TargetPort: 5432}}}
	proxy := named("proxy", server{addresses: []string{"10.0.0.9"}, listening: []healthcheck.Listener{on80, {Port: 9000, Loopback: true}}})
	return []server{named("cache", server{apart: true}), db, proxy}
}

// Those who may not read the log see the advice.
func TestAdviceQuotesNoLog(t *testing.T) {
	for _, line := range []string{"KeyError: 'HUNTER_2'", "Error: ENOTFOUND HUNTER_2", "Error: no such file: /HUNTER_2", "Error: refused by HUNTER_2:80"} {
		w := newWorld()
		w.servers = shop()
		old, _ := w.failed(crashed, 3)
		w.Evidence[old.ID] = healthcheck.Evidence{Console: healthcheck.Tail([]string{line})}
		if got := Of(w.Input).Problem.Advice; strings.Contains(got, "HUNTER") {
			t.Errorf("%s: %s", line, got)
		}
	}
}

func TestAdviceForAnExitWithoutError(t *testing.T) {
	for want, args := range map[string][]string{
		"Its command runs without a shell":       {"migrate", "&&", "serve"},
		"Keep the application in the foreground": {"sh", "-c", "migrate && serve --daemon"},
	} {
		w := newWorld()
		w.Service.Spec.Task.GetContainer().Args = args
		if got := exit(&w.Input, 0, healthcheck.Evidence{}).Words().Advice; !strings.HasPrefix(got, want) {
			t.Errorf("%q: %s", args, got)
		}
	}
}

const noStep = "`satl service logs web` shows the whole log."

// adviceFor returns the advice for a crash with a line in its log. A flawed service has what confirms each row.
func adviceFor(line string, flawed bool) string {
	w := newWorld()
	w.Service.Spec.Annotations.Labels = map[string]string{dockerlabel.Stack: "shop"}
	c, e := w.container(), healthcheck.Evidence{Console: healthcheck.Tail([]string{line, "[INFO] Worker exiting"}), Listening: []healthcheck.Listener{on80}}
	c.Secrets = []*api.SecretReference{{Target: &api.SecretReference_File{File: &api.FileTarget{Name: "key"}}}}
	if flawed {
		c.Env, c.ReadOnly, c.Secrets = []string{"DB_HOST=localhost", "MODE=cache", "API_KEY="}, true, nil
		c.Mounts = []api.Mount{
			{Type: api.MountTypeBind, Source: "/srv/src", Target: "/app", ReadOnly: true},
			{Type: api.MountTypeBind, Source: "/srv/app.conf", Target: "/etc/app.conf", BindOptions: &api.Mount_BindOptions{CreateMountpoint: true}},
		}
		w.servers = shop()
		e.Volumes = []diskspace.Disk{{Volume: "data", Size: 64 << 20, Free: 9 << 20}}
		e.Unwritable = []mountowner.UnwritableMount{{Target: "/data", Source: "/srv/data", Volume: "data"}}
	}
	old, _ := w.failed(crashed, 3)
	w.Evidence[old.ID] = e
	return Of(w.Input).Problem.Advice
}

func TestNoRowRestsOnWordsAlone(t *testing.T) {
	steps := map[string]bool{noStep: true}
	for _, row := range logRows {
		if got := adviceFor(row.example, false); got != noStep {
			t.Errorf("%s: without evidence: %s", row.example, got)
		}
		got := adviceFor(row.example, true)
		if !row.says.MatchString(row.example) || steps[got] {
			t.Errorf("%s: no step of its own: %s", row.example, got)
		}
		steps[got] = true
	}
}

func TestAdviceFitsTheLog(t *testing.T) {
	const byName, chown = "Use the host name db instead, probably in DB_HOST.", "`chown -R 0:0 /srv/data`"
	for line, want := range map[string]string{
		"Error: connect ECONNREFUSED ::1:5432":                        byName,
		"dial tcp [::1]:5432: connect: connection refused":            byName,
		"PSQLException: Connection to localhost:5432 refused.":        byName,
		"Pool(host='localhost', port=5432): [111] Connection refused": byName,

		"dial tcp 127.0.0.1:15432: connect: connection refused":                                 "Use the host name db and port 5432 instead",
		`Error: connection to server at "db" (10.9.9.9), port 15432 failed: Connection refused`: "Use port 5432 instead.",
		`[error] connect() failed (111: Connection refused), upstream: "http://10.0.0.9:8080/"`: "port 8080 of proxy, but proxy listens on 80.",
		"dial tcp proxy:9000: connect: connection refused":                                      "Let proxy listen on all addresses",
		"Error: getaddrinfo ENOTFOUND cache":                                                    "shares no network with cache",
		"OSError: [Errno 30] Read-only file system: '/tmp/x'":                                   "Mount a tmpfs",
		"error: API_KEY is not set":                                                             "API_KEY, which is empty",
		"chown: .: Operation not permitted":                                                     chown,

		"dial tcp 127.0.0.1:6379: connect: connection refused":                 noStep, // no service has that port
		"dial tcp 127.0.0.1:80: connect: connection refused":                   noStep, // the task has opened it since
		"dial tcp db:5432: connect: connection refused":                        noStep, // it listens by now
		"dial tcp 10.0.0.3:5432: connect: connection refused":                  noStep,
		"dial tcp [fd00::1]:5432: connect: connection refused":                 noStep,
		"Error: getaddrinfo ENOTFOUND api.example.com":                         noStep,
		`[emerg] host not found in upstream "app" in /etc/cache/cache.conf:1`:  noStep,
		"listen tcp :80: bind: permission denied":                              noStep,
		`[emerg] mkdir() "/var/lib/nginx/body" failed (13: Permission denied)`: noStep,
		"[warn] API_KEY is not set":                                            noStep,
		"Error [ERR_MODULE_NOT_FOUND]: a required module is missing":           noStep,
		"ModuleNotFoundError: No module named 'app'":                           noStep,
		`FATAL: password authentication failed for user "app"`:                 noStep, // a server logs these for its clients
		`ERROR:  relation "hits" does not exist`:                               noStep,
	} {
		if got := adviceFor(line, true); !strings.Contains(got, want) || want == noStep && got != noStep {
			t.Errorf("%s: %s", line, got)
		}
	}
}

func TestConsoleBeginsAtTheLastFrame(t *testing.T) {
	want := []string{`  File "/app/app.py", line 2`, "    import requests", "ModuleNotFoundError: No module named 'requests'", "[INFO] Shutting down: Master"}
	log := slices.Concat([]string{"Traceback:"}, slices.Repeat([]string{`  File "<frozen>", line 1`}, 9), want[:2], []string{"    ^^^^~~"}, want[2:])
	if got := withConsole(newWorld().has(problem.Crashed), healthcheck.Evidence{Console: healthcheck.Tail(log)}).Console; !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestAdviceForAPortWithoutHTTP(t *testing.T) {
	w := newWorld()
	old, _ := w.failed(unhealthy, 0)
	w.Evidence[old.ID] = failedIn(probe.PhaseResponse, "closed")
	if got := Of(w.Input).Problem.Advice; !strings.Contains(got, "If it is no web server, replace --health-http by --health-tcp") {
		t.Errorf("got %s", got)
	}
}
