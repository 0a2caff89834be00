// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"satld/test/nettest"
)

// wiki is a shell in a copy of testdata/wiki, in which docker reaches one engine and satl another.
type wiki struct {
	*testing.T
	docker, satld *engine
	dir           string
}

func newWiki(t *testing.T, docker, satld *engine) wiki {
	t.Helper()
	if _, err := os.Stat(filepath.Join(scratch, "bin/docker-compose")); err != nil {
		t.Skip("SKIPPED: Docker Compose is not installed")
	}
	w := wiki{t, docker, satld, t.TempDir()}
	nettest.Must(t, os.CopyFS(w.dir, os.DirFS("testdata/wiki")))
	w.run(`mkdir -p "$DOCKER_CONFIG/cli-plugins"; ln -s "$(command -v docker-compose)" "$DOCKER_CONFIG/cli-plugins"
		docker pull -q busybox:1; docker tag busybox:1 wiki/web:1`)
	return w
}

func (w wiki) try(script string) (string, error) {
	script = strings.ReplaceAll(script, "/var/run/docker.sock", w.docker.sock)
	return w.docker.tryWith([]string{"SATL_HOST=unix://" + w.satld.sock}, "sh", "-ec", `cd "$0"; `+script, w.dir)
}

func (w wiki) run(script string) string {
	w.Helper()
	out, err := w.try(script)
	nettest.Must(w, err)
	return out
}

func (w wiki) expect(script, want string) {
	w.Helper()
	if got := w.run(script); got != want {
		w.Errorf("%s: %q, want %q", script, got, want)
	}
}

// follow runs the commands of a section of the guide, and returns all that they print.
func (w wiki) follow(section string) string {
	w.Helper()
	return w.run("exec 2>&1\n" + strings.Join(documented(w.T, "../../docs/guides/from-docker-compose.md", section), "\n"))
}

// TestComposeMove moves a project from Docker to satld and back, with the commands of docs/guides/from-docker-compose.md.
func TestComposeMove(t *testing.T) {
	if _, err := exec.LookPath("dockerd"); err != nil && skipReason == "" {
		t.Skip("SKIPPED: dockerd is not installed")
	}
	t.Parallel()
	w := newWiki(t, startEngine(t, "dockerd"), startEngine(t, "satld"))
	const show = ` compose exec -T web sh -c 'echo $(ls -A /data; stat -c "%u:%g %a" /data /data/page /sessions/s; cat /data/link /files/f /sessions/s)'`
	const owners = " 70:71 750 70:71 600 70:71 644 "
	w.run(`docker compose up -d --wait
		docker compose exec -T web sh -ec 'cd /data; echo old | tee page .gone /files/f /sessions/s; ln page link
			chown 70:71 . page /sessions/s; chmod 750 .; chmod 600 page'`)

	w.follow("Prepare")
	if _, err := w.try("satl import --from unix:///var/run/docker.sock --all-volumes"); err == nil || !strings.Contains(err.Error(), "in use by wiki-web-1") {
		t.Errorf("the import of a running project: %v, want a refusal", err)
	}
	if out := w.follow("Copy the data"); !strings.Contains(out, "unnamed volume at /sessions") {
		t.Errorf("the import does not name the volume that it leaves:\n%s", out)
	}
	w.run(`sed -i 's,- /sessions,- sessions:/sessions,' compose.yaml; echo '  sessions:' >>compose.yaml`)
	w.follow("Keep an anonymous volume")
	w.follow("Start on satld")
	w.expect("satl"+show, ".gone link page"+owners+"old old old")
	w.expect("docker ps -aq", "")
	if page, err := w.satld.try("busybox", "wget", "-qO-", "http://"+uplink+":8080/page"); err != nil || page != "old" {
		t.Errorf("the published port answers %q, %v", page, err)
	}

	w.run(`satl compose exec -T web sh -ec 'rm /data/.gone; echo new | tee /data/page /files/f /sessions/s'`)
	w.follow("Go back")
	w.expect("docker"+show, "link page"+owners+"new new new")

	// The copies belong to the project, and can be made again after its containers are gone.
	w.run("docker compose down; satl compose down -v")
	w.expect("satl volume ls -q", "")
	w.expect("satl import --from unix:///var/run/docker.sock --all-volumes | sort", "volume wiki_data\nvolume wiki_sessions")
}

// TestComposeNamesOfTasks checks that tools find tasks as containers of Docker Compose, which itself leaves them alone.
func TestComposeNamesOfTasks(t *testing.T) {
	t.Parallel()
	satld := startEngine(t, "satld")
	w := newWiki(t, satld, satld)
	w.run("satl compose up --resolve-image never")
	const tasks = "docker ps -q --no-trunc -f is-task=true"
	id := w.run(tasks)
	w.expect(tasks+" -f label=com.docker.compose.project=wiki -f label=com.docker.compose.service=web -f 'name=^/wiki-web-1$'", id)
	w.expect("docker logs wiki-web-1; docker inspect -f '{{.Id}}' wiki-web-1", id)
	w.expect("docker events --since 1 --until 0s -f event=start -f label=com.docker.compose.project=wiki --format '{{.Actor.ID}}'", id)
	w.expect("docker exec wiki-web-1 sh -c 'echo here >/data/page; wget -qO- http://wiki-web-1/page'", "here")

	w.expect("docker compose ps -aq; docker compose ls -aq", "")
	w.run("docker compose stop; docker compose restart; docker compose rm -fs; docker compose down --remove-orphans")
	w.expect(tasks, id)

	// A project of Docker Compose with the same name gets its own container, and the name with it.
	w.run(`echo 'services: {web: {image: "busybox:1", command: sleep 999, network_mode: none}}' >other.yaml
		docker compose -p wiki -f other.yaml up -d --remove-orphans`)
	w.expect("docker inspect -f '{{.Name}}' wiki-web-1", "/wiki-web-1")
	w.run("docker compose -p wiki down -t 0 --remove-orphans")
	w.expect(tasks, id)
}
