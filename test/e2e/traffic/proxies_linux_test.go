// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"debug/elf"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"satld/test/e2e/internal/harness"
)

// bindFile returns the option that mounts a file of the host read-only.
func bindFile(f *harness.FrontedSite, source, target string) string {
	f.T.Helper()
	source, err := filepath.Abs(source)
	if err != nil {
		f.T.Fatal(err)
	}
	return "--mount=type=bind,readonly,src=" + source + ",dst=" + target
}

// bindProgram returns the options that mount a program of the host, with its loader and its libraries.
func bindProgram(f *harness.FrontedSite, program, target string) []string {
	f.T.Helper()
	args := []string{bindFile(f, program, target)}
	file, err := elf.Open(program)
	must(f.T, err)
	defer file.Close()
	if section := file.Section(".interp"); section != nil {
		data, err := section.Data()
		must(f.T, err)
		loader := strings.TrimRight(string(data), "\x00")
		args = append(args, bindFile(f, loader, loader))
		libraries, err := exec.Command(loader, "--list", program).Output()
		must(f.T, err)
		for _, found := range regexp.MustCompile(`\t([^/ ]+) => (/\S+)`).FindAllStringSubmatch(string(libraries), -1) {
			args = append(args, bindFile(f, found[2], "/lib/"+found[1]))
		}
	}
	return args
}

// startProxy creates a service on the first node that publishes its ports from 81 on as first to last.
func startProxy(f *harness.FrontedSite, kind string, first, last int, args ...string) {
	f.T.Helper()
	d, name := f.Nodes[0], kind+"-"+f.Service
	d.Docker(slices.Concat([]string{"service", "create", "-q", "-d", "--no-resolve-image", "--name", name, "--network", "front",
		"--constraint", "node.id==" + harness.Node(f.T, d), fmt.Sprintf("-p=%d-%d:81-%d", first+f.PortOffset, last+f.PortOffset, 81+last-first)}, args)...)
	f.T.Cleanup(func() {
		if f.T.Failed() {
			out, stderr, err := d.Try("logs", "--tail", "30", name)
			f.T.Logf("the end of the log of %s (error: %v):\n%s%s", name, err, out, stderr)
		}
	})
	d.AwaitTask(time.Minute, name, "running", func(t harness.Task) bool { return !harness.NotRunning(t) })
}

// The published ports of the proxies; see testdata/proxies.
const (
	nginxOncePort = 8081 + iota
	nginxOnceKeepAlivePort
	nginxResolverPort
	traefikPort
	traefikKeepAlivePort
	caddyPort
)

// frontCommand runs nginx under another name, on which nothing may depend.
const frontCommand = "cp /usr/sbin/ng*x /front && exec /front -e stderr -c /front.conf"

// startNginx starts nginx from the archive of nginxImage.
func startNginx(f *harness.FrontedSite, archive string) {
	f.T.Helper()
	f.Nodes[0].Docker("load", "-q", "-i", archive)
	f.Nodes[0].Docker("tag", "nginx:e2e", "front:1")
	text, err := os.ReadFile("testdata/proxies/nginx.conf")
	must(f.T, err)
	conf := filepath.Join(f.Nodes[0].Dir, f.Service+".conf")
	harness.WriteFile(f.T, conf, strings.ReplaceAll(string(text), "web", f.Service))
	startProxy(f, "nginx", nginxOncePort, nginxResolverPort, bindFile(f, conf, "/front.conf"), "front:1", "sh", "-c", frontCommand)
}

// traefikLabels are the options of a service that Traefik needs: one entry point closes its connections
// to the tasks, and the other keeps them.
var traefikLabels = []string{
	"--label=traefik.enable=true", "--label=traefik.swarm.network=front",
	"--label=traefik.http.routers.closing.entrypoints=closing", "--label=traefik.http.routers.closing.rule=PathPrefix(`/`)",
	"--label=traefik.http.routers.closing.service=closing", "--label=traefik.http.services.closing.loadbalancer.server.port=80",
	"--label=traefik.http.services.closing.loadbalancer.serverstransport=closing@file",
	"--label=traefik.http.routers.kept.entrypoints=kept", "--label=traefik.http.routers.kept.rule=PathPrefix(`/`)",
	"--label=traefik.http.routers.kept.service=kept", "--label=traefik.http.services.kept.loadbalancer.server.port=80",
}

// startTraefik runs the host's program, with its swarm provider on the mounted API socket. It sees only the site's service.
func startTraefik(f *harness.FrontedSite, program string) {
	f.T.Helper()
	f.Nodes[0].Docker("service", "update", "-d", "-q", "--label-add", "proxy="+f.Service, f.Service)
	startProxy(f, "traefik", traefikPort, traefikKeepAlivePort, append(bindProgram(f, program, "/traefik"),
		bindFile(f, "testdata/proxies/traefik.yaml", "/etc/transports.yaml"), bindFile(f, f.Nodes[0].Sock, "/var/run/docker.sock"),
		"app:1", "/traefik", "--global.checknewversion=false", "--providers.swarm.constraints=Label(`proxy`,`"+f.Service+"`)",
		"--providers.file.filename=/etc/transports.yaml", "--entrypoints.closing.address=:81", "--entrypoints.kept.address=:82")...)
}

// update replaces the tasks of the service by a change of their environment.
func update(f *harness.FrontedSite) []harness.Task {
	f.T.Helper()
	old := awaitTasks(f, harness.WebReplicas)
	beginUpdate(f)
	return awaitSuccessors(f, old...)
}

func beginUpdate(f *harness.FrontedSite) {
	f.T.Helper()
	f.Nodes[0].Docker("service", "update", "-d", "-q", "--env-add", "VERSION="+harness.Stamp(time.Now()), f.Service)
}
