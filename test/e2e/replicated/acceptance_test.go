// SPDX-License-Identifier: BSD-2-Clause

package replicated

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

var fullFlag = flag.Bool("full", false, "take the databases through all operations and faults, as make replicated-test does")

func requireFull(t *testing.T) {
	t.Helper()
	if !*fullFlag {
		t.Skip("needs -full: make replicated-test runs it")
	}
	harness.Parallel(t)
}

// newRelease is a command that changes every service of the guide.
const newRelease = `echo "ENV RELEASE=$$" >>Dockerfile; satl compose up --build`

func TestPatroniThroughMaintenance(t *testing.T) {
	requireFull(t)
	c := deployGuide(t)
	c.plannedStep("a deploy", func() { c.page.Shell(newRelease) })
	c.drainInTurn()
	c.rebootInTurn()
}

func TestPatroniThroughFaults(t *testing.T) {
	requireFull(t)
	c := deployGuide(t)
	c.plannedStep("the guide's second deploy", func() { c.page.Run("Deploy") })
	c.page.Run("Connect")
	c.plannedStep("the guide's drain", c.maintainNode)
	c.loseInTurn()
	c.coldStart()
	c.step("the replacement of node3", c.replaceNode)
	for title := range c.page.Sections {
		t.Errorf("the section %q has not run", title)
	}
}

// With node3 away, a drain and a deploy wait and name its member. They go on when it is back.
func TestPlannedStepsWaitForMember(t *testing.T) {
	requireFull(t)
	c := deployGuide(t)
	manager := c.Nodes[0]
	missing := fmt.Sprint("db_etcd.", c.slotOn(2, "db_etcd"))
	for _, absence := range []struct {
		name       string
		begin, end func()
	}{
		{"drained", func() { c.page.Shell("satl node drain node3") }, func() { c.setAvailability(2, "active") }},
		{"down", func() { c.cutPower(2); c.awaitStatus(0, "which is down") }, func() { c.boot(2) }},
	} {
		c.plannedStep("a drain while node3 is "+absence.name, func() {
			absence.begin()
			output, _ := manager.Background(filepath.Join(harness.Bin, "satl"), "node", "drain", "node2")
			output.Await(t, missing)
			c.awaitWrites()
			absence.end()
			harness.Eventually(t, 3*time.Minute, "the drain ends", func() bool { return strings.Contains(output.String(), "can be stopped") })
			t.Log(output)
			c.awaitWrites()
			c.setAvailability(1, "active")
		})
		c.plannedStep("a deploy while node3 is "+absence.name, func() {
			absence.begin()
			c.page.Shell(`sed -i "s/RETENTION: /&1/" compose.yaml`)
			output, _ := manager.Background(filepath.Join(harness.Bin, "satl"), "compose", "-f", filepath.Join(c.page.Dir, "compose.yaml"), "up")
			harness.Eventually(t, time.Minute, "the update names "+missing, func() bool {
				state, message := manager.UpdateStatus("db_etcd")
				return state == "updating" && strings.Contains(message, missing)
			})
			c.awaitWrites()
			absence.end()
			manager.AwaitUpdate(5*time.Minute, "db_etcd", "completed")
			t.Log(output)
		})
	}
}

// deploySentinel starts Redis with the given .env file, and writes to it. edits are pairs of old and new text for the Compose file.
func deploySentinel(t *testing.T, env string, edits ...string) *cluster {
	c := startCluster(t, "cache_redis1", "cache_redis2", "cache_redis3", "cache_sentinel")
	file, err := os.ReadFile("testdata/sentinel.yaml")
	must(t, err)
	harness.WriteFile(t, filepath.Join(c.page.Dir, "compose.yaml"), strings.NewReplacer(edits...).Replace(string(file)))
	for _, d := range c.Nodes[:members] {
		d.Docker("tag", "debian:12", "watch:1")
	}
	harness.WriteFile(t, filepath.Join(c.page.Dir, ".env"), env)
	c.page.Shell("satl compose up")
	c.startLoads(&load{t: t, db: redis{c.startClient("cache_default")}, mayLose: true})
	return c
}

// eachSentinel runs a test with sentinels that know the servers by address, as is the default, and by name.
func eachSentinel(t *testing.T, test func(*cluster)) {
	t.Parallel()
	for name, env := range map[string]string{"addresses": "NAMES=", "names": "NAMES=yes"} {
		t.Run(name, func(t *testing.T) {
			requireFull(t)
			test(deploySentinel(t, env))
		})
	}
}

func TestSentinelThroughMaintenance(t *testing.T) {
	eachSentinel(t, func(c *cluster) {
		c.step("a crash of the primary", func() { c.page.Shell("satl kill cache_redis1") })
		c.plannedStep("a deploy", func() { c.page.Shell(`sed -i 's/RELEASE: "1"/RELEASE: "2"/' compose.yaml; satl compose up`) })
		c.drainInTurn()
		c.rebootInTurn()
	})
}

// These sentinels have nothing in common with the servers. They are not restarted, because they would forget the primary.
func TestSentinelWithoutData(t *testing.T) {
	requireFull(t)
	c := deploySentinel(t, "NAMES=", `volumes: ["sentinel:/data"]`, "environment: {}")
	c.step("a crash of the primary", func() { c.page.Shell("satl kill cache_redis1") })
	c.step("a deploy", func() { c.page.Shell(`sed -i 's/RELEASE: "1"/RELEASE: "2"/' compose.yaml; satl compose up`) })
	c.step("a failover", func() {
		c.page.Shell("satl service scale cache_redis1=0")
		c.awaitWrites()
		c.page.Shell("satl service scale cache_redis1=1")
	})
}

func TestSentinelThroughFaults(t *testing.T) {
	eachSentinel(t, func(c *cluster) {
		c.loseInTurn()
		c.coldStart()
	})
}
