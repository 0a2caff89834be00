// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: the images are made of Debian's packages.

package health

import (
	"archive/tar"
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"satld/test/e2e/internal/harness"
	"satld/test/nettest"
)

// These tests hide the names of their images, programs and users, because no verdict may depend on one.
const (
	disguisedImage = "thing:1"
	ownRetries     = 3
)

// loadDisguised starts a daemon that has the image in an archive as disguisedImage. The scripts are added to its /opt,
// and "start" is its command.
func loadDisguised(t *testing.T, archive func() (string, error), scripts map[string]string) *harness.Daemon {
	t.Helper()
	harness.RequireTools(t)
	path, err := archive()
	harness.SkipWithoutPackages(t, err)
	img, err := tarball.ImageFromPath(path, nil)
	nettest.Must(t, err)

	files := fstest.MapFS{}
	for name, text := range scripts {
		files["opt/"+name] = &fstest.MapFile{Data: []byte("#!/bin/sh\n" + text + "\n"), Mode: 0o755}
	}
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	nettest.Must(t, w.AddFS(files))
	nettest.Must(t, w.Close())
	img, err = mutate.AppendLayers(img, static.NewLayer(layer.Bytes(), types.DockerUncompressedLayer))
	nettest.Must(t, err)
	file, err := img.ConfigFile()
	nettest.Must(t, err)
	config := file.Config
	config.Entrypoint, config.Cmd, config.ExposedPorts = nil, []string{"/opt/start"}, nil
	config.Env = slices.DeleteFunc(config.Env, func(kv string) bool { return !strings.HasPrefix(kv, "PATH=") })
	img, err = mutate.Config(img, config)
	nettest.Must(t, err)

	path = filepath.Join(t.TempDir(), "image.tar")
	nettest.Must(t, tarball.WriteToFile(path, harness.Tag(disguisedImage), img))
	d := harness.NewDaemon(t)
	d.Docker("load", "-q", "-i", path)
	return d
}

// startWithData creates a single replica with a volume and the preset, and returns its container once that is healthy.
func startWithData(d *harness.Daemon, name, image, probe string, flags ...string) (id string) {
	d.T.Helper()
	usual := []string{"service", "create", "-d", "--no-resolve-image", "--name", name, "--preset", "production",
		"--mount", "source=" + name + ",target=/data", "--stop-grace-period", "1s", "--health-cmd", probe,
		"--health-interval", "1s", "--health-timeout", "30s", "--health-retries", strconv.Itoa(ownRetries)}
	out, code := d.Satl(slices.Concat(usual, flags, []string{image})...)
	if code != 0 {
		d.T.Fatalf("create %s: %s", name, out)
	}
	return d.AwaitTask(2*time.Minute, name, "running", isRunning).Status.ContainerStatus.ContainerID
}

func isRunning(t harness.Task) bool { return !harness.NotRunning(t) }

// awaitOutlasts waits until a container has failed far more probes than its retries, and returns the last output.
func awaitOutlasts(d *harness.Daemon, id string) (output string) {
	d.T.Helper()
	c := d.AwaitContainer(2*time.Minute, id, "failing for long", func(c container.InspectResponse) bool {
		return !c.State.Running || c.State.Health.FailingStreak >= 4*ownRetries
	})
	h := c.State.Health
	if !c.State.Running {
		d.T.Fatalf("the task was stopped after %d failures: %s", h.FailingStreak, h.Log[len(h.Log)-1].Output)
	}
	return h.Log[len(h.Log)-1].Output
}

// expectOnlyTask checks that a container becomes healthy, and that its service has never had another one.
func expectOnlyTask(d *harness.Daemon, service, id string) {
	d.T.Helper()
	d.AwaitHealth(2*time.Minute, id, container.Healthy)
	d.AwaitTask(time.Minute, service, "running", isRunning) // the manager hears of it after the node
	if tasks := d.Tasks(service); len(tasks) != 1 || !isRunning(tasks[0]) {
		d.T.Errorf("tasks of %s: %+v, want only the first", service, tasks)
	}
}

func TestRejectingDatabaseIsKept(t *testing.T) {
	harness.Parallel(t)
	d := loadDisguised(t, harness.PostgresImage, map[string]string{
		"start": `ln -s "$(which postgres)" /tmp/keeper; chown web /data
			su -m web -c 'initdb -N -A trust -U app /data/db'
			while :; do su -m web -c '/tmp/keeper -D /data/db -k /tmp'; done`,
		"ask": `exec pg_isready -h 127.0.0.1 "$@"`,
		// A smart shutdown rejects new sessions for as long as an old one lasts.
		"reject": `psql -h /tmp -U app template1 -c "\! kill $(head -1 /data/db/postmaster.pid); until [ -e /tmp/accept ]; do sleep 1; done"`,
	})
	for _, user := range []string{"nc", "app"} {
		id := startWithData(d, user, disguisedImage, "/opt/ask -U "+user)
		d.Docker("exec", "-d", id, "/opt/reject")
		if output := awaitOutlasts(d, id); !strings.Contains(output, "rejecting connections") {
			t.Errorf("-U %s: the probe printed %q", user, output)
		}
		d.Docker("exec", id, "touch", "/tmp/accept")
		expectOnlyTask(d, user, id)
	}
}

// TestCrashRecoveryIsAwaited has a server that does not listen while it replays its log.
func TestCrashRecoveryIsAwaited(t *testing.T) {
	harness.Parallel(t)
	d := loadDisguised(t, harness.MariaDBImage, map[string]string{
		"start": `ln -s /usr/sbin/mariadbd /tmp/keeper; chown web /data
			set -- /tmp/keeper --no-defaults --user=web --datadir=/data --socket=/tmp/socket --pid-file=/tmp/pid --skip-grant-tables \
				--innodb-log-file-size=1G --innodb-buffer-pool-size=1G --innodb-max-dirty-pages-pct=99
			"$@" --bootstrap </dev/null
			while :; do "$@"; done`,
		"ask": `exec mariadb -h 127.0.0.1 -Ne "$1"`,
	})
	id := startWithData(d, "store", disguisedImage, "/opt/ask 'select 1'")
	query := func(sql string) string { return d.Docker("exec", id, "/opt/ask", sql) }
	const rows = "1500000"
	// The first row turns off the bulk insert, which writes little to the log.
	query(`create database d; use d; create table t (n int primary key, text char(200));
		insert into t values (1, ''); insert into t select seq, repeat('x', 200) from seq_2_to_` + rows)

	// The limit makes the recovery outlast the retries on any machine.
	d.Docker("update", "--cpus", "0.05", id)
	d.Docker("exec", id, "sh", "-c", "kill -9 $(cat /tmp/pid)")
	if output := awaitOutlasts(d, id); !strings.Contains(output, "Can't connect") {
		t.Errorf("the probe printed %q", output)
	}
	awaitStatus(d, "store", "satld waits about 5m for it to recover, because it")
	d.Docker("update", "--cpus", "1", id)
	expectOnlyTask(d, "store", id)
	if got := query("select count(*) from d.t"); got != rows {
		t.Errorf("%s rows, want %s", got, rows)
	}
	if _, log, err := d.Try("logs", id); err != nil || !strings.Contains(log, "Starting crash recovery") {
		t.Errorf("the server has not recovered from a crash: %v\n%s", err, log)
	}
}

// TestDeadServerWithDataIsReplaced has a first process that outlives its server.
func TestDeadServerWithDataIsReplaced(t *testing.T) {
	harness.Parallel(t)
	d := loadDisguised(t, harness.NginxImage, map[string]string{
		"start": `ln -s /usr/sbin/nginx /tmp/keeper; /tmp/keeper -e stderr & exec sleep 86400`,
		"ask":   `exec wget -qO /dev/null 127.0.0.1 2>/dev/null`,
	})
	id := startWithData(d, "site", disguisedImage, "/opt/ask")
	d.Docker("exec", id, "sh", "-c", "kill $(cat /run/nginx.pid)")
	expectReplacedAfterRetries(d, "site")
}

// expectReplacedAfterRetries waits for a failed task. The preset's minutes would be hundreds of failures.
func expectReplacedAfterRetries(d *harness.Daemon, service string) {
	d.T.Helper()
	failed := d.AwaitTask(2*time.Minute, service, "failed", harness.Failed)
	var failures int
	if _, err := fmt.Sscanf(failed.Status.Err, "unhealthy: %d", &failures); err != nil || failures > 4*ownRetries {
		d.T.Errorf("want about %d failures, got: %s", ownRetries, failed.Status.Err)
	}
	d.AwaitTask(2*time.Minute, service, "running", isRunning)
}

func TestMisspelledProbeIsRolledBack(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	startWithData(d, "store", "app:1", "true")
	d.ExpectSatl(0, "ture is not in the image", "service update -d --health-cmd ture store")
	expectReplacedAfterRetries(d, "store")
	d.AwaitUpdate(time.Minute, "store", "rollback_completed")
}

func TestEntrypointInstallsProbe(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	out, code := d.Satl("service", "create", "-d", "--no-resolve-image", "--name", "store", "--preset", "production", "--mount", "source=data,target=/data",
		"--stop-grace-period", "1s", "--health-cmd", "late", "--health-interval", "1s", "--health-timeout", "30s", "--health-retries", "100",
		"app:1", "sh", "-c", `until [ -e /tmp/install ]; do sleep 1; done; echo '#!/bin/sh' >/tmp/late; chmod +x /tmp/late; mv /tmp/late /bin; exec /app`)
	if code != 0 || !strings.Contains(out, "late is not in the image") {
		t.Fatalf("exit code %d, want 0 and a warning:\n%s", code, out)
	}
	harness.Eventually(t, time.Minute, "the task's process runs", func() bool { return d.Docker("ps", "-q") != "" })
	id := d.AwaitProbes(time.Minute, d.OnlyContainer("store").ID, 2).ID
	d.Docker("exec", id, "touch", "/tmp/install")
	d.AwaitTask(time.Minute, "store", "running", isRunning)
	expectOnlyTask(d, "store", id)
}

// awaitStatus waits until the status of a service has a text.
func awaitStatus(d *harness.Daemon, service, want string) {
	d.T.Helper()
	harness.Eventually(d.T, time.Minute, "the status says: "+want, func() bool {
		out, _ := d.Satl("status", service)
		return strings.Contains(strings.Join(strings.Fields(out), " "), want)
	})
}

// The probe starts Python, and so uses more CPU time than a recovery has to.
func TestIdleServerWithDataIsReplaced(t *testing.T) {
	harness.Parallel(t)
	d := loadDisguised(t, harness.SiteImage, map[string]string{
		"start": `cat >/tmp/shop.py <<END
import os, time
def app(env, respond):
    while os.path.exists("/tmp/hangs"): time.sleep(1)
    respond("503 Service Unavailable" if os.path.exists("/tmp/unavailable") else "200 OK", [])
    return []
END
			exec python3 -m gunicorn --chdir /tmp --timeout 0 -b :80 shop:app`,
		"ask": `python3 -c 'sum(range(5000000))'; exec wget -qO /dev/null 127.0.0.1`,
	})
	faults := []string{"hangs", "unavailable"}
	for _, fault := range faults {
		id := startWithData(d, fault, disguisedImage, "/opt/ask", "--health-timeout", "3s")
		d.Docker("exec", id, "touch", "/tmp/"+fault)
		awaitStatus(d, fault, "satld waits about 5m for it to recover")
	}
	for _, fault := range faults {
		failed := d.AwaitTask(90*time.Second, fault, "failed", harness.Failed)
		if !strings.Contains(failed.Status.Err, "uses neither the CPU nor the disk") {
			t.Errorf("%s: %s", fault, failed.Status.Err)
		}
		d.AwaitTask(time.Minute, fault, "running", isRunning)
	}
}

// TestSlowReplayIsAwaited has a server that listens while it replays its log, with too little CPU time to count as busy by that.
func TestSlowReplayIsAwaited(t *testing.T) {
	harness.Parallel(t)
	d := loadDisguised(t, harness.PostgresImage, map[string]string{
		"start": `ln -s "$(which postgres)" /tmp/keeper; chown web /data
			su -m web -c 'initdb -N -A trust -U app /data/db'
			exec su -m web -c '/tmp/keeper -D /data/db -k /tmp -c max_wal_size=4GB -c checkpoint_timeout=1h'`,
		"ask": `exec pg_isready -h 127.0.0.1 -U app`,
	})
	id := startWithData(d, "store", disguisedImage, "/opt/ask")
	psql := []string{"exec", id, "psql", "-h", "/tmp", "-U", "app", "template1", "-Atc"}
	const rows = "4000000"
	d.Docker(append(psql, "create table t (n int primary key); insert into t select generate_series(1, "+rows+")")...)

	writer := d.Docker(append(psql, "select pid from pg_stat_activity where backend_type = 'background writer'")...)
	d.Docker("exec", id, "sh", "-c", "kill -9 "+writer)
	d.Docker("update", "--cpus", "0.02", id)
	awaitStatus(d, "store", "satld waits about 5m for it to recover, because it uses the CPU")
	slowedDown := time.Now()
	c := d.AwaitContainer(3*time.Minute, id, "failing for longer than an idle task may", func(c container.InspectResponse) bool {
		log := c.State.Health.Log
		return !c.State.Running || c.State.Health.FailingStreak == 0 || log[len(log)-1].Start.Sub(slowedDown) > time.Minute
	})
	if !c.State.Running || c.State.Health.FailingStreak == 0 {
		t.Fatalf("running: %t, after %d failures; want a recovery that lasts", c.State.Running, c.State.Health.FailingStreak)
	}
	d.Docker("update", "--cpus", "1", id)
	expectOnlyTask(d, "store", id)
	if got := d.Docker(append(psql, "select count(*) from t")...); got != rows {
		t.Errorf("%s rows, want %s", got, rows)
	}
}
