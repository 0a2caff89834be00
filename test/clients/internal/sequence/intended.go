// SPDX-License-Identifier: BSD-2-Clause

package sequence

import (
	"slices"
	"strings"
)

// reason is why satl may differ from Docker. There are no others.
type reason string

const (
	specification reason = "SatL's specification"
	severalNodes  reason = "several nodes"
	noLoss        reason = "no lost request or data"
	exitStatus    reason = "an exit status that says whether the deploy works"
	swarmTasks    reason = "a restart makes a new task, as in Swarm"
)

// intention is a row of docs/reference/compose-differences.md.
type intention struct {
	when, docker, satl string
	reason             reason
	// covers reports whether a difference is this one. It is nil if no fact of a sequence shows it.
	covers func(evidence) bool
}

var intended = []intention{
	{"`up` without `-d`", "stays attached, and prints the logs", "waits until the services are healthy, and exits", exitStatus, nil},
	{"a container becomes unhealthy", "leaves it running", "takes it out of traffic, and replaces it", specification, nil},
	{"a container starts again, after `restart` or a crash", "keeps its files", "creates a new one, so only volumes and bind mounts keep their files", specification, newContainer},
	{"`ps` without options", "lists the running containers", "also lists earlier tasks, and in a pipe has the columns of `stack ps`", swarmTasks, nil},
	{"a service without `restart` crashes, or exits although it has a port or a probe", "leaves it stopped", "restarts it, unless you write `restart: \"no\"`", noLoss, restartsByDefault},
	{"`start` or `restart` finds a migration that has completed, or `run` finds any dependency that has", "runs it again", "leaves it, because a rollback may have put an old migration beside a newer schema. `up` and `restart SERVICE` run it again", noLoss, completesOnce},
	{"a service without data is updated", "stops the old container first", "usually starts the new one first", noLoss, nil},
	{"`up` runs a migration, or replaces a dependency", "first stops the dependent services that have changed, or that have `restart: true` in `depends_on`. They stay down if the migration or the dependency fails", "keeps the old version of the dependent services serving, even after a failure. If the old version must not see the new schema, `stop` those services first", noLoss, survivesMigration},
	{"`run` needs a running service that has changed in the file", "replaces it", "leaves it as it is, and warns", noLoss, nil},
	{"no container has used a named volume yet, as after `run --no-deps`", "may already have created the empty volume", "creates the volume only when a container first uses it, on that container's node", severalNodes, createsVolumesLate},
	{"the tag of a service without data has moved, and there is no `pull_policy`", "keeps the local image", "asks the registry with each `up`, and gives all nodes that image", severalNodes, nil},
}

// newContainer covers the marks that Docker has from before satl's container started.
func newContainer(e evidence) bool {
	return e.Aspect == Files && !e.before.keptFiles[e.Subject] && strings.HasSuffix(e.Docker, e.Satl)
}

func restartsByDefault(e evidence) bool {
	if e.Aspect != Started && e.Aspect != Runs {
		return false
	}
	crashed := e.step.Verb == Crash && e.step.Args[0] == e.Subject
	return crashed && e.service.restart == "" && e.Satl == e.before.satl.Get(Runs, e.Subject)
}

func completesOnce(e evidence) bool {
	if e.Aspect != Started || e.service.role == server || e.service.fails() {
		return false
	}
	unasked := e.step.Is("start") || e.step.Is("restart") && !slices.Contains(e.step.Args, e.Subject)
	if !e.step.Is("run") && (!unasked || e.service.role != migration) {
		return false
	}
	return e.Satl == "" && e.Docker == e.before.lastStarted[e.Subject]
}

func survivesMigration(e evidence) bool {
	if e.Aspect != Started && e.Aspect != Runs {
		return false
	}
	p := e.before.project
	if !e.step.Is("up") || !slices.ContainsFunc(p.Services, (*Service).fails) || e.service.fails() {
		return false
	}
	if p.waitsForFailure(e.service) {
		return e.Aspect == Runs && e.Satl == e.before.satl.Get(Runs, e.Subject)
	}
	// How far the other services get before the failure is a race, but satl must leave none down.
	wentDown := e.before.satl.Get(Runs, e.Subject) != "" && e.satl.Get(Runs, e.Subject) == ""
	return !wentDown
}

// createsVolumesLate covers the volumes that only Docker has after a first command that starts no service.
func createsVolumesLate(e evidence) bool {
	if e.Aspect != Volumes || e.before.satl != nil || !e.step.Is("run") || !slices.Contains(e.step.Args, "--no-deps") {
		return false
	}
	var used []string
	for _, s := range e.before.project.Services {
		if slices.Contains(e.step.Args, s.Name) {
			used = s.namedVolumes()
		}
	}
	return e.Satl == strings.Join(used, ", ")
}

// isWholeDown reports whether a step is down without the name of a service.
func (p *Project) isWholeDown(step Step) bool {
	return step.Is("down") && !p.namesService(step)
}

// namesService reports whether a step names one of the project's services.
func (p *Project) namesService(step Step) bool {
	return slices.ContainsFunc(step.Args, func(arg string) bool { return p.service(arg) != nil })
}

func (s *Service) fails() bool { return s.role == migration && s.code != "0" }

// waitsForFailure reports whether a service depends on a failing migration, directly or not.
func (p *Project) waitsForFailure(s *Service) bool {
	return slices.ContainsFunc(s.needs, func(need dependency) bool {
		other := p.service(need.on)
		return other.fails() || p.waitsForFailure(other)
	})
}
