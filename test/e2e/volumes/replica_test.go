// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"fmt"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

const (
	keeper = `services:
  db: {<<: *app, deploy: *quick, volumes: [/data], environment: {VERSION: "%d"}}
  web: {<<: *app, deploy: *quick, depends_on: [db]}
`
	writeRows = "echo rows >/data/$HOSTNAME"
	readRows  = "cat /data/$HOSTNAME"
)

func TestReplicaKeepsItsData(t *testing.T) {
	s := newShop(t)
	s.write(fmt.Sprintf(keeper, 1))
	s.run("up", "Service shop_db: updates interrupt it, because it keeps the unnamed volume at /data")
	s.exec("db", writeRows)
	s.crash("db")
	s.expect("db", readRows, "rows")
	s.awaitStatus("db", "it stays on the node with the unnamed volume at /data")

	host := s.exec("db", "hostname")
	s.Refused("belongs to service shop_db", "service", "create", "-d", "--no-resolve-image", "--label", "satl.replica="+host, "app:1")
	container, home := s.task("db")
	if found := home.Docker("inspect", "-f", "{{.Id}}", host); found != container {
		t.Errorf("the host name leads to container %s, want %s", found, container)
	}
	volume := home.Docker("volume", "ls", "-q")
	if harness.HasTunnels(t) {
		s.exec("web", "timeout 60 sh -c 'until ping -c1 -W 1 "+host+"; do sleep 0.1; done'")
	}

	s.write(fmt.Sprintf(keeper, 2))
	s.run("up", "")
	for _, command := range []string{"rollback", "restart db", "up --scale db=2", "up", "up -V web"} {
		s.run(command, "")
	}
	s.expect("db", readRows, "rows")

	s.write(strings.Replace(fmt.Sprintf(keeper, 2), "[/data]", `["./data:/data"]`, 1))
	s.run("up --dry-run", "service shop_db leaves its data in the unnamed volume at /data behind")
	s.write(fmt.Sprintf(keeper, 2))

	s.run("stop", "")
	home.Docker("volume", "prune", "-af")
	s.run("start", "")
	s.expect("db", readRows, "rows")
	s.run("stop db", "")
	s.ExpectSatl(0, "", "volume move "+volume+" "+harness.Node(t, s.other(home)))
	s.run("start db", "")
	s.expect("db", readRows, "rows")
	s.ExpectSatl(0, "", "volume move "+volume+" "+harness.Node(t, home))
	s.expect("db", readRows, "rows")

	s.run("up --renew-anon-volumes", "")
	s.expect("db", "ls /data; echo renewed >/data/$HOSTNAME", "")
	s.run("rollback", "service shop_db keeps its renewed hostname and unnamed volumes")
	s.ExpectSatl(0, "", "service scale shop_db=0 shop_web=0")
	for _, d := range s.site.Nodes {
		awaitNoContainer(d)
		d.Docker("volume", "prune", "-af")
	}
	s.run("start", "")
	s.expect("db", readRows, "renewed")

	s.run("down", "the next deploy of service shop_db starts without its files in /data")
	s.run("up", "")
	s.expect("db", "ls /data; "+writeRows, "")
	s.run("down -v", "Removing volume")
	if n := s.unnamed(); n != 1 {
		t.Errorf("%d volumes are left, want that of the first down", n)
	}
}

// With start-first, a stack's tasks lack the ID of a replica, as those of release 0.5.0 do.
func TestRunningProjectKeepsItsData(t *testing.T) {
	s := newShop(t)
	const project = `services: {db: {image: "app:1", command: [sleep, "1000"], stop_signal: SIGKILL, volumes: [/data], deploy: {<<: *quick, update_config: {order: %s, monitor: 100ms}}}}`
	s.write(fmt.Sprintf(project, "start-first"))
	s.ExpectSatl(0, "each new task loses the files in /data", "stack deploy --detach=false --resolve-image never -c "+s.dir+"/compose.yaml shop")
	s.exec("db", writeRows)
	s.crash("db")
	s.expect("db", "ls /data; "+writeRows, "")

	before, _ := s.task("db")
	s.write(fmt.Sprintf(project, "stop-first"))
	s.run("up --resolve-image never", "")
	s.awaitStatus("db", "unnamed volume at /data")
	if after, _ := s.task("db"); after != before {
		t.Error("the task was restarted")
	}
	s.crash("db")
	s.expect("db", readRows, "rows")
}

func TestChosenStartFirstKeepsNoVolume(t *testing.T) {
	s := newShop(t)
	s.write(`services: {db: {<<: *app, volumes: [/data], deploy: {update_config: {order: start-first, monitor: 100ms}}}}`)
	s.run("up", "each new task loses the files in /data")
	s.exec("db", writeRows)
	s.run("restart", "")
	s.expect("db", "ls /data", "")
}

func TestEditsKeepTheReplica(t *testing.T) {
	s := newShop(t)
	const project = `services: {db: {<<: *app, volumes: [/data], environment: {V: "%d"}, deploy: {update_config: {monitor: 100ms, %s}, labels: {%s}}}}`
	s.write(fmt.Sprintf(project, 1, "", ""))
	s.run("up", "")
	s.exec("db", writeRows)
	s.awaitStatus("db", "unnamed volume at /data")

	s.write(fmt.Sprintf(project, 2, "", `satl.update.canaries: "1"`))
	s.ExpectSatl(1, "a canary cannot share the unnamed volume at /data", s.compose+"up")
	s.write(fmt.Sprintf(project, 2, "order: start-first", ""))
	s.run("up", "updates stop it first in spite of start-first")
	s.expect("db", readRows, "rows")
	s.ExpectSatl(0, "", "service update --no-resolve-image --force --label-rm satl.replica shop_db")
	s.expect("db", readRows, "rows")

	// The warning's advice gives the service the order that it asks for.
	s.run("up --renew-anon-volumes", "")
	s.expect("db", "ls /data; "+writeRows, "")
	s.run("restart", "")
	s.expect("db", "ls /data", "")
}

func TestFailedRenewalKeepsTheData(t *testing.T) {
	s := newShop(t)
	const project = `services: {db: {<<: *app, deploy: *quick, volumes: [/data], command: [sh, -c, "%s"], healthcheck: {test: [CMD, test, -e, /tmp/ready], interval: 1s, timeout: 30s}}}`
	s.write(fmt.Sprintf(project, "touch /tmp/ready; exec sleep 1000"))
	s.run("up", "")
	s.exec("db", writeRows)
	s.write(fmt.Sprintf(project, "touch /data/new; exit 1"))
	s.ExpectSatl(1, "rolled back", s.compose+"up --atomic --renew-anon-volumes")
	s.expect("db", readRows, "rows")
}

func TestUnchangedVolumeFollowsTheImage(t *testing.T) {
	s := newShop(t)
	s.write(`services: {web: {<<: *app, image: web, build: ., deploy: *quick, tmpfs: [/assets/cache/tmp]}}`)
	for _, version := range []string{"1", "2"} {
		harness.WriteFile(t, s.dir+"/version", version)
		harness.WriteFile(t, s.dir+"/Dockerfile", "FROM app:1\nCOPY version /assets/\nVOLUME /assets\n")
		s.run("up --build", "")
		s.expect("web", "chown web /assets /assets/version; cat /assets/version", version)
	}
	s.exec("web", "echo rows >/assets/upload")
	harness.WriteFile(t, s.dir+"/version", "3")
	s.run("up --build", "it does not get the new /assets/version of its image")
	s.expect("web", "cat /assets/version /assets/upload", "2rows")
	if n := s.unnamed(); n != 1 {
		t.Errorf("%d volumes are kept", n)
	}
}

// Redis may write its first file when it is stopped. It listens and has a dependent, or else the preset would stop it first anyway.
func TestFirstWriteAtTheStopIsKept(t *testing.T) {
	s := newShop(t)
	s.write(`services:
  db:
    <<: *app
    deploy: *quick
    volumes: [/data]
    stop_signal: SIGTERM
    command: [sh, -c, "trap 'cat /tmp/memory >/data/dump; exit' TERM; httpd -p 80 && touch /tmp/ready; sleep 1000 & wait"]
    healthcheck: {test: [CMD, test, -e, /tmp/ready], interval: 1s, timeout: 30s}
  web: {<<: *app, deploy: *quick, depends_on: [db]}
`)
	s.run("up", "")
	s.exec("db", "echo rows >/tmp/memory")
	s.ExpectSatl(0, "It may keep data in the unnamed volume at /data", "service update --no-resolve-image --env-add V=2 shop_db")
	s.expect("db", "cat /data/dump", "rows")
	if n := s.unnamed(); n != 1 {
		t.Errorf("the two tasks have had %d volumes", n)
	}
}
