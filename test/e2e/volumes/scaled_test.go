// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

const shards = `services: {db: {<<: *app, volumes: [/data], environment: {V: "%d"}, deploy: {<<: *quick, replicas: 3}}}`

// inEach waits for that many replicas of db, and runs a script in each, with the number of its slot as $1.
func (s *shop) inEach(replicas int, script string) (outputs []string) {
	s.T.Helper()
	var tasks []harness.Task
	harness.Eventually(s.T, time.Minute, "db has its replicas", func() bool {
		tasks = s.Running(s.project + "_db")
		return len(tasks) == replicas
	})
	slices.SortFunc(tasks, func(a, b harness.Task) int { return a.Slot - b.Slot })
	for _, task := range tasks {
		outputs = append(outputs, s.nodeOf(task).Docker("exec", task.Status.ContainerStatus.ContainerID, "sh", "-ec", script, "sh", strconv.Itoa(task.Slot)))
	}
	return outputs
}

func (s *shop) expectEach(script string, want ...string) {
	s.T.Helper()
	if got := s.inEach(len(want), script); !slices.Equal(got, want) {
		s.T.Fatalf("%s in each replica: got %q, want %q", script, got, want)
	}
}

func TestEachReplicaKeepsItsData(t *testing.T) {
	s := newShop(t)
	s.write(fmt.Sprintf(shards, 1))
	s.run("up", "each replica stays on the node with the unnamed volume at /data")
	s.inEach(3, "echo rows$1 >/data/$HOSTNAME")

	s.write(strings.Replace(fmt.Sprintf(shards, 1), "[/data]", `["data:/data"]`, 1) + "\nvolumes: {data: {}}")
	s.run("up --dry-run", "they would share the new mount")

	s.write(fmt.Sprintf(shards, 2))
	for _, command := range []string{"up", "stop", "start"} {
		s.run(command, "")
	}
	s.ExpectSatl(0, "", "service rollback shop_db")
	s.expectEach("echo $V", "1", "1", "1")
	for _, command := range []string{"up", "rollback", "restart", "up --scale db=2"} {
		s.run(command, "")
	}
	s.expectEach(readRows, "rows1", "rows2")
	s.ExpectSatl(0, "", "service scale shop_db=0")
	for _, d := range s.site.Nodes {
		awaitNoContainer(d)
		d.Docker("volume", "prune", "-af")
	}
	s.run("up", "")
	s.expectEach(readRows, "rows1", "rows2", "rows3")

	backup := s.exportAll()
	s.run("down -v", "")
	if n := s.unnamed(); len(backup) != 3 || n != 0 {
		t.Fatalf("the backup has %d volumes of 3, and `down -v` has left %d", len(backup), n)
	}
	for name, file := range backup {
		s.ExpectSatl(0, "", "volume import "+name+" "+file)
	}
	s.run("up", "service shop_db starts on restored data")
	s.expectEach(readRows, "rows1", "rows2", "rows3")

	s.run("up --renew-anon-volumes", "")
	s.expectEach("ls /data", "", "", "")
}

// With start-first, a stack's tasks lack IDs, as the replicas that release 0.7.0 has created do.
func TestRunningReplicasKeepTheirData(t *testing.T) {
	s := newShop(t)
	const project = `services: {db: {image: "app:1", command: [sleep, "1000"], stop_signal: SIGKILL, volumes: [/data], deploy: {replicas: 2, update_config: {order: %s, monitor: 100ms}}}}`
	s.write(fmt.Sprintf(project, "start-first"))
	s.ExpectSatl(0, "", "stack deploy --detach=false --resolve-image never -c "+s.dir+"/compose.yaml shop")
	s.inEach(2, "echo rows$1 >/data/dump")
	s.write(fmt.Sprintf(project, "stop-first"))
	s.run("up --resolve-image never --force-recreate", "")
	s.expectEach("cat /data/dump", "rows1", "rows2")
}

func TestReplicasWithoutVolumesStillOverlap(t *testing.T) {
	s := newShop(t)
	s.write(`services: {db: {<<: *app, deploy: {<<: *quick, replicas: 2}}}`)
	s.run("up", "")
	s.awaitStatus("db", "updates start the new task first")
	before := s.inEach(2, "hostname")
	s.run("up --force-recreate", "")
	if after := s.inEach(2, "hostname"); after[1] == before[1] {
		t.Errorf("two tasks of the second replica have had the hostname %s at once", after[1])
	}
}

func TestDrainKeepsTheLastReplicaUntilItsDeadline(t *testing.T) {
	s := newShop(t)
	const project = `services: {db: {<<: *app, %s: [/data], deploy: {<<: *quick, replicas: 3}}}`
	home, other := harness.Node(t, s.Daemon), harness.Node(t, s.other(s.Daemon))
	s.Docker("node", "update", "--availability", "pause", other)
	s.write(fmt.Sprintf(project, "volumes"))
	s.run("up", "")
	s.inEach(3, writeRows)
	s.Docker("node", "update", "--availability", "active", other)

	s.Docker("node", "update", "--availability", "drain", home)
	s.awaitStatus("db", "mount a tmpfs")
	s.expectEach("echo serves", "serves")

	s.write(fmt.Sprintf(project, "tmpfs"))
	s.run("up", "")
	s.expectEach("echo serves", "serves", "serves", "serves")
}
