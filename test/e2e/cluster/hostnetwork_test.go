// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

const hostProject = `x-local: &local {image: app:1, network_mode: host, restart: always, stop_grace_period: 2s, deploy: {update_config: {monitor: 1s}}}
services:
  cache: {<<: *local, command: [/app, -addr, "127.0.0.1:6379"]}
  worker: {<<: *local, command: [/app, -addr, "127.0.0.1:3003"]}
  db: {<<: *local, command: [/app, -addr, "127.0.0.1:5432"], depends_on: [cache]}
  web: {<<: *local, command: [/app, -addr, ":2283"], depends_on: [db]}
  agent: {<<: *local, command: [/app, -addr, ":9100"], deploy: {mode: global}}
`

// Services that find each other on localhost start on the node of the deploy, and leave it together.
func TestProjectInTheHostsNetwork(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 3)
	s.Join(1, "manager")
	s.Join(2, "worker")
	d := s.Nodes[1]
	members := []string{"photos_cache", "photos_worker", "photos_db", "photos_web"}
	// awaitTogether returns the only node of the members, which is not avoid.
	awaitTogether := func(avoid string) (node string) {
		t.Helper()
		harness.Eventually(t, time.Minute, "the services run on one node", func() bool {
			on := make(map[string]int)
			for _, name := range members {
				for _, task := range d.Running(name) {
					node = task.NodeID
					on[node]++
				}
			}
			return len(on) == 1 && on[node] == len(members) && node != avoid
		})
		return node
	}
	file := filepath.Join(d.Dir, "compose.yaml")
	harness.WriteFile(t, file, hostProject)
	d.ExpectSatl(0, "", "compose -p photos -f "+file+" up -d")
	first := awaitTogether("")
	if first != harness.Node(t, d) {
		t.Errorf("they run on node %s, and not on that of the deploy", first)
	}
	harness.Eventually(t, time.Minute, "the global service runs everywhere", func() bool { return len(d.Placement("photos_agent")) == len(s.Nodes) })
	d.ExpectSatl(0, "", "service update --force photos_cache")
	awaitTogether("")

	d.Docker("node", "update", "--availability", "drain", first)
	second := awaitTogether(first)
	d.Docker("node", "update", "--availability", "active", first)

	// A constraint moves only its service. The status names the others, which follow when they are replaced.
	d.ExpectSatl(0, "", "service update --constraint-add node.id=="+first+" photos_db")
	harness.Eventually(t, time.Minute, "the status names the services that are apart", func() bool {
		out, _ := d.Satl("status", "photos_web")
		return strings.Contains(out, "does not reach photos_db on localhost")
	})
	for _, name := range []string{"photos_web", "photos_cache", "photos_worker"} {
		d.ExpectSatl(0, "", "service update --force "+name)
	}
	awaitTogether(second)
}

const hostProjectWithData = `x-local: &local {image: app:1, network_mode: host, restart: always, stop_grace_period: 2s}
services:
  db: {<<: *local, command: [/app, -addr, "127.0.0.1:5432"], volumes: ["data:/data"]}
  web: {<<: *local, command: [/app, -addr, ":2283"]}
volumes: {data: {}}
`

// A web server that left its database's node during a reboot would never reach the database again.
func TestProjectInTheHostsNetworkWaitsForItsData(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	d := s.Nodes[0]
	home := harness.Node(t, d)
	awaitBoth := func() {
		t.Helper()
		for _, name := range []string{"photos_db", "photos_web"} {
			harness.Eventually(t, time.Minute, name+" runs beside the data", func() bool {
				tasks := d.Running(name)
				return len(tasks) == 1 && tasks[0].NodeID == home
			})
		}
	}
	file := filepath.Join(d.Dir, "compose.yaml")
	harness.WriteFile(t, file, hostProjectWithData)
	d.ExpectSatl(0, "", "compose -p photos -f "+file+" up -d")
	awaitBoth()
	d.Docker("node", "update", "--label-add", "satl.drain.deadline=0s", "--availability", "drain", home)
	harness.Eventually(t, time.Minute, "the status says what the web server waits for", func() bool {
		out, _ := d.Satl("status", "photos_web")
		return strings.Contains(out, "it shares the host's network with photos_db")
	})
	d.Docker("node", "update", "--availability", "active", home)
	awaitBoth()
}
