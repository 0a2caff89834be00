// SPDX-License-Identifier: BSD-2-Clause

package replicated

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// spare is the index of node4. It runs the client and is paused, so that it gets no member.
const spare = members

// A cluster has the managers node1 to node3 with the preset, and a worker for the client.
type cluster struct {
	*harness.Site
	page     *harness.Tutorial // runs commands on node1
	services []string
	loads    []*load
}

func nodeName(i int) string { return fmt.Sprint("node", i+1) }

func startCluster(t *testing.T, services ...string) *cluster {
	c := &cluster{Site: harness.NewSite(t, 0), services: services}
	archive, err := harness.ReplicatedImage()
	harness.SkipWithoutPackages(t, err)
	for i := range members + 1 {
		c.AddNode("--node-name", nodeName(i))
	}
	for _, d := range c.Nodes[:members] { // cheaper than copies between the nodes
		d.Docker("load", "-q", "-i", archive)
	}
	c.page = harness.ReadTutorial(c.Nodes[0], "guides/replicated-database.md")
	c.page.Limit = 5 * time.Minute
	c.page.Shell("satl swarm update --preset production")
	c.Join(1, "manager")
	c.Join(2, "manager")
	c.Join(spare, "worker")
	c.setAvailability(spare, "pause")
	c.awaitManagers()
	t.Cleanup(c.explainFailure)
	return c
}

func (c *cluster) setAvailability(i int, to string) {
	c.Nodes[0].Docker("node", "update", "--availability", to, nodeName(i))
}

func (c *cluster) awaitManagers() {
	harness.Eventually(c.T, time.Minute, "all managers are reachable", func() bool { return c.Reachable() == members })
}

// startClient starts a task in a network, on the spare node.
func (c *cluster) startClient(network string) client {
	c.setAvailability(spare, "active")
	c.Nodes[0].Docker("service", "create", "-d", "--no-resolve-image", "--name", "client", "--network", network,
		"--constraint", "node.hostname=="+nodeName(spare), "--stop-signal", "KILL", "app:1", "sleep", "1000000")
	task := c.Nodes[0].AwaitTask(time.Minute, "client", "running", func(x harness.Task) bool { return !harness.NotRunning(x) })
	c.setAvailability(spare, "pause")
	netns := c.Prefix + "app"
	c.IP("netns", "attach", netns, strconv.Itoa(task.Status.ContainerStatus.PID))
	c.T.Cleanup(func() { c.IP("netns", "del", netns) })
	return client{netns}
}

func (c *cluster) startLoads(loads ...*load) {
	c.loads = loads
	for _, l := range loads {
		l.start()
	}
	c.step("the first start", func() {})
}

// step runs do, and waits until the cluster and the databases are whole again.
func (c *cluster) step(name string, do func()) {
	c.T.Helper()
	c.T.Logf("%s %s", time.Now().Format(time.TimeOnly), name)
	do()
	c.awaitManagers()
	for _, service := range c.services {
		await(c.T, service+" is healthy after "+name, func(context.Context) error {
			if out, code := c.Nodes[0].Satl("health", service); code != 0 {
				return errors.New(out)
			}
			return nil
		})
	}
	for _, l := range c.loads {
		l.check()
	}
}

// plannedStep is a step during which each database must keep its quorum.
func (c *cluster) plannedStep(name string, do func()) {
	c.T.Helper()
	for _, l := range c.loads {
		defer watchQuorum(c.T, l.db)()
	}
	c.step(name, do)
}

func (c *cluster) awaitWrites() {
	c.T.Helper()
	for _, l := range c.loads {
		l.awaitWrites()
	}
}

// slotOn returns the slot of a service's task on a node.
func (c *cluster) slotOn(i int, service string) int {
	node := harness.Node(c.T, c.Nodes[i])
	return c.Nodes[0].AwaitTask(time.Minute, service, "on "+nodeName(i), func(x harness.Task) bool {
		return x.NodeID == node && !harness.NotRunning(x)
	}).Slot
}

// explainFailure logs the status, and saves the output of the databases and the daemons.
func (c *cluster) explainFailure() {
	if !c.T.Failed() {
		return
	}
	manager := c.Nodes[0]
	if manager.Cmd == nil {
		manager = c.Nodes[1]
	}
	for _, line := range []string{"status", "service ps --no-trunc " + strings.Join(c.services, " ")} {
		out, _ := manager.Satl(strings.Fields(line)...)
		c.T.Logf("$ satl %s\n%s", line, out)
	}
	for _, service := range c.services {
		out, _ := manager.Satl("service", "logs", "--timestamps", service)
		harness.WriteFile(c.T, filepath.Join(c.T.ArtifactDir(), service+".log"), out)
	}
	for i, d := range c.Nodes {
		log, err := os.ReadFile(d.Log.Name())
		must(c.T, err)
		harness.WriteFile(c.T, filepath.Join(c.T.ArtifactDir(), nodeName(i)+".log"), string(log))
	}
}

// awaitStatus waits until `satl status` on a node has a text.
func (c *cluster) awaitStatus(i int, want string) {
	c.T.Helper()
	await(c.T, "the status says: "+want, func(context.Context) error {
		if out, _ := c.Nodes[i].Satl("status"); !strings.Contains(out, want) {
			return errors.New(out)
		}
		return nil
	})
}
