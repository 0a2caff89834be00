// SPDX-License-Identifier: BSD-2-Clause

package sequence

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// episodes is the number of things that a user does after the first up. Each has up to three commands.
const episodes = 4

type generator struct {
	random  *rand.Rand
	project Project
	steps   Sequence
}

// Generate returns the sequence of a seed.
func Generate(seed uint64) Sequence {
	g := &generator{random: rand.New(rand.NewPCG(seed, 0))}
	g.define()
	if g.chance(15) {
		g.run()
	}
	g.up("")
	choices := []func(){g.upgrade, g.upgrade, g.upgrade, g.upWithFlags, g.crash, g.restart, g.stop, g.down, g.run, g.look, g.failMigration, g.reshape}
	for range episodes {
		choices[g.random.IntN(len(choices))]()
	}
	g.add(Compose, g.profile(), "down", g.maybe(50, "-v"))
	return g.steps
}

func (g *generator) chance(percent int) bool { return g.random.IntN(100) < percent }

func (g *generator) pick(words ...string) string { return words[g.random.IntN(len(words))] }

func (g *generator) maybe(percent int, word string) string {
	if g.chance(percent) {
		return word
	}
	return ""
}

func (g *generator) add(verb Verb, words ...string) {
	step := Step{Verb: verb, Args: strings.Fields(strings.Join(words, " "))}
	if err := g.project.Apply(step); err != nil {
		panic(fmt.Sprintf("generated an invalid step %q: %v", step, err))
	}
	g.steps = append(g.steps, step)
}

func (g *generator) has(name string) bool {
	return slices.Contains(g.project.inFile(), g.project.service(name))
}

// server returns the name of a service that keeps running, and needs no profile.
func (g *generator) server() string {
	if g.has("worker") {
		return g.pick("db", "web", "worker")
	}
	return g.pick("db", "web")
}

func (g *generator) profile() string {
	if !g.has("admin") {
		return ""
	}
	return g.maybe(50, "--profile=tools")
}

// need returns a dependency on a server.
func (g *generator) need(name string) string {
	conditions := []condition{started, started, linked}
	if g.project.service(name).probe {
		conditions = append(conditions, healthy, healthy, healthy, healthy, optional, restarted)
	}
	return string(conditions[g.random.IntN(len(conditions))]) + "=" + name
}

// policies returns a server's restart policy, and mostly a short monitor time, which saves waiting.
func (g *generator) policies() string {
	return g.pick("", "restart=always", "restart=unless-stopped", "restart=on-failure", "restart=no") + g.maybe(90, " monitor=1s")
}

func (g *generator) define() {
	g.add(Define, "db", g.maybe(75, "probe"), "volume="+g.pick("named", "named", "unnamed", "bind"),
		g.pick("", "", "pull=missing", "pull=always"), g.policies())
	afterMigration := g.maybe(50, "completed=migrate")
	if afterMigration != "" {
		g.add(Define, "migrate migration", g.need("db"), g.maybe(50, "restart=no"))
	}
	g.add(Define, "web", g.need("db"), afterMigration, g.maybe(25, "probe"), g.maybe(80, "port"), g.maybe(35, "build"),
		g.maybe(40, "volume="+g.pick("shared", "unnamed", "bind")), g.policies())
	if g.chance(35) {
		g.defineWorker()
	}
	if g.chance(30) {
		g.add(Define, "admin profile=tools", g.need("db"), g.maybe(40, "volume=named"), g.maybe(40, "port"), g.policies())
	}
	if g.chance(15) {
		g.add(Define, "base template")
	}
}

func (g *generator) defineWorker() {
	g.add(Define, "worker", g.need(g.pick("db", "web")), g.pick("", "volume=shared", "scale=2"), g.policies())
}

func (g *generator) up(args string) { g.add(Compose, g.profile(), "up", g.maybe(50, "-d"), args) }

// newSetting returns a setting that no service has had.
func (g *generator) newSetting() string { return fmt.Sprint("setting=", len(g.steps)) }

// edit changes each service with a probability.
func (g *generator) edit(percent int) {
	for _, s := range g.project.inFile() {
		if g.chance(percent) {
			next := Images[(slices.Index(Images, s.Image)+1)%len(Images)]
			g.add(Edit, s.Name, g.pick("image="+next, g.newSetting()))
		}
	}
}

func (g *generator) upgrade() {
	g.edit(70)
	if g.chance(20) {
		g.add(Compose, g.pick("pull", "build"))
	}
	g.up(g.pick("", "", "--build", "--build", g.server()))
}

func (g *generator) upWithFlags() {
	g.edit(30)
	g.up(g.pick("--force-recreate", "--force-recreate "+g.server(), "--no-deps "+g.server(), "--pull=always", "--no-build",
		"--force-recreate --renew-anon-volumes", "--timeout=30"))
}

func (g *generator) crash() {
	name := g.server()
	g.add(Crash, name)
	if policy := g.project.service(name).restart; policy == "" || policy == "no" {
		g.add(Compose, g.pick("up", "up -d", "start", "restart"))
	}
}

func (g *generator) restart() {
	g.edit(15)
	g.add(Compose, g.profile(), "restart", g.maybe(50, g.server()))
}

func (g *generator) stop() {
	name := g.maybe(50, g.server())
	g.add(Compose, g.pick("stop", "stop", "stop", "kill"), name)
	g.edit(15)
	if g.chance(20) {
		g.crash()
	}
	g.add(Compose, g.pick("start", "start "+name, "start web", "up -d", "restart"))
}

func (g *generator) down() {
	const all = "--profile=tools down --remove-orphans"
	g.add(Compose, g.pick("down", "down --remove-orphans", all, all+" -v", "down "+g.server()))
	g.edit(30)
	g.up("")
}

func (g *generator) run() {
	services := g.project.inFile()
	command := services[g.random.IntN(len(services))].Name + " /witness once " + g.pick("0", "0", "3")
	if g.chance(50) {
		g.edit(30)
		g.add(Compose, g.maybe(50, "--env-file=test.env"), "run --rm --no-deps", command)
		return
	}
	if slices.ContainsFunc(g.steps, Step.Observed) {
		// Only Docker's run would deploy pending changes of the dependencies, and no later step would be comparable.
		g.up("")
	}
	g.add(Compose, "run --rm", command)
}

func (g *generator) look() {
	g.add(Compose, g.profile(), g.pick("ps --services", "config --services", "exec "+g.server()+" /witness version"))
}

func (g *generator) failMigration() {
	if !g.has("migrate") {
		g.upgrade()
		return
	}
	g.add(Edit, "migrate code=1", g.newSetting())
	g.add(Edit, "web", g.newSetting())
	g.add(Compose, "up", g.maybe(50, "-d"))
	g.add(Edit, "migrate code=0", g.newSetting())
	g.up("")
}

// reshape adds or removes a service.
func (g *generator) reshape() {
	if g.project.service("worker") == nil {
		g.defineWorker()
	} else {
		g.add(Remove, "worker")
	}
	g.up(g.maybe(60, "--remove-orphans"))
}
