// SPDX-License-Identifier: BSD-2-Clause

package database

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/test/e2e/internal/harness"
)

// A project is a Compose project, with a client that writes to its database.
type project struct {
	t               *testing.T
	site            *harness.Site
	manager, worker *harness.Daemon
	file            string
	load            *harness.RowLoad
	witness         *witness

	current, previous release
	versions          int
	host              string          // the name that the database must have
	transcript        strings.Builder // of the present step
}

// A layout says which nodes a project has, and where its database starts.
type layout int

const (
	onManager layout = iota
	onWorker
	onOnlyNode
)

func startProject(t *testing.T, images string, st storage, where layout) *project {
	dir := projectDir(t)
	p := &project{t: t, file: filepath.Join(dir, "compose.yaml"), witness: newWitness(t), site: harness.NewSite(t, 1)}
	p.manager = p.site.Nodes[0]
	if where != onOnlyNode {
		p.worker = p.site.AddNodeWithDisk(dir)
	}
	p.formCluster()
	t.Cleanup(p.explainFailure)
	t.Cleanup(p.witness.check) // also if a step has failed
	for _, d := range p.site.Nodes {
		d.Docker("load", "-q", "-i", images)
	}

	first := release{Name: "db", Port: firstPort, Web: webServes, Source: st.source, Witness: p.witness.dir}
	switch where {
	case onManager:
		p.deployOn(first, p.manager, p.worker)
	case onWorker:
		p.deployOn(first, p.worker, p.manager)
	case onOnlyNode:
		p.deploy(first)
	}
	p.load = p.site.StartRowLoad(password, firstPort, secondPort)
	p.host = p.hostname()
	p.check("the first deploy")
	return p
}

func (p *project) formCluster() {
	if p.worker != nil {
		p.site.Join(1, "worker")
	}
	p.satl(0, "swarm", "update", "--preset", "production")
}

// deployOn starts the database on one node, and then makes the scheduler prefer the other, which lacks the data.
func (p *project) deployOn(first release, homeNode, otherNode *harness.Daemon) {
	home, other := harness.Node(p.t, homeNode), harness.Node(p.t, otherNode)
	p.t.Logf("the database starts on node %s (the worker: %t)", home, homeNode == p.worker)
	p.satl(0, "node", "update", "--availability", "pause", other)
	p.deploy(first)
	p.satl(0, "node", "update", "--availability", "active", other)
	p.addBallast(home)
}

// addBallast makes the scheduler avoid a node.
func (p *project) addBallast(home string) {
	p.satl(0, "service", "create", "-d", "--no-resolve-image", "--name", "ballast", "--replicas", "2", "--constraint", "node.id=="+home,
		"--restart-delay", "100ms", "--stop-signal", "KILL", "app:1", "sleep", "1000000")
}

// projectDir returns a new directory outside /tmp, where satld would expect data to vanish.
func projectDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/var/tmp", "satl-e2e-")
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	return dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// satl runs the client on the manager, checks its exit code, and returns its output.
func (p *project) satl(want int, args ...string) string {
	p.t.Helper()
	line := "satl " + strings.Join(args, " ")
	fmt.Fprintln(&p.transcript, time.Now().Format(time.StampMilli), "$", line)
	out, code := p.manager.Satl(args...)
	p.transcript.WriteString(out)
	if code != want {
		p.t.Fatalf("%s: exit code %d, want %d", line, code, want)
	}
	return out
}

// compose runs satl compose with the file of a release.
func (p *project) compose(r release, want int, args ...string) string {
	p.t.Helper()
	var text strings.Builder
	must(p.t, composeFile.Execute(&text, r))
	harness.WriteFile(p.t, p.file, text.String())
	return p.satl(want, append([]string{"compose", "-f", p.file}, args...)...)
}

// nextRelease returns a release that replaces the tasks of both services.
func (p *project) nextRelease() release {
	p.versions++
	next := p.current
	next.Version = p.versions
	return next
}

func (p *project) deploy(r release, flags ...string) {
	p.t.Helper()
	p.compose(r, 0, append([]string{"up"}, flags...)...)
	p.previous, p.current = p.current, r
}

func (p *project) awaitTask(service string) harness.Task {
	p.t.Helper()
	return p.manager.AwaitTask(time.Minute, service, "running", func(x harness.Task) bool { return !harness.NotRunning(x) })
}

// check ends the test unless the current release serves all confirmed rows under its host name, and no two servers have run at once.
func (p *project) check(after string) {
	p.t.Helper()
	p.witness.check() // after an overlap, the database may never serve again
	harness.Eventually(p.t, time.Minute, "all nodes are ready after "+after, func() bool {
		var nodes []swarm.Node
		p.manager.MustCall("GET", "/nodes", nil, &nodes)
		return !slices.ContainsFunc(nodes, func(n swarm.Node) bool { return n.Status.State != swarm.NodeStateReady })
	})
	p.awaitTask(p.current.service())
	p.load.Check(after)
	p.checkHostname(after)
	p.witness.check()
	if n := p.witness.running(); n != 1 {
		p.t.Fatalf("the witness sees %d servers after %s, so an overlap could go unnoticed", n, after)
	}
	if got := p.load.Query("SHOW cluster_name")[0]; got != p.current.Version {
		p.t.Fatalf("version %d serves after %s, want %d", got, after, p.current.Version)
	}
	var services []swarm.Service
	p.manager.MustCall("GET", "/services", nil, &services)
	other := p.current.renamed().service()
	if slices.ContainsFunc(services, func(s swarm.Service) bool { return s.Spec.Name == other }) {
		p.t.Fatalf("%s exists beside %s after %s", other, p.current.service(), after)
	}
	p.transcript.Reset()
}

func (p *project) explainFailure() {
	if !p.t.Failed() {
		return
	}
	p.t.Logf("the commands of the last step:\n%s", &p.transcript)
	for _, line := range []string{"status", "stack ps --no-trunc shop", "volume ls", "service logs --tail 10 " + p.current.service()} {
		out, _ := p.manager.Satl(strings.Fields(line)...)
		p.t.Logf("$ satl %s\n%s", line, out)
	}
}
