// SPDX-License-Identifier: BSD-2-Clause

package database

import (
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"satld/internal/model/replica"
	"satld/test/e2e/internal/harness"
)

// A step is an operation or a fault, after which the database must serve again.
type step struct {
	name           string
	take           func(*project)
	weight         int
	deploys        bool // it changes what a rollback returns to
	removesService bool // as in Docker, that gives up a volume without a name
	needsWorker    bool
	needsVolume    bool  // the guide's backup has only volumes
	undoes         *step // must be the last deploy before it
}

var (
	updateStep = &step{name: "update", take: update, weight: 4, deploys: true}
	renameStep = &step{name: "rename", take: rename, weight: 4, deploys: true, removesService: true}
	renewStep  = &step{name: "renew", take: renew, weight: 3, deploys: true}

	allSteps = []*step{
		updateStep,
		{name: "update-rollback", take: rollBack, weight: 6, deploys: true, undoes: updateStep},
		{name: "update-fails-early", take: failUpdate(webFailsEarly), weight: 6, deploys: true},
		{name: "update-fails-late", take: failUpdate(webFailsLate), weight: 6, deploys: true},
		renameStep,
		{name: "rename-rollback", take: rollBack, weight: 6, deploys: true, removesService: true, undoes: renameStep},
		{name: "rename-fails-early", take: failRename(webFailsEarly), weight: 6, deploys: true, removesService: true},
		{name: "rename-fails-late", take: failRename(webFailsLate), weight: 6, deploys: true, removesService: true},
		{name: "rename-same-port", take: renameOnSamePort, weight: 4, deploys: true, removesService: true},
		{name: "rename-refused", take: renameWithOrphan, weight: 6, removesService: true},
		{name: "order", take: editOrder, weight: 4, deploys: true},
		{name: "order-rollback", take: editOrderAndRollBack, weight: 3, deploys: true},
		renewStep,
		{name: "renew-rollback", take: rollBack, weight: 5, deploys: true, undoes: renewStep},
		{name: "restore", take: restore, weight: 4, deploys: true, needsVolume: true},
		{name: "stop-start", take: stopAndStart, weight: 8},
		{name: "down-up", take: downAndUp, weight: 8, deploys: true, removesService: true},
		{name: "kill-task", take: killTask, weight: 10},
		{name: "kill-manager", take: killManager, weight: 6},
		{name: "kill-worker", take: killWorker, weight: 6, needsWorker: true},
		{name: "kill-worker-until-down", take: killWorkerUntilDown, weight: 1, needsWorker: true}, // slow: it waits for missed heartbeats
		{name: "drain", take: drain, weight: 6, needsWorker: true},
	}
)

func update(p *project) { p.deploy(p.nextRelease()) }

func rename(p *project) { p.deploy(p.nextRelease().renamed(), "--remove-orphans") }

func renameOnSamePort(p *project) {
	next := p.nextRelease().renamed()
	next.Port = p.current.Port
	p.deploy(next, "--remove-orphans")
}

func renameWithOrphan(p *project) {
	out := p.compose(p.nextRelease().renamed(), 1, "up")
	orphan := regexp.MustCompile(`\b(shop_)?` + p.current.Name + `\b`)
	if !orphan.MatchString(out) || !strings.Contains(out, "--remove-orphans") {
		p.t.Fatalf("the refusal does not name %s and --remove-orphans", p.current.Name)
	}
}

func failUpdate(web webScript) func(*project) {
	return func(p *project) { failDeploy(p, p.nextRelease(), web) }
}

func failRename(web webScript) func(*project) {
	return func(p *project) { failDeploy(p, p.nextRelease().renamed(), web) }
}

func failDeploy(p *project, r release, web webScript) {
	r.Web = web
	if out := p.compose(r, 1, "up", "--atomic", "--remove-orphans"); !strings.Contains(out, "the stack was rolled back") {
		p.t.Fatal("the deploy has failed, but reports no rollback")
	}
}

func rollBack(p *project) {
	p.compose(p.current, 0, "rollback")
	p.current = p.previous
}

func stopAndStart(p *project) {
	p.compose(p.current, 0, "stop")
	p.compose(p.current, 0, "start")
}

func downAndUp(p *project) {
	p.compose(p.current, 0, "down")
	p.compose(p.current, 0, "up")
	if p.current.Source == directory { // a backup could not tell it
		p.host = string(replica.Task{Stack: "shop", Service: p.current.service()}.StableID())
		return
	}
	p.endReplica()
}

func killTask(p *project) {
	pid := p.awaitTask(p.current.service()).Status.ContainerStatus.PID
	if pid == 0 {
		p.t.Fatal("the database's task has no process")
	}
	harness.Signal(p.t, pid, syscall.SIGKILL)
	harness.Eventually(p.t, time.Minute, "the server has ended", func() bool { return !harness.ProcessAlive(pid) })
}

func killManager(p *project) {
	p.manager.Kill()
	p.manager.Start()
	p.site.Leader(-1)
}

func killWorker(p *project) {
	p.worker.Kill()
	p.worker.Start()
}

// killWorkerUntilDown lets the leader give up a node whose tasks still run.
func killWorkerUntilDown(p *project) {
	worker := harness.Node(p.t, p.worker)
	task := p.awaitTask(p.current.service())
	p.worker.Kill()
	harness.Eventually(p.t, time.Minute, "the worker is down", func() bool {
		return slices.ContainsFunc(p.manager.ClusterNodes(), func(n harness.ClusterNode) bool { return n.Status == "Down" })
	})
	if task.NodeID == worker {
		awaitSuccessor(p, task)
	}
	p.worker.Start()
}

func drain(p *project) {
	task := p.awaitTask(p.current.service())
	p.satl(0, "node", "drain", task.NodeID)
	awaitSuccessor(p, task)
	p.satl(0, "node", "update", "--availability", "active", task.NodeID)
}

// awaitSuccessor waits until the leader has decided about the database's next task. If the
// node returned before that, it would hide a move away from the data.
func awaitSuccessor(p *project, old harness.Task) {
	p.manager.AwaitTask(time.Minute, p.current.service(), "a successor that runs or says why it waits", func(x harness.Task) bool {
		waits := x.NodeID == "" && x.Status.Err != ""
		return x.ID != old.ID && (waits || !harness.NotRunning(x))
	})
}
