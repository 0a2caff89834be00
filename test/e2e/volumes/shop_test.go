// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

const needsOwnDisk = "a node with its own disk needs a mount namespace"

// shop is a Compose project on two nodes with the preset. On Linux, the worker has a disk of its own at the project's directory.
type shop struct {
	*harness.Daemon
	site    *harness.Site
	dir     string
	project string
	compose string
}

func newShop(t *testing.T) *shop {
	s := newPlainShop(t)
	s.ExpectSatl(0, "", "swarm update --preset production")
	return s
}

// newPlainShop returns a shop without the preset.
func newPlainShop(t *testing.T) *shop {
	harness.Parallel(t)
	dir, site := t.TempDir(), harness.NewSite(t, 1)
	if harness.OnLinux(t, needsOwnDisk) {
		site.AddNodeWithDisk(dir)
	} else {
		site.AddNode()
	}
	site.Join(1, "worker")
	return &shop{Daemon: site.Nodes[0], site: site, dir: dir + "/shop", project: "shop"}
}

func (s *shop) write(text string) {
	s.T.Helper()
	const quick = "x-quick: &quick {update_config: {monitor: 100ms}, rollback_config: {monitor: 100ms}, restart_policy: {delay: 100ms}}\n"
	s.compose = writeProject(s.T, s.dir, quick+text)
}

func (s *shop) run(command, want string) {
	s.T.Helper()
	s.ExpectSatl(0, want, s.compose+command)
}

// task waits until a service has exactly one task, and returns its container and node.
func (s *shop) task(service string) (container string, node *harness.Daemon) {
	s.T.Helper()
	var tasks []harness.Task
	harness.Eventually(s.T, time.Minute, service+" has one task", func() bool {
		tasks = s.Running(s.project + "_" + service)
		return len(tasks) == 1
	})
	return tasks[0].Status.ContainerStatus.ContainerID, s.nodeOf(tasks[0])
}

func (s *shop) nodeOf(task harness.Task) *harness.Daemon {
	i := slices.IndexFunc(s.site.Nodes, func(d *harness.Daemon) bool { return harness.Node(s.T, d) == task.NodeID })
	return s.site.Nodes[i]
}

func (s *shop) exec(service, script string) string {
	s.T.Helper()
	container, node := s.task(service)
	return node.Docker("exec", container, "sh", "-ec", script)
}

func (s *shop) expect(service, script, want string) {
	s.T.Helper()
	if got := s.exec(service, script); got != want {
		s.T.Fatalf("%s in %s: got %q, want %q", script, service, got, want)
	}
}

func (s *shop) crash(service string) {
	s.T.Helper()
	container, node := s.task(service)
	node.Docker("kill", container)
	harness.Eventually(s.T, time.Minute, service+" has a new task", func() bool {
		next, _ := s.task(service)
		return next != container
	})
}

func (s *shop) awaitStatus(service, want string) {
	s.T.Helper()
	harness.Eventually(s.T, time.Minute, "the status says: "+want, func() bool {
		out, _ := s.Satl("status", s.project+"_"+service)
		return strings.Contains(strings.Join(strings.Fields(out), " "), want)
	})
}

func (s *shop) other(node *harness.Daemon) *harness.Daemon {
	return s.site.Nodes[1-slices.Index(s.site.Nodes, node)]
}

// unnamed returns how many unnamed volumes with data the nodes have.
func (s *shop) unnamed() (n int) {
	for _, d := range s.site.Nodes {
		n += len(strings.Fields(d.Docker("volume", "ls", "-q", "--filter", "label=satl.replica")))
	}
	return n
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
