// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

const sleeper = `x-app: &app
  image: app:1
  pull_policy: never
  command: [sleep, "1000"]
  stop_signal: SIGKILL
  deploy: {update_config: {monitor: 100ms}}
`

// writeProject writes a Compose file, and returns the start of a command line for it.
func writeProject(t *testing.T, dir, text string) string {
	t.Helper()
	must(t, os.MkdirAll(dir, 0o700))
	harness.WriteFile(t, dir+"/compose.yaml", sleeper+text)
	return "compose -f " + dir + "/compose.yaml "
}

// expectLeft checks the names of all objects of a kind, such as "volume".
func expectLeft(d *harness.Daemon, kind, want string) {
	d.T.Helper()
	names := strings.Fields(d.Docker(kind, "ls", "--format", "{{.Name}}"))
	slices.Sort(names)
	if got := strings.Join(names, " "); got != want {
		d.T.Fatalf("%ss: got %q, want %q", kind, got, want)
	}
}

func awaitNoContainer(d *harness.Daemon) {
	d.T.Helper()
	harness.Eventually(d.T, time.Minute, "no container is left", func() bool { return d.Docker("ps", "-aq") == "" })
}

func TestDownKeepsWhatDockerKeeps(t *testing.T) {
	harness.Parallel(t)
	d, dir := harness.NewSite(t, 1).Nodes[0], filepath.Join(t.TempDir(), "shop")
	const project = `volumes: {data: , dumps: , former: , lent: {external: true}}
services:
  db: {<<: *app, volumes: ["data:/data", "lent:/lent", "./files:/files"]}
  backup: {<<: *app, profiles: [tools], volumes: ["dumps:/dumps"]}
`
	compose := writeProject(t, dir, project+`  old: {<<: *app, volumes: ["former:/data"]}`)
	d.Docker("volume", "create", "lent")
	d.ExpectSatl(0, "", compose+"--profile tools up")
	harness.WriteFile(t, dir+"/files/upload", "kept")
	writeProject(t, dir, project)

	// Another file of the same project, which declares a volume of the first.
	tools := "compose -f " + dir + "/tools.yaml "
	harness.WriteFile(t, dir+"/tools.yaml", `{volumes: {data: }, services: {admin: {image: "app:1", stop_signal: KILL, volumes: ["data:/data:ro"]}}}`)
	d.ExpectSatl(0, "", tools+"up -d")
	d.ExpectSatl(0, "service shop_db is not removed, because it is not in the file", tools+"down -v")
	expectLeft(d, "service", "shop_backup shop_db shop_old")
	expectLeft(d, "volume", "lent shop_data shop_dumps shop_former")

	d.ExpectSatl(0, "service shop_backup is not removed, because it is in no active profile", compose+"down -v")
	expectLeft(d, "service", "shop_backup shop_old")
	expectLeft(d, "volume", "lent shop_dumps shop_former")
	d.ExpectSatl(0, "Keeping volume shop_dumps", compose+"down -v --remove-orphans")
	expectLeft(d, "service", "shop_backup")
	d.ExpectSatl(0, "Removing volume shop_dumps", compose+"--profile * down -v")
	expectLeft(d, "volume", "lent shop_former")
	_, err := os.Stat(dir + "/files/upload")
	must(t, err)
}

// oneService is a project with a service of some name and version.
const oneService = `volumes: {data: }
services: {%s: {<<: *app, volumes: ["data:/data"], environment: {VERSION: "%d"}}}
`

func TestProjectsShareAName(t *testing.T) {
	harness.Parallel(t)
	d, dir := harness.NewSite(t, 1).Nodes[0], t.TempDir()
	wiki := writeProject(t, dir+"/wiki/docker", fmt.Sprintf(oneService, "wiki", 1))
	trial := writeProject(t, dir+"/trial/docker", fmt.Sprintf(oneService, "trial", 1))
	const shared = "two projects share the name docker"

	// Like earlier releases, this records no file.
	d.ExpectSatl(0, "", "stack deploy --detach=false -c "+dir+"/wiki/docker/compose.yaml docker")
	d.ExpectSatl(1, shared, trial+"down -v")
	expectLeft(d, "service", "docker_wiki")
	expectLeft(d, "volume", "docker_data")

	d.ExpectSatl(0, "", wiki+"up")
	for _, command := range []string{"down", "down -v", "down --remove-orphans", "up", "up --remove-orphans"} {
		d.ExpectSatl(1, shared+", in "+dir+"/wiki/docker", trial+command)
	}
	d.ExpectSatl(0, "", trial+"-p trial up")
	d.ExpectSatl(0, "", trial+"-p trial down -v")

	// This one looks like the next version of the wiki.
	writeProject(t, dir+"/trial/docker", fmt.Sprintf(oneService, "wiki", 2))
	d.ExpectSatl(0, "two projects may share", trial+"up")
	d.ExpectSatl(1, shared, trial+"down -v")
	expectLeft(d, "service", "docker_wiki")
	expectLeft(d, "volume", "docker_data")
	d.ExpectSatl(0, "Removing volume docker_data", trial+"-p docker down -v")
}

func TestProjectChangesItsDirectory(t *testing.T) {
	harness.Parallel(t)
	d, dir := harness.NewSite(t, 1).Nodes[0], t.TempDir()
	checkout := func(parent, service string, version int) string {
		return writeProject(t, filepath.Join(dir, parent, "shop"), fmt.Sprintf(oneService, service, version))
	}
	d.ExpectSatl(0, "", checkout("build1", "web", 1)+"up")
	d.ExpectSatl(0, "", checkout("build2", "web", 2)+"up --remove-orphans")
	d.ExpectSatl(0, "Removing service shop_web", checkout("build3", "web", 3)+"down")

	d.ExpectSatl(0, "", checkout("old", "web", 1)+"up")
	must(t, os.Rename(dir+"/old", dir+"/moved"))
	d.ExpectSatl(0, "Removing service shop_web", checkout("moved", "site", 1)+"up --remove-orphans")
	d.ExpectSatl(1, "two projects share the name", checkout("clone", "site", 1)+"down -v")
	must(t, os.RemoveAll(dir+"/moved"))
	d.ExpectSatl(0, "Removing volume shop_data", checkout("clone", "site", 1)+"down -v")

	d.ExpectSatl(0, "", checkout("clone", "site", 1)+"up")
	named := writeProject(t, dir+"/named", "name: shop\n"+fmt.Sprintf(oneService, "worker", 1))
	d.ExpectSatl(0, "", named+"up --remove-orphans")
	d.ExpectSatl(0, "Removing service shop_worker", named+"down")

	d.ExpectSatl(0, "", checkout("clone", "site", 1)+"up")
	broken := writeProject(t, dir+"/clone/shop", "services: [")
	d.ExpectSatl(1, "nothing was removed", broken+"down -v")
	d.ExpectSatl(1, "with --remove-orphans", broken+"down")
	d.ExpectSatl(0, "Removing service shop_site", broken+"down --remove-orphans")
}

func TestPruneKeepsStoppedProject(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	manager, worker := s.Nodes[0], s.Nodes[1]
	compose := writeProject(t, t.TempDir()+"/shop", `volumes: {data: , cache: , slot: {name: "slot-{{.Task.Slot}}"}}
services:
  db:
    <<: *app
    volumes: ["data:/data", "cache:/cache", "slot:/slot"]
    deploy: {update_config: {monitor: 100ms}, placement: {constraints: [node.role==worker]}}
`)
	manager.ExpectSatl(0, "", compose+"up")
	manager.ExpectSatl(0, "", "service scale shop_db=0")
	awaitNoContainer(worker)
	worker.Docker("volume", "create", "unused")
	worker.Docker("volume", "create", "--opt", "mode=0700", "tuned")
	worker.Docker("system", "prune", "-af", "--volumes")
	worker.Docker("image", "inspect", "app:1")
	expectLeft(worker, "volume", "shop_cache shop_data slot-1 tuned unused")
	worker.Docker("volume", "prune", "-af")
	worker.Docker("volume", "rm", "shop_cache")
	expectLeft(worker, "volume", "shop_data slot-1 tuned")

	manager.ExpectSatl(0, "", compose+"down")
	worker.Docker("volume", "prune", "-af")
	expectLeft(worker, "volume", "tuned")
}

func TestStackRemovalKeepsData(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewSite(t, 1).Nodes[0]
	compose := writeProject(t, t.TempDir(), fmt.Sprintf(oneService, "db", 1))
	d.ExpectSatl(0, "", compose+"-p shop up")
	d.ExpectSatl(0, "", compose+"-p shop_2 up")
	d.ExpectSatl(0, "", "stack rm --detach=false shop")
	expectLeft(d, "service", "shop_2_db")
	d.Docker("swarm", "leave", "--force")
	awaitNoContainer(d)
	expectLeft(d, "volume", "shop_2_data shop_data")
	d.Docker("image", "inspect", "app:1")
}

func TestContainerRemovalKeepsData(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("create", "--name", "owner", "-v", "/data", "app:1", "true")
	unnamed := d.Docker("volume", "ls", "-q")
	d.Docker("create", "--name", "borrower", "--volumes-from", "owner", "app:1", "true")
	d.Docker("rm", "-v", "owner")
	d.Docker("container", "prune", "-f")
	expectLeft(d, "volume", unnamed)
	d.Docker("create", "--name", "reader", "-v", unnamed+":/data", "-v", "/scratch", "app:1", "true")
	d.Docker("rm", "-v", "reader")
	expectLeft(d, "volume", unnamed)
}
