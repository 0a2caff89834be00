// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/pkg/jsonmessage"

	"satld/internal/host/mounttable"
	"satld/test/buildclient"
	"satld/test/e2e/internal/harness"
)

// docker build without and with buildx.
func TestBuild(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	for _, test := range []struct {
		name string
		run  func(t *testing.T, d *harness.Daemon, dir string)
	}{{"cache", buildTwice}, {"dockerignore", buildIgnoring}, {"failure", buildFails}, {"interrupt", buildInterrupted}, {"buildx", buildWithSession}} {
		t.Run(test.name, func(t *testing.T) { test.run(t, d.ForTest(t), t.TempDir()) })
	}
}

func buildTwice(t *testing.T, d *harness.Daemon, dir string) {
	harness.WriteFile(t, filepath.Join(dir, "data"), "one\n")
	harness.WriteFile(t, filepath.Join(dir, "Dockerfile"), `FROM app:1 AS first
ARG WHO=nobody
RUN echo $WHO > /who
FROM app:1
COPY --from=first /who /who
COPY data /srv/
WORKDIR /srv
CMD ["cat", "/who", "data"]
`)
	build := func() string {
		t.Helper()
		return d.Docker("build", "-t", "built:1", "--build-arg", "WHO=me", dir)
	}
	if out := build(); strings.Contains(out, "Using cache") || !strings.HasSuffix(out, "Successfully tagged built:1") {
		t.Errorf("first build: %s", out)
	}
	if got := d.Docker("run", "--rm", "built:1"); got != "me\none" {
		t.Errorf("the image prints %q", got)
	}
	id := d.Inspect("image", "built:1")["Id"]
	if out := build(); strings.Count(out, "Using cache") != 5 || d.Inspect("image", "built:1")["Id"] != id {
		t.Errorf("unchanged build: %s", out)
	}
	harness.WriteFile(t, filepath.Join(dir, "data"), "two\n")
	build()
	if got := d.Docker("run", "--rm", "built:1"); got != "me\ntwo" {
		t.Errorf("after a change the image prints %q", got)
	}
	d.Docker("rmi", "built:1")
	d.Docker("image", "prune", "-f")
	if got := d.Docker("images", "-aq", "-f", "dangling=true"); got != "" {
		t.Errorf("images are left: %s", got)
	}
}

// The client sends the Dockerfile and .dockerignore even if they are ignored. A Dockerfile outside of the context
// gets a new name in each build.
func buildIgnoring(t *testing.T, d *harness.Daemon, dir string) {
	outside := filepath.Join(t.TempDir(), "Dockerfile")
	for _, path := range []string{outside, filepath.Join(dir, "Dockerfile")} {
		harness.WriteFile(t, path, "FROM app:1\nCOPY . /src\n")
	}
	harness.WriteFile(t, filepath.Join(dir, "data"), "one\n")
	harness.WriteFile(t, filepath.Join(dir, ".dockerignore"), "*\n!data\n")
	id := d.Docker("build", "-q", dir)
	if got := d.Docker("run", "--rm", id, "ls", "-A", "/src"); got != "data" {
		t.Errorf("the image has the files %q", got)
	}
	if again := d.Docker("build", "-q", "-f", outside, dir); again != id {
		t.Errorf("the same Dockerfile in another place made %s, not %s", again, id)
	}
}

func buildFails(t *testing.T, d *harness.Daemon, dir string) {
	harness.WriteFile(t, filepath.Join(dir, "Dockerfile"), "FROM app:1\nRUN echo last words >&2; exit 3\n")
	out, stderr, err := d.Try("build", "-t", "failed:1", dir)
	if err == nil || !strings.Contains(out, "last words") || !strings.Contains(out, "Dockerfile:2") || !strings.Contains(stderr, "returned a non-zero code: 3") {
		t.Errorf("%v\n%s\n%s", err, out, stderr)
	}
	d.Refused("No such image", "image", "inspect", "failed:1")
	checkNoBuild(t, d)
}

func buildInterrupted(t *testing.T, d *harness.Daemon, dir string) {
	harness.WriteFile(t, filepath.Join(dir, "Dockerfile"), "FROM app:1\nRUN sleep 600\n")
	cmd, _ := startDocker(d, "build", dir)
	harness.Eventually(t, 20*time.Second, "the step runs", func() bool { return buildSteps(t, d) == 1 })
	if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // it was interrupted
	harness.Eventually(t, 20*time.Second, "the step is removed", func() bool { return buildSteps(t, d) == 0 })
	checkNoBuild(t, d)
}

// buildSteps returns how many steps run.
func buildSteps(t *testing.T, d *harness.Daemon) int {
	t.Helper()
	running, err := os.ReadDir(filepath.Join(d.State, "builds", "solver", "steps"))
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	return len(running)
}

// TestBuildAfterCrash kills the daemon during a build. The next one removes what is left and keeps the cache.
func TestBuildAfterCrash(t *testing.T) {
	harness.Parallel(t)
	d, dir := harness.Loaded(t), t.TempDir()
	harness.WriteFile(t, filepath.Join(dir, "Dockerfile"), "FROM app:1\nRUN echo kept > /kept\nRUN sleep 6017\n")
	other := buildclient.Build{Socket: d.Sock, Dir: t.TempDir(), Name: "other:1"}
	harness.WriteFile(t, filepath.Join(other.Dir, "Dockerfile"), "FROM app:1\nCOPY data /\n")
	harness.WriteFile(t, filepath.Join(other.Dir, "data"), "old")
	if _, err := other.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	cmd, _ := startDocker(d, "build", dir)
	harness.Eventually(t, 20*time.Second, "the second step runs", func() bool {
		out, _ := exec.Command("pgrep", "-f", "^sleep 6017$").Output() // other tests sleep too
		return len(out) > 0 && buildSteps(t, d) == 1
	})
	d.Kill()
	_ = cmd.Wait() // the connection is lost
	// A transfer that the crash interrupts has replaced a file of a context, but not its checksum.
	mountBuildDatasets(t, d)
	received, err := filepath.Glob(filepath.Join(d.State, "builds", "*", "*", "data"))
	if err != nil || len(received) == 0 {
		t.Fatalf("satld has not kept the context: %v", err)
	}
	for _, path := range append(received, filepath.Join(other.Dir, "data")) {
		harness.WriteFile(t, path, "newer")
		if err := os.Chtimes(path, time.Time{}, time.Unix(1e9, 0)); err != nil {
			t.Fatal(err)
		}
	}
	d.Start()
	if left, err := mounttable.MountedBelow(filepath.Join(d.State, "builds")); err != nil || len(left) > 0 || buildSteps(t, d) > 0 {
		t.Errorf("left by the killed daemon: mounts %v, %d steps, %v", left, buildSteps(t, d), err)
	}
	harness.WriteFile(t, filepath.Join(dir, "Dockerfile"), "FROM app:1\nRUN echo kept > /kept\nRUN cat /kept\n")
	if out := d.Docker("build", dir); strings.Count(out, "Using cache") < 1 || !strings.Contains(out, "\nkept\n") {
		t.Errorf("build after the crash: %s", out)
	}
	if _, err := other.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := d.Docker("run", "--rm", other.Name, "cat", "/data"); got != "newer" {
		t.Errorf("after an interrupted transfer, the image has %q", got)
	}
	checkNoBuild(t, d)
}

// mountBuildDatasets mounts the roots of builds that are ZFS datasets. satld mounts one only while a build uses it.
func mountBuildDatasets(t *testing.T, d *harness.Daemon) {
	t.Helper()
	list, err := exec.Command("zfs", "list", "-rH", "-o", "name,mounted,mountpoint", d.State).Output()
	if err != nil {
		return // the state directory is not on ZFS
	}
	for line := range strings.Lines(string(list)) {
		name, _, unmounted := strings.Cut(line, "\tno\t"+d.State+"/builds/")
		if !unmounted {
			continue
		}
		if out, err := exec.Command("zfs", "mount", name).CombinedOutput(); err != nil {
			t.Fatalf("mount %s: %v: %s", name, err, out)
		}
	}
}

// buildWithSession builds as buildx does, and then as docker 20.10.
func buildWithSession(t *testing.T, d *harness.Daemon, dir string) {
	harness.WriteFile(t, filepath.Join(dir, "data"), "data\n")
	harness.WriteFile(t, filepath.Join(dir, "Dockerfile"), `FROM app:1
RUN --mount=type=secret,id=s cat /run/secrets/s > /secret
COPY data /data
CMD ["cat", "/data", "/secret"]
`)
	b := buildclient.Build{Socket: d.Sock, Dir: dir, Name: "session:1", Secrets: map[string][]byte{"s": []byte("secret")}}
	id, err := b.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if id != d.Inspect("image", "session:1")["Id"] {
		t.Errorf("the build returned %s", id)
	}
	if got := d.Docker("run", "--rm", "session:1"); got != "data\nsecret" {
		t.Errorf("the image prints %q", got)
	}

	if got, err := b.RunAsDocker20(t.Context(), nil); err != nil || got != id {
		t.Errorf("docker 20.10 built %s, %v, want %s", got, err, id)
	}
	archive, err := exec.Command("tar", "-C", dir, "-cf", "-", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	b.Name = "archive:1"
	if got, err := b.RunAsDocker20(t.Context(), bytes.NewReader(archive)); err != nil || got != d.Inspect("image", "archive:1")["Id"] {
		t.Errorf("docker 20.10 built %s from an archive, %v", got, err)
	}
	harness.WriteFile(t, filepath.Join(dir, "Dockerfile"), "FROM app:1\nRUN exit 3\n")
	_, err = b.RunAsDocker20(t.Context(), nil)
	var message *jsonmessage.JSONError
	if !errors.As(err, &message) || message.Code != 3 || !strings.Contains(message.Message, "Dockerfile:2") {
		t.Errorf("a failed step is reported to docker 20.10 as %v", err)
	}
	checkNoBuild(t, d)
}

// checkNoBuild checks that a build has left no containers.
func checkNoBuild(t *testing.T, d *harness.Daemon) {
	t.Helper()
	if got := d.Docker("ps", "-a"); strings.Count(got, "\n") > 0 {
		t.Errorf("containers are left:\n%s", got)
	}
}
