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
	"satld/internal/model/dockerlabel"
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
		"It runs its image's CMD":                nil,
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

func TestAdviceFitsTheLog(t *testing.T) {
	const byName, rebuild, other = "Use the host name db instead, probably in DB_HOST.", "up --build`", "`satl service logs web` shows the whole log."
	for line, want := range map[string]string{
		`OperationalError: connection to server at "localhost" (127.0.0.1), port 5432 failed: Connection refused`: byName,
		"Error: connect ECONNREFUSED ::1:5432":                        byName,
		"dial tcp [::1]:5432: connect: connection refused":            byName,
		"PSQLException: Connection to localhost:5432 refused.":        byName,
		"Pool(host='localhost', port=5432): [111] Connection refused": byName,
		"dial tcp 127.0.0.1:6379: connect: connection refused":        other, // no service has that port
		"dial tcp 127.0.0.1:80: connect: connection refused":          other, // the task has opened it since
		"dial tcp 10.0.0.3:5432: connect: connection refused":         other,
		"dial tcp [fd00::1]:5432: connect: connection refused":        other,
		"ModuleNotFoundError: No module named 'requests'":             rebuild,
		"Error: Cannot find module 'express'":                         rebuild,
		"app: error while loading shared libraries: libpq.so.5":       rebuild,
		`ld-elf.so.1: Shared object "libpq.so.5" not found`:           rebuild,
		"/run.sh: 3: gunicorn: not found":                             rebuild,
		"error: user 7: not found":                                    other,

		"dial tcp 127.0.0.1:15432: connect: connection refused":                                     "Use the host name db and port 5432 instead",
		`Error: connection to server at "db" (10.9.9.9), port 15432 failed: Connection refused`:     "Use port 5432 instead.",
		`[error] connect() failed (111: Connection refused), upstream: "http://10.0.0.9:8080/"`:     "port 8080 of proxy, but proxy listens on 80.",
		"dial tcp proxy:9000: connect: connection refused":                                          "Let proxy listen on all addresses",
		"dial tcp db:5432: connect: connection refused":                                             other, // it listens by now
		`Error: could not translate host name "cache" to address`:                                   "shares no network with cache",
		"Error: getaddrinfo ENOTFOUND db":                                                           "the condition service_healthy, and see `satl status shop_db`",
		`Error: could not translate host name "ssw0rd@db" to address`:                               "write the @ of a password as %40",
		`[emerg] host not found in upstream "app" in /etc/proxy/db.conf:1`:                          "have these names: cache, db, proxy.",
		`FATAL: password authentication failed for user "app"`:                                      "only when it starts with an empty volume",
		"OSError: [Errno 30] Read-only file system: '/app/db.sqlite'":                               "/app, which is mounted read-only",
		"FileNotFoundError: No usable temporary directory found in ['/tmp']":                        "Mount a tmpfs",
		"ImportError: No module named app":                                                          "the mount of /srv/src at /app",
		"KeyError: 'SECRET'":                                                                        "a variable that the service does not set. Add it under environment",
		"error: API_KEY is not set":                                                                 "API_KEY, which is empty",
		"error: DB_HOST is missing a port":                                                          other,
		"[warn] SENTRY_DSN is not set":                                                              other,
		"gunicorn: error: unrecognized arguments: app:app":                                          "the command is appended to that",
		"Error: '$PORT' is not a valid port number.":                                                "Only a shell replaces variables",
		`FATAL:  database "shop" does not exist`:                                                    "such as POSTGRES_DB",
		`UndefinedTable: error: relation "hits" does not exist`:                                     "Run the application's migrations",
		`[emerg] mkdir() "/var/lib/nginx/body" failed (13: Permission denied)`:                      "Its user may not use a file",
		`[emerg] "server" directive is not allowed here in /app/nginx.conf:1`:                       "which is the mount of /srv/src",
		"FileNotFoundError: [Errno 2] No such file or directory: 'index.html'":                      "a file is missing",
		`[error] open() "/www/x" failed (2: No such file or directory), request: "GET /x HTTP/1.1"`: other,
		"FileNotFoundError: No such file or directory: '/run/secrets/key'":                          "add that one to the service's secrets",
		"[error] peer closed connection in SSL handshake":                                           "write http:// instead",
		"ImportError: No module named main":                                                         "sets the working directory /usr/src",
		"[ERROR] Connection in use: ('0.0.0.0', 8000)":                                              "run one replica",
		"psql:/docker-entrypoint-initdb.d/a.sql:1: ERROR:  syntax error":                            "run only on an empty volume",
		"KeyError: 'user_id'":                                                                       other,
	} {
		for _, status := range []string{crashed, unhealthy} {
			w := newWorld()
			w.Service.Spec.Annotations.Labels = map[string]string{dockerlabel.Stack: "shop"}
			c := w.Service.Spec.Task.GetContainer()
			c.Env, c.ReadOnly = []string{"DB_HOST=localhost", "MODE=fast", "API_KEY="}, true
			c.Args = []string{"serve"}
			c.Mounts = []api.Mount{{Type: api.MountTypeBind, Source: "/srv/src", Target: "/app", ReadOnly: true}, {Type: api.MountTypeBind, Source: "/srv/sql", Target: initScripts}}
			c.Dir = "/usr/src"
			w.servers = shop()
			old, _ := w.failed(status, 3)
			e := failedIn(probe.PhaseStatus, "500")
			e.Console, e.Listening = healthcheck.Tail([]string{line, "[INFO] Worker exiting"}), []healthcheck.Listener{on80}
			w.Evidence[old.ID] = e
			got := Of(w.Input).Problem.Advice
			if !strings.Contains(got, want) || !strings.Contains(got, other) || want == other && strings.Contains(got, "not the reason") {
				t.Errorf("%s (%s): %s", line, status, got)
			}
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

func TestAdviceForADependencyThatListenedTooLate(t *testing.T) {
	w := newWorld()
	w.servers = shop()
	old, _ := w.failed(crashed, 1)
	w.Evidence[old.ID] = healthcheck.Evidence{Console: healthcheck.Tail([]string{"dial tcp db:5432: connect: connection refused"})}
	if got := Of(w.Input).Problem.Advice; !strings.Contains(got, "with the condition service_healthy") {
		t.Errorf("got %s", got)
	}
}

func TestAdviceForDroppedCapabilities(t *testing.T) {
	w := newWorld()
	w.Service.Spec.Task.GetContainer().CapabilityDrop = []string{"ALL"}
	old, _ := w.failed(crashed, 1)
	w.Evidence[old.ID] = healthcheck.Evidence{Console: healthcheck.Tail([]string{`chown("/var/lib/x") failed (1: Operation not permitted)`})}
	if got := Of(w.Input).Problem.Advice; !strings.Contains(got, "the service drops capabilities") {
		t.Errorf("got %s", got)
	}
}
