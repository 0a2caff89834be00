// SPDX-License-Identifier: BSD-2-Clause

package replicated

import (
	"crypto/rand"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"satld/test/e2e/internal/harness"
)

// cutPower ends nodes and their tasks without notice.
func (c *cluster) cutPower(nodes ...int) {
	var tasks []int
	for _, i := range nodes {
		for id := range strings.FieldsSeq(c.Nodes[i].Docker("ps", "-q")) {
			tasks = append(tasks, c.Nodes[i].PidOf(id))
		}
	}
	for _, i := range nodes {
		c.PowerOff(i)
	}
	for _, pid := range tasks {
		harness.Signal(c.T, pid, syscall.SIGKILL)
	}
}

// boot starts a node with a new boot ID. The tests have their own mount namespace, and running daemons do not read the ID again.
func (c *cluster) boot(i int) {
	id := filepath.Join(harness.Scratch, rand.Text())
	harness.WriteFile(c.T, id, filepath.Base(id))
	if out, err := exec.Command("mount", "--bind", id, "/proc/sys/kernel/random/boot_id").CombinedOutput(); err != nil { //nolint:gosec // our own file
		c.T.Fatalf("set the boot ID: %v: %s", err, out)
	}
	c.Cut(i, false)
	c.Nodes[i].Start()
}

// Each of these goes through all nodes, so that it hits the primary at least once.

func (c *cluster) drainInTurn() {
	for i := range members {
		c.plannedStep("a drain of "+nodeName(i), func() {
			c.page.Shell("satl node drain " + nodeName(i))
			c.awaitWrites()
			c.setAvailability(i, "active")
		})
	}
}

func (c *cluster) rebootInTurn() {
	for i := range members {
		c.plannedStep("a reboot of "+nodeName(i), func() {
			c.Nodes[i].Shutdown()
			c.Nodes[i].Term()
			c.PowerOff(i)
			c.awaitWrites()
			c.boot(i)
		})
	}
}

func (c *cluster) loseInTurn() {
	for i := range members {
		c.step("the loss of "+nodeName(i), func() {
			c.cutPower(i)
			c.awaitWrites()
			c.awaitStatus((i+1)%members, "is on node "+nodeName(i)+", which is down")
			c.boot(i)
		})
	}
}

func (c *cluster) coldStart() {
	c.step("a cold start", func() {
		c.cutPower(0, 1, 2)
		for i := range members {
			c.boot(i)
		}
	})
}
