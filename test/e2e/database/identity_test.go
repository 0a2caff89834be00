// SPDX-License-Identifier: BSD-2-Clause

package database

import (
	"path/filepath"
	"strings"
	"time"

	"satld/test/e2e/internal/harness"
)

// This file has the steps that could part the database from its host name or its unnamed volume.

// hostname returns that of the database's container.
func (p *project) hostname() string {
	p.t.Helper()
	task := p.awaitTask(p.current.service())
	home := p.manager
	if task.NodeID != harness.Node(p.t, p.manager) {
		home = p.worker
	}
	return home.Docker("inspect", "-f", "{{.Config.Hostname}}", task.Status.ContainerStatus.ContainerID)
}

func (p *project) checkHostname(after string) {
	p.t.Helper()
	if got := p.hostname(); got != p.host {
		p.t.Fatalf("the host name is %s after %s, want %s", got, after, p.host)
	}
}

// endReplica follows a command that gives the database a new host name.
func (p *project) endReplica() {
	p.t.Helper()
	next := p.hostname()
	if next == p.host {
		p.t.Fatalf("the host name is still %s", next)
	}
	p.host = next
}

// startFirst deploys the database with that order, which only an unnamed volume overrules.
func startFirst(p *project) {
	next := p.current // with a new release, two servers would run, as the order says
	if p.current.Source == "" {
		next = p.nextRelease()
	}
	next.Order = "start-first"
	p.deploy(next)
	p.check("the edit to start-first")
}

// editOrder ends with stop-first, and the next time with the preset's order.
func editOrder(p *project) {
	order := map[string]string{"": "stop-first", "stop-first": ""}[p.current.Order]
	startFirst(p)
	next := p.current
	next.Order = order
	p.deploy(next)
}

func editOrderAndRollBack(p *project) {
	startFirst(p)
	rollBack(p)
}

func renew(p *project) {
	p.deploy(p.nextRelease(), "--renew-anon-volumes")
	p.endReplica()
	if p.current.Source == "" {
		p.load.StartOver()
	}
}

// restore follows the guide to back up the project, and to restore it in a new cluster without volumes.
func restore(p *project) {
	p.compose(p.current, 0, "stop") // no backup has the rows that are written after it
	guide := harness.ReadTutorial(p.manager, "guides/backup.md")
	guide.Dir = filepath.Dir(p.file)
	ours := []string{"/var/backups/site", p.t.TempDir(), "namespace=site", "namespace=shop"}
	guide.Run("Back up", ours...)
	guide.Next("Restore", ours...)
	p.emptyCluster()
	guide.Run("Restore", ours...)
	if p.worker != nil {
		p.addBallast(harness.Node(p.t, p.manager))
	}
}

// emptyCluster leaves the nodes nothing but their images.
func (p *project) emptyCluster() {
	if p.worker != nil {
		p.worker.Docker("swarm", "leave")
	}
	p.manager.Docker("swarm", "leave", "--force")
	for _, d := range p.site.Nodes {
		harness.Eventually(p.t, time.Minute, "the node has no container", func() bool { return d.Docker("ps", "-aq") == "" })
		for _, name := range strings.Fields(d.Docker("volume", "ls", "-q")) {
			d.Docker("volume", "rm", "-f", name)
		}
	}
	p.manager.Docker("swarm", "init")
	p.formCluster()
}
