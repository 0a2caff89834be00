// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// projects are the Compose files, by directory. Each is brought up, used, changed
// and taken down.
var projects = []struct {
	dir string
	use func(p *project)
}{
	{"shop", shop}, {"monitoring", monitoring}, {"queue", queue}, {"profiles", profiles}, {"secrets", secrets},
	{"extends", extends}, {"addresses", addresses}, {"restarts", restarts}, {"migration", migration}, {"hardened", hardened},
	{"logging", logging}, {"environment", environment}, {"sidecar", sidecar}, {"ports", ports},
}

func TestCompose(t *testing.T) {
	if _, err := os.Stat(filepath.Join(scratch, "bin/docker-compose")); err != nil && skipReason == "" {
		if *full {
			t.Fatal("Docker Compose can be neither found nor installed")
		}
		t.Skip("SKIPPED: Docker Compose can be neither found nor installed")
	}
	t.Parallel()
	for _, name := range engineNames() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := startEngine(t, name)
			t.Run("files", func(t *testing.T) {
				run := func(name string, test func(t *testing.T)) {
					t.Run(name, func(t *testing.T) {
						t.Parallel()
						t.Cleanup(func() { record("Compose", e.name, name, t) })
						test(t)
					})
				}
				for _, c := range projects {
					run(c.dir, func(t *testing.T) { c.use(newProject(t, e, c.dir, c.dir)) })
				}
				run("proxy", func(t *testing.T) { proxy(t, e) })
			})
		})
	}
}

func shop(p *project) {
	const page = "/cgi-bin/index.cgi"
	p.up()
	p.page("18001", page, "Hello, visit 1")
	// The change recreates the web service only.
	db := p.inspect("db", "{{.Id}}")
	p.up("GREETING=Welcome")
	p.page("18001", page, "Welcome, visit 2")
	p.equal("the ID of the database's container", p.inspect("db", "{{.Id}}"), db)
	// Volumes outlive the containers.
	p.compose("down", "--timeout", "1")
	p.up()
	p.page("18001", page, "Welcome, visit 3")
	if logs := p.compose("logs", "--no-log-prefix", "db"); !strings.Contains(logs, "Skipping initialization") {
		p.Errorf("the database was created again:\n%s", logs)
	}
}

// proxy tests a reverse proxy in front of two projects with the same service
// names.
func proxy(t *testing.T, e *engine) {
	e.docker(t, "network", "create", "edge")
	t.Cleanup(func() { e.docker(t, "network", "rm", "edge") })
	blog, wiki := newProject(t, e, "site", "blog"), newProject(t, e, "site", "wiki")
	front := newProject(t, e, "proxy", "proxy")
	front.up()
	for _, site := range []*project{blog, wiki} {
		site.up()
		front.await(site.name, "Welcome to the "+site.name, func() (string, error) { return front.getAs(site.name+".test", "18002", "/") })
	}
	blog.compose("up", "--detach", "--wait", "--scale", "web=2")
	blog.equal("the number of web containers", fmt.Sprint(len(strings.Fields(blog.compose("ps", "--quiet", "web")))), "2")
	wiki.compose("stop", "--timeout", "1")
	front.await("the page of one site while the other is stopped", "Welcome to the blog", func() (string, error) { return front.getAs("blog.test", "18002", "/") })
}

func monitoring(p *project) {
	lines := func(want int) func() (string, error) {
		return func() (string, error) {
			body, err := p.get("18003", "/all.txt")
			if err == nil && strings.Count(body, `node_load1{instance="exporter:9100"} `) >= 1 && strings.Count(body, "\n")+1 == want {
				return "complete", nil
			}
			return body, err
		}
	}
	p.up()
	p.await("the metrics of one target", "complete", lines(1))
	p.up("TARGETS=exporter:9100 monitoring-exporter-1:9100")
	p.await("the metrics of two targets", "complete", lines(2))
}

func queue(p *project) {
	count := func() int { return len(strings.Fields(p.compose("ps", "--quiet", "worker"))) }
	// Jobs are added until each of n workers has finished one.
	work := func(suffix string, n int) {
		p.Helper()
		p.await("the number of workers with a result", fmt.Sprint(n), func() (string, error) {
			out, err := p.try("exec", "-T", "queue", "sh", "-c", "redis-cli RPUSH jobs a b c d e f g h >/dev/null; redis-cli LRANGE results 0 -1")
			var workers []string
			for _, line := range strings.Fields(out) {
				if _, worker, ok := strings.Cut(line, suffix+"-by-"); ok {
					workers = append(workers, worker)
				}
			}
			slices.Sort(workers)
			return fmt.Sprint(len(slices.Compact(workers))), err
		})
	}
	p.up()
	work("done", 2)
	p.compose("up", "--detach", "--wait", "--scale", "worker=4")
	work("done", 4)
	p.compose("scale", "worker=1")
	if n := count(); n != 1 {
		p.Errorf("%d workers after a scale to 1", n)
	}
	p.up("SUFFIX=changed")
	work("changed", 2)
	worker, _, _ := strings.Cut(p.compose("ps", "--all", "--quiet", "worker"), "\n") // scaling may have removed number 1
	const limits = "{{.HostConfig.Memory}} {{.HostConfig.MemoryReservation}} {{.HostConfig.NanoCpus}}"
	p.equal("the memory limit", p.engine.docker(p, "inspect", "--format", limits, worker), "67108864 16777216 500000000")
}

func profiles(p *project) {
	running := func() string {
		names := strings.Fields(p.compose("ps", "--services"))
		slices.Sort(names)
		return strings.Join(names, " ")
	}
	p.up()
	p.equal("the running services", running(), "web")
	p.compose("--profile", "debug", "up", "--detach", "--wait")
	p.equal("the running services with the profile debug", running(), "shell web")
	p.equal("the output of a job", p.compose("run", "--rm", "-T", "job"), "Welcome to nginx!")
	p.compose("restart", "--timeout", "1", "web")
	p.page("18004", "/", "Welcome to nginx!")
}

func secrets(p *project) {
	p.up()
	const read = "cat /run/secrets/db_password /run/secrets/api_token; echo; cat /etc/motd /etc/app/settings.ini"
	const common = "correct horse battery staple\nabc123\nAuthorized users only\n[app]\nrevision = "
	p.equal("the content of the files", p.exec("app", read), common+"1")
	p.up("REVISION=2")
	p.equal("the content after a change", p.exec("app", read), common+"2")
}

func extends(p *project) {
	p.up()
	p.page("18005", "/", "common page")
	const show = `echo "$ROLE $REGION $(pwd)"`
	p.equal("the environment of web", p.exec("web", show), "web north /srv")
	p.equal("the environment of worker", p.exec("worker", show), "worker north /srv")
	p.equal("the answer of the included service", p.exec("cache", "redis-cli ping; cat seed.json"), "PONG\n{}")
	p.up("REGION=south")
	p.equal("the environment after a change", p.exec("worker", show), "worker south /srv")
	p.equal("a label", p.inspect("worker", `{{index .Config.Labels "team"}}`), "platform")
}

func addresses(p *project) {
	p.up()
	const own = "ip -o -4 addr | grep -o 'inet 198.18[^ ]*'"
	p.equal("the client's address", p.exec("client", own), "inet 198.18.5.11/16")
	p.equal("the client's name", p.exec("client", "hostname; hostname -f"), "client\nclient.lan.test")
	for _, name := range []string{"dns", "resolver", "ns1.lan.test", "addresses-dns-1", "dns.addresses_lan"} {
		if out := p.exec("client", "ping -c 1 -W 5 "+name); !strings.Contains(out, "(198.18.5.10)") {
			p.Errorf("ping %s:\n%s", name, out)
		}
	}
	if out := p.exec("client", "cat /etc/hosts"); !strings.Contains(out, "198.18.5.99\tprinter.lan.test") {
		p.Errorf("/etc/hosts has no printer:\n%s", out)
	}
	p.equal("whether the vault is reachable", p.exec("client", "wget -q -O /dev/null http://vault/etc/motd 2>&1 | grep -o 404"), "404")
	if out, err := p.try("exec", "-T", "dns", "nslookup", "vault"); err == nil {
		p.Errorf("a service outside of the network resolves vault:\n%s", out)
	}
	p.up("CLIENT_ADDRESS=198.18.5.12")
	p.equal("the client's address after a change", p.exec("client", own), "inet 198.18.5.12/16")
}

func restarts(p *project) {
	p.compose("up", "--detach")
	state := func(service, format string) func() (string, error) {
		return func() (string, error) { return p.inspect(service, format), nil }
	}
	const all = "{{.State.Status}} {{.State.ExitCode}} {{.RestartCount}}"
	p.await("service no", "exited 3 0", state("no", all))
	p.await("service thrice", "exited 4 3", state("thrice", all))
	p.await("service finished", "exited 0 0", state("finished", all))
	p.await("service always", "true", state("always", "{{gt .RestartCount 1}}"))

	p.page("18006", "/", "Welcome to nginx!")
	before := p.inspect("server", "{{.State.Pid}}")
	_, _ = p.try("exec", "-T", "server", "kill", "-QUIT", "1") // ends with the server, or before
	p.await("whether the server runs again", "true", func() (string, error) {
		now := p.inspect("server", "{{.State.Running}} {{.State.Pid}}")
		return fmt.Sprint(strings.HasPrefix(now, "true ") && now != "true "+before), nil
	})
	p.page("18006", "/", "Welcome to nginx!")
	p.compose("stop", "--timeout", "1", "server")
	p.equal("the state after a stop", p.inspect("server", "{{.State.Status}}"), "exited")
	p.env = append(p.env, "STATUS=1")
	p.compose("up", "--detach", "--timeout", "1")
	p.page("18006", "/", "Welcome to nginx!")
}

func migration(p *project) {
	p.up()
	p.page("18007", "/", "schema 1")
	p.up("SCHEMA=2")
	p.page("18007", "/", "schema 2")
	p.equal("the migration's exit code", p.inspect("migrate", "{{.State.Status}} {{.State.ExitCode}}"), "exited 0")
	p.equal("the ID that Compose lists for the migration", p.compose("ps", "--all", "--quiet", "migrate"), p.inspect("migrate", "{{.Id}}"))
}

func hardened(p *project) {
	p.up()
	p.equal("the user", p.exec("app", "id -u; id -G"), "1000\n1000 2000")
	p.equal("a write to the root", p.exec("app", "touch /srv/x 2>&1 || true"), "touch: /srv/x: Read-only file system")
	p.equal("a write to /tmp", p.exec("app", "touch /tmp/x && echo ok"), "ok")
	p.equal("the process", p.exec("app", "grep -E '^(CapBnd|NoNewPrivs)' /proc/1/status | tr -d '[:space:]'"), "CapBnd:0000000000000400NoNewPrivs:1")
	p.equal("the limits", p.exec("app", "awk '/open files/ {print $4, $5}' /proc/$(pidof httpd)/limits; cat /proc/sys/net/core/somaxconn /proc/1/oom_score_adj"), "1024 2048\n256\n100")
	p.equal("the size of /dev/shm", p.exec("app", "df -k /dev/shm | tail -1 | awk '{print $2}'"), "8192")
	p.equal("the limits of inspect", p.inspect("app", "{{.HostConfig.Memory}} {{.HostConfig.MemorySwap}} {{.HostConfig.NanoCpus}} {{.HostConfig.CpuShares}} {{.HostConfig.PidsLimit}}"),
		"33554432 67108864 500000000 512 50")
	stats := p.engine.docker(p, "stats", "--no-stream", "--format", "{{.MemUsage}} {{.PIDs}}", "hardened-app-1")
	if !strings.Contains(stats, "/ 32MiB") {
		p.Errorf("stats shows %q, want a limit of 32MiB", stats)
	}
	p.up("MEMORY=48m")
	p.equal("the memory limit after a change", p.inspect("app", "{{.HostConfig.Memory}}"), "50331648")
}

func logging(p *project) {
	p.up()
	logs := func(service, want string) {
		p.Helper()
		p.await("the log of "+service, want, func() (string, error) {
			out, err := p.try("logs", "--no-log-prefix", service)
			lines := strings.Split(out, "\n")
			slices.Sort(lines) // the two streams have no common order
			return strings.Join(lines, " "), err
		})
	}
	logs("talker", "first second")
	logs("compact", "compact")
	for service, driver := range map[string]string{"talker": "json-file", "compact": "local", "silent": "none"} {
		p.equal("the log driver of "+service, p.inspect(service, "{{.HostConfig.LogConfig.Type}}"), driver)
	}
	if out, err := p.engine.try("docker", "logs", "logging-silent-1"); err == nil || !strings.Contains(err.Error(), "configured logging driver does not support reading") {
		p.Errorf("docker logs of a service without logs: %q, %v", out, err)
	}
	p.up("MAX_SIZE=5m")
	p.equal("the size after a change", p.inspect("talker", `{{index .HostConfig.LogConfig.Config "max-size"}}`), "5m")
}

func environment(p *project) {
	p.up("FROM_SHELL=shell")
	const show = `echo "$TIMEZONE|$LEVEL|$PRICE|$REQUIRED|$FROM_SHELL|$QUOTED|$NAME"`
	p.equal("the environment", p.exec("app", show), "Europe/Zurich|debug|$5|yes|shell|two words|app")
	p.up("LEVEL=warn")
	p.equal("the environment after a change", p.exec("app", show), "Europe/Zurich|warn|$5|yes|shell|two words|app")
}

func sidecar(p *project) {
	p.up()
	p.page("18008", "/", "Welcome to nginx!")
	p.page("18009", "/", "admin 1")
	p.page("18010", "/hostname", p.engine.docker(p, "info", "--format", "{{.Name}}"))
	p.equal("the first process that the sidecar sees", p.exec("admin", "cat /proc/1/comm"), "nginx")
	p.equal("the interfaces of a service without a network", p.exec("alone", "ls /sys/class/net"), "lo")
	p.up("REVISION=2")
	p.page("18009", "/", "admin 2")
}

func ports(p *project) {
	p.up()
	published := func(service, port string) string {
		addr := p.compose("port", service, port)
		return addr[strings.LastIndex(addr, ":")+1:]
	}
	for _, c := range [][2]string{{"web", "80"}, {"loopback", "80"}, {"random", "80"}} {
		p.page(published(c[0], c[1]), "/", "Welcome to nginx!")
	}
	p.equal("the second port", published("many", "7002"), "18025")
	p.page("18025", "/image", "busybox:latest")

	// A range has a port for each container.
	p.compose("up", "--detach", "--wait", "--scale", "web=3")
	for _, port := range []string{"18020", "18021", "18022"} {
		p.page(port, "/", "Welcome to nginx!")
	}
	var containers []struct{ Publishers []struct{ PublishedPort int } }
	for line := range strings.Lines(p.compose("ps", "--format", "json", "random")) {
		containers = append(containers, struct{ Publishers []struct{ PublishedPort int } }{})
		if err := json.Unmarshal([]byte(line), &containers[len(containers)-1]); err != nil {
			p.Fatal(err)
		}
	}
	if len(containers) != 1 || len(containers[0].Publishers) < 2 {
		p.Errorf("ps shows %+v, want 2 ports", containers)
	}
}
