// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// These tests are about the unnamed volumes of services that `satl compose` has not deployed.

const (
	createDB = "service create --no-resolve-image --name shop_db --stop-signal KILL --restart-delay 100ms --update-monitor 100ms --rollback-monitor 100ms "
	updateDB = "service update --no-resolve-image shop_db "
	withData = "--mount type=volume,target=/data "
	sleeps   = "app:1 sleep 1000"
)

func TestPlainServiceKeepsItsData(t *testing.T) {
	s := newPlainShop(t)
	s.ExpectSatl(0, "service shop_db keeps the unnamed volume at /data", createDB+withData+"--mount type=volume,target=/tmp "+sleeps)
	s.exec("db", writeRows+"; touch /tmp/lock")
	s.crash("db")
	s.expect("db", readRows+"; ls /tmp", "rows")

	s.Docker("service", "update", "--no-resolve-image", "--env-add", "V=2", "shop_db")
	for _, command := range []string{"service rollback shop_db", "service scale shop_db=2", "service scale shop_db=0"} {
		s.ExpectSatl(0, "", command)
	}
	for _, d := range s.site.Nodes {
		awaitNoContainer(d)
		d.Docker("volume", "prune", "-af")
	}
	s.ExpectSatl(0, "", "service scale shop_db=1")
	s.expect("db", readRows, "rows")
	labels := s.Service("shop_db").Spec.Labels
	if delete(labels, "satl.facts"); len(labels) > 0 { // that says which flags satl was not given
		t.Errorf("the spec has got the labels %v", labels)
	}

	s.ExpectSatl(0, "leaves its data in the unnamed volume at /data behind", updateDB+"--update-order start-first")
	s.expect("db", "ls /data", "")
	s.ExpectSatl(0, "get the unnamed volumes that it has left behind", "service rollback shop_db")
	s.expect("db", readRows, "rows")

	s.ExpectSatl(0, "", "service rm shop_db")
	for _, d := range s.site.Nodes {
		awaitNoContainer(d)
	}
	if n := s.unnamed(); n != 1 {
		t.Errorf("%d volumes are left, want the one with data", n)
	}
}

func TestStackKeepsItsData(t *testing.T) {
	s := newPlainShop(t)
	const stack = `services: {db: {image: "app:1", command: [sleep, "1000"], stop_signal: SIGKILL, volumes: [/data], deploy: {replicas: 2, update_config: {monitor: 100ms}}}}`
	s.write(stack)
	harness.WriteFile(t, s.dir+"/stack.yaml", stack)
	deploy := "stack deploy --detach=false --resolve-image never -c " + s.dir + "/stack.yaml shop"
	s.ExpectSatl(0, "each replica stays on the node with the unnamed volume at /data", deploy)
	s.inEach(2, "echo rows$1 >/data/$HOSTNAME")
	s.ExpectSatl(0, "", updateDB+"--force")
	s.expectEach(readRows, "rows1", "rows2")

	backup := s.exportAll()
	restore := func() {
		s.run("down -v", "Removing volume")
		for name, file := range backup {
			s.ExpectSatl(0, "", "volume import "+name+" "+file)
		}
	}
	restore()
	s.ExpectSatl(0, "service shop_db starts on restored data", deploy)
	s.expectEach(readRows, "rows1", "rows2")
	restore()
	s.Docker("stack", "deploy", "--resolve-image", "never", "-c", s.dir+"/stack.yaml", "shop")
	s.expectEach(readRows, "rows1", "rows2")

	s.ExpectSatl(0, "leaves its data", updateDB+"--update-order start-first --update-monitor 100ms")
	s.expectEach("ls /data", "", "")
}

func TestStackKeepsItsDataAsAProject(t *testing.T) {
	s := newPlainShop(t)
	const project = `services: {db: {image: "app:1", command: [sleep, "1000"], stop_signal: SIGKILL, volumes: [/data], deploy: *quick}}`
	s.write(project)
	s.ExpectSatl(0, "", "stack deploy --detach=false --resolve-image never -c "+s.dir+"/compose.yaml shop")
	s.exec("db", writeRows)
	s.ExpectSatl(0, "", "service scale shop_db=0")
	s.write(strings.Replace(project, "1000", "2000", 1))
	s.run("up --resolve-image never", "")
	s.expect("db", readRows, "rows")
	s.run("up --resolve-image never --renew-anon-volumes", "gets an empty volume at /data")
	s.expect("db", "ls /data", "")
}

func TestGlobalServiceKeepsItsData(t *testing.T) {
	s := newPlainShop(t)
	s.write(`services: {db: {<<: *app, volumes: [/data], deploy: {<<: *quick, mode: global}}}`)
	s.run("up", "")
	s.inEach(2, "hostname >/data/owner")
	for _, command := range []string{"up --force-recreate", "stop", "start", "restart"} {
		s.run(command, "")
	}
	s.expectEach(`[ "$(cat /data/owner)" = "$HOSTNAME" ] && echo own`, "own", "own")
	s.run("up --renew-anon-volumes", "gets an empty volume at /data")
	s.expectEach("ls /data", "", "")
}

func TestOnlyAWrittenVolumeOutlastsADrain(t *testing.T) {
	s := newPlainShop(t)
	s.ExpectSatl(0, "", createDB+withData+sleeps)
	s.crash("db") // the ended container has the volume too
	_, first := s.task("db")
	second := s.other(first)
	s.Docker("node", "update", "--availability", "drain", harness.Node(t, first))
	harness.Eventually(t, time.Minute, "the replica has moved", func() bool {
		_, now := s.task("db")
		return now == second
	})

	s.exec("db", writeRows)
	s.Docker("node", "update", "--availability", "active", harness.Node(t, first))
	s.Docker("node", "update", "--availability", "drain", harness.Node(t, second))
	s.awaitStatus("db", "is drained: activate it")
	s.Docker("node", "update", "--availability", "active", harness.Node(t, second))
	s.expect("db", readRows, "rows")
}

func TestUpdateNeverHidesTheFilesOfAnImage(t *testing.T) {
	s := newPlainShop(t)
	s.write("")
	for _, version := range []string{"1", "2", "3"} {
		harness.WriteFile(t, s.dir+"/version", version)
		harness.WriteFile(t, s.dir+"/Dockerfile", "FROM app:1\nCOPY version /code/\nVOLUME /code\n")
		s.ExpectSatl(0, "", "build -t web:"+version+" "+s.dir)
	}
	s.ExpectSatl(0, "", createDB+"--constraint node.role==manager web:1 sleep 1000")
	s.ExpectSatl(0, "", updateDB+"--image web:2")
	s.expect("db", "cat /code/version; echo rows >/code/upload", "2")

	serving, _ := s.task("db")
	s.ExpectSatl(1, "would hide the image's new /code/version", updateDB+"--image web:3")
	s.awaitStatus("db", "--update-order start-first")
	if now, _ := s.task("db"); now != serving {
		t.Error("the refused update has stopped the old task")
	}
	s.ExpectSatl(0, "leaves its data in the unnamed volume at /code behind", updateDB+"--update-order start-first --image web:3")
	s.expect("db", "cat /code/version", "3")
}

func TestDataOutlastsTheVolumeLineOfAnImage(t *testing.T) {
	s := newPlainShop(t)
	s.write("")
	harness.WriteFile(t, s.dir+"/Dockerfile", "FROM app:1\nVOLUME /data\n")
	s.ExpectSatl(0, "", "build -t db:1 "+s.dir)
	s.ExpectSatl(0, "", createDB+"--constraint node.role==manager --mount type=volume,target=/more db:1 sleep 1000")
	s.exec("db", writeRows+"; touch /more/file")
	s.ExpectSatl(0, "leaves its data in the unnamed volume at /more behind", updateDB+"--image app:1 --mount-rm /more")
	s.crash("db")
	s.expect("db", readRows+"; test ! -e /more/file", "rows")
}

func TestVolumeOfAnotherFileSystemIsNotKept(t *testing.T) {
	s := newPlainShop(t)
	s.ExpectSatl(0, "", createDB+"--mount type=volume,target=/data,volume-opt=type=tmpfs,volume-opt=device=tmpfs "+sleeps)
	s.exec("db", writeRows)
	if n := s.unnamed(); n != 0 {
		t.Errorf("%d volumes are kept", n)
	}
}
