// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// Like RabbitMQ, queue stores its data under its host name. Like Redis, cache has it in an unnamed volume.
const brokers = `services:
  queue: {<<: *app, deploy: *quick, volumes: ["data:/data"]}
  cache: {<<: *app, deploy: *quick, volumes: [/data]}
volumes: {data: {}}
`

// startBrokers deploys brokers, and lets both write.
func startBrokers(t *testing.T) *shop {
	s := newShop(t)
	s.write(brokers)
	s.run("up", "")
	s.fillBrokers("rows")
	return s
}

func (s *shop) fillBrokers(text string) {
	s.T.Helper()
	s.exec("queue", "echo "+text+" >/data/$HOSTNAME")
	s.exec("cache", "echo "+text+" >/data/dump")
	s.awaitStatus("cache", "unnamed volume at /data")
}

func (s *shop) expectBrokers(text string) {
	s.T.Helper()
	s.expect("queue", readRows, text)
	s.expect("cache", "cat /data/dump", text)
}

// exportAll exports the volumes of the project, and returns the files by the volumes' names.
func (s *shop) exportAll() map[string]string {
	s.T.Helper()
	out, _ := s.Satl("volume", "ls", "-q", "--filter", "label=com.docker.stack.namespace=shop")
	files, dir := map[string]string{}, s.T.TempDir()
	for _, name := range strings.Fields(out) {
		files[name] = filepath.Join(dir, name+".tar")
		s.ExpectSatl(0, "", "volume export "+name+" -o "+files[name])
	}
	return files
}

func TestRestoreBringsReplicasBack(t *testing.T) {
	old := startBrokers(t)
	old.run("up --renew-anon-volumes", "") // the backup also has the volume that this leaves behind
	old.fillBrokers("newer")
	backup := old.exportAll()
	if len(backup) != 3 {
		t.Fatalf("the project has the volumes %v, want a named and two unnamed ones", backup)
	}

	site := harness.NewSite(t, 1)
	s := &shop{Daemon: site.Nodes[0], site: site, dir: old.dir, project: old.project}
	s.write(brokers)
	importAll := func() {
		for name, file := range backup {
			s.ExpectSatl(0, "", "volume rm -f "+name)
			s.ExpectSatl(0, "", "volume import --label com.docker.stack.namespace=shop "+name+" "+file)
		}
	}
	restore := func() {
		importAll()
		s.run("up", "service shop_queue starts on restored data")
		s.expectBrokers("newer")
	}
	restore()
	s.crash("cache")
	s.expectBrokers("newer")

	s.run("down -v", "")
	restore()

	s.fillBrokers("mistake")
	for name := range strings.FieldsSeq(s.Docker("service", "ls", "-q")) {
		s.ExpectSatl(0, "", "service scale "+name+"=0")
	}
	awaitNoContainer(s.Daemon)
	importAll()
	s.run("start", "")
	s.expectBrokers("newer")

	host := s.exec("queue", "hostname")
	s.run("down", "")
	s.run("up", "")
	s.expect("cache", "ls /data", "")
	if s.exec("queue", "hostname") == host {
		t.Error("the restored replica has outlasted `down`")
	}
}

// The backup of a volume also has the mark of a name that its service had before a renewal.
func TestRenameAfterARestoreKeepsTheHostname(t *testing.T) {
	s := startBrokers(t)
	rename := func(name string) {
		s.write(strings.Replace(brokers, "queue:", name+":", 1))
		s.run("up --remove-orphans", "")
	}
	rename("rabbit")
	rename("queue")
	s.run("up --renew-anon-volumes", "")
	s.fillBrokers("newer")
	backup := s.exportAll()
	s.run("down -v", "")
	for name, file := range backup {
		s.ExpectSatl(0, "", "volume rm -f "+name)
		s.ExpectSatl(0, "", "volume import --label com.docker.stack.namespace=shop "+name+" "+file)
	}
	s.run("up", "")
	rename("rabbit")
	s.expect("rabbit", readRows, "newer")
}

// The tasks of release 0.6.0 have left no marks, and an upgrade does not restart them.
func TestAdoptedTaskMarksItsVolume(t *testing.T) {
	s := startBrokers(t)
	_, home := s.task("queue")
	marked := func() bool {
		return home.Docker("volume", "ls", "-q", "--filter", "label=satl.replica.of.queue") == "shop_data"
	}
	harness.Eventually(t, time.Minute, "the volume is marked", marked)
	s.ExpectSatl(0, "", "volume update --label-rm satl.replica.of.queue shop_data")
	home.Kill()
	home.Start()
	harness.Eventually(t, time.Minute, "the volume is marked again", marked)
}

func TestStagingRunsBesideProduction(t *testing.T) {
	s := startBrokers(t)
	host := s.exec("queue", "hostname")
	backup := s.exportAll()
	delete(backup, "shop_data")
	s.ExpectSatl(0, "", "volume clone shop_data staging_data")
	const asStaging = " --label com.docker.stack.namespace=staging "
	staging := *s
	staging.project, staging.compose = "staging", s.compose+"-p staging "
	for name, file := range backup {
		_, home := s.task("cache")
		elsewhere := "--node " + harness.Node(t, s.other(home)) + " " + name
		s.ExpectSatl(0, "", "volume import"+asStaging+elsewhere+" "+file)
		s.ExpectSatl(1, "import it under another name", staging.compose+"up")
		s.ExpectSatl(0, "", "volume rm "+elsewhere)

		s.ExpectSatl(0, "If project staging does not have that service", "volume import"+asStaging+"staging_cache "+file)
		s.ExpectSatl(0, "If project shop does not have that service", "volume import tested "+file)
	}
	staging.run("up", "add `hostname: "+host+"`")
	staging.expect("queue", "cat /data/"+host+"; rm /data/"+host, "rows")
	staging.expect("cache", "cat /data/dump; echo staged >/data/dump", "rows")

	s.run("restart", "")
	staging.run("restart", "")
	s.expectBrokers("rows")
	staging.expect("cache", "cat /data/dump", "staged")
	staging.run("down -v", "Removing volume staging_cache")
	s.crash("cache")
	s.expectBrokers("rows")

	// The copy that was imported beside the running project is not its data.
	s.run("down", "")
	s.run("up", "")
	s.expect("cache", "ls /data", "")
}

func TestRenamedServiceKeepsItsHostname(t *testing.T) {
	s := startBrokers(t)
	s.write(strings.Replace(brokers, "queue:", "rabbit:", 1))
	s.run("up --remove-orphans", "")
	s.expect("rabbit", readRows, "rows")
	s.run("rollback", "")
	s.expectBrokers("rows")
}
