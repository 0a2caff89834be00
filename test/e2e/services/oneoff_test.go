// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"context"
	"crypto/rand"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// oneOff is a running `satl service run`.
type oneOff struct {
	*exec.Cmd
	t   *testing.T
	in  io.Writer
	out testutil.Buffer
}

func newOneOff(d *harness.Daemon, script string) *oneOff {
	ctx, cancel := context.WithTimeout(d.T.Context(), testutil.Scaled(15*time.Second))
	d.T.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, filepath.Join(harness.Bin, "satl"), "-H", "unix://"+d.Sock, "service", "run", "shop_db", "sh", "-c", script)
	return &oneOff{Cmd: cmd, t: d.T}
}

// startOneOff runs a script with an open pipe as its input, and waits until it prints "ready".
func startOneOff(d *harness.Daemon, script string) *oneOff {
	d.T.Helper()
	o := newOneOff(d, script)
	o.Stdout, o.Stderr = &o.out, &o.out
	var err error
	o.in, err = o.StdinPipe()
	o.must(err)
	o.must(o.Start())
	o.await("ready")
	return o
}

func (o *oneOff) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *oneOff) send(text string) {
	o.t.Helper()
	_, err := io.WriteString(o.in, text)
	o.must(err)
}

func (o *oneOff) await(text string) {
	o.t.Helper()
	defer func() {
		if o.t.Failed() {
			o.t.Log(o.out.String())
		}
	}()
	harness.Eventually(o.t, 30*time.Second, "the command prints "+text, func() bool { return strings.Contains(o.out.String(), text) })
}

func (o *oneOff) exits(code int) {
	o.t.Helper()
	if err := o.Wait(); o.ProcessState.ExitCode() != code {
		o.t.Errorf("satl ends with %v, want exit code %d:\n%s", err, code, o.out.String())
	}
}

// The client talks to the manager, and the database has its volume on the worker.
func TestServiceRun(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	manager, worker := s.Nodes[0], s.Nodes[1]
	own, away := harness.Node(t, manager), harness.Node(t, worker)
	manager.Docker("network", "create", "-d", "overlay", "private")
	manager.CreateFromText("secret", "password", "sesame")
	manager.CreateFromText("config", "settings", "fast")
	manager.Docker("node", "update", "--availability", "pause", own)
	manager.Docker("service", "create", "-d", "--name", "shop_db", "--label", "com.docker.stack.namespace=shop", "--hostname", "db",
		"--network", "name=private,alias=db", "--endpoint-mode", "dnsrr", "--secret", "password", "--config", "settings", "-e", "A=a", "-e", "B=b",
		"--stop-grace-period", "1s", "--container-label", "traefik.enable=true", harness.ProbePath, harness.ProbePort, "-p", "mode=host,published=8080,target=80",
		"--mount", "source=data,target=/data", "--mount", "target=/scratch", "app:1", "sh", "-c", "echo rows >/data/table; exec /app")
	harness.Eventually(t, 60*time.Second, "the database runs", func() bool { return len(manager.Running("shop_db")) == 1 })
	manager.Docker("node", "update", "--availability", "active", own)
	task, volumes := manager.Running("shop_db")[0], worker.Docker("volume", "ls", "-q")

	step := func(name string, do func(t *testing.T)) {
		t.Run(name, func(sub *testing.T) {
			manager.T, worker.T = sub, sub
			defer func() { manager.T, worker.T = t, t }()
			do(sub)
			harness.Eventually(sub, 60*time.Second, "no container is left", func() bool {
				return manager.Docker("ps", "-aqf", "label=satl.run")+worker.Docker("ps", "-aqf", "label=satl.run") == ""
			})
		})
	}
	expect := func(code int, want string, args ...string) {
		manager.T.Helper()
		if out, got := manager.Satl(append([]string{"service", "run"}, args...)...); got != code || !strings.Contains(out, want) {
			manager.T.Errorf("%q exits with %d, want %d and %q:\n%s", args, got, code, want, out)
		}
	}

	step("settings", func(t *testing.T) {
		expect(7, "a {{.X}} web /var sesamefastrows", "--rm", "-it", "-e", "B={{.X}}", "-u", "web", "-w", "/var", "--entrypoint", "sh -c", "shop_db", "--",
			"echo $A $B $(id -un) $PWD $(cat /run/secrets/password /settings /data/table); exit 7")
		file := filepath.Join(t.TempDir(), "compose.yaml")
		harness.WriteFile(t, file, "name: shop\nservices: {db: {image: 'app:1', volumes: ['data:/data']}}\nvolumes: {data: {external: true}}\n")
		manager.ExpectSatl(0, "rows", "compose -f "+file+" run --rm --no-deps -T db cat /data/table")
		manager.ExpectSatl(125, "no such service: web", "compose -f "+file+" run web true")
	})
	step("errors", func(*testing.T) {
		expect(127, "missing", "shop_db", "missing")
		expect(127, "missing", "--no-init", "shop_db", "missing")
		expect(126, harness.BySystem("permission denied", "Permission denied"), "shop_db", "/etc/passwd")
		expect(125, "stranger", "-u", "stranger", "shop_db", "true")
		expect(125, "not found", "other", "true")
		expect(125, "has its data on node", "--node", own, "shop_db", "true")
		expect(125, "name a command", "shop_db")
		worker.ExpectSatl(125, "not a swarm manager", "service run shop_db true")
	})
	step("streams", func(t *testing.T) {
		dump := make([]byte, 64<<20)
		rand.Read(dump)
		out, stderr, err := manager.Client(filepath.Join(harness.Bin, "satl"), dump, "service", "run", "shop_db", "sh", "-c", "cat; echo done >&2")
		if err != nil || out != string(dump) || stderr != "done\n" {
			t.Errorf("got %d of %d bytes, stderr %q, error %v", len(out), len(dump), stderr, err)
		}
	})
	step("terminal", func(*testing.T) {
		o := newOneOff(manager, `stty size; until [ "$(stty size)" = "40 120" ]; do sleep 0.1; done; echo resized; exec /bin/awk '{ print "got", $0 }'`)
		terminal, err := pty.StartWithSize(o.Cmd, &pty.Winsize{Rows: 30, Cols: 100})
		o.must(err)
		defer terminal.Close()
		o.in = terminal
		go func() { _, _ = io.Copy(&o.out, terminal) }()
		o.await("30 100")
		o.must(pty.Setsize(terminal, &pty.Winsize{Rows: 40, Cols: 120}))
		o.await("resized")
		o.send("\x1ahello\r") // Ctrl-Z must not leave it suspended
		o.await("got hello")
		o.send("\x03")
		o.exits(130)
	})
	step("signals", func(*testing.T) {
		o := startOneOff(manager, `trap "echo caught" INT; echo ready; while :; do sleep 0.1; done`)
		harness.Signal(o.t, o.Process.Pid, syscall.SIGINT)
		o.await("caught")
		harness.Signal(o.t, o.Process.Pid, syscall.SIGINT)
		o.exits(137)
	})
	step("no traffic", func(t *testing.T) {
		lookup := func() string {
			return worker.Docker("exec", task.Status.ContainerStatus.ContainerID, "sh", "-c", "for n in db shop_db tasks.shop_db; do nslookup -type=a $n.; done")
		}
		before := lookup()
		o := startOneOff(manager, "wget -qO- shop_db/health && wget -qO- db/health && echo ready; read a")
		if after := lookup(); after != before {
			t.Errorf("names resolve to\n%s\nwant\n%s", after, before)
		}
		if got := worker.Docker("ps", "-f", "label=satl.run", "--format", "{{.Labels}} {{.Ports}}"); got != "satl.run=shop_db" {
			t.Errorf("labels and ports: %s", got)
		}
		manager.ExpectSatl(0, "healthy", "status shop_db")
		o.send("\n")
		o.exits(0)
	})
	// It survives SIGTERM, so it would see a false end of its input.
	const restore = `trap "" TERM; echo ready; cat; echo half >/data/table`
	step("client is killed", func(*testing.T) {
		o := startOneOff(manager, restore)
		o.must(o.Process.Signal(os.Kill))
		o.exits(-1)
	})
	for i, name := range []string{"manager", "worker"} {
		step(name+" is killed", func(*testing.T) {
			o := startOneOff(manager, restore)
			s.Nodes[i].Kill()
			o.exits(125)
			o.await("lost the connection")
			s.Nodes[i].Start()
		})
	}
	if tasks := manager.Running("shop_db"); len(tasks) != 1 || tasks[0].ID != task.ID {
		t.Errorf("the service's task was replaced: %+v", tasks)
	}
	if now := worker.Docker("volume", "ls", "-q"); now != volumes {
		t.Errorf("volumes:\n%s\nwant\n%s", now, volumes)
	}
	step("no replicas", func(t *testing.T) {
		manager.Docker("service", "scale", "-d", "shop_db=0")
		harness.Eventually(t, 60*time.Second, "the task is gone", func() bool { return len(manager.Tasks("shop_db")) == 0 })
		expect(0, "rows", "shop_db", "cat", "/data/table")
	})
	step("directory", func(t *testing.T) {
		dir := t.TempDir()
		file := filepath.Join(dir, "compose.yaml")
		harness.WriteFile(t, file, `{name: blog, services: {db: {image: "app:1", volumes: ["./data:/data"], environment: ["NODE={{.Node.ID}}"]}}}`)
		manager.Docker("node", "update", "--availability", "pause", own)
		manager.ExpectSatl(0, "", "compose -f "+file+" up -d")
		harness.Eventually(t, 60*time.Second, "the task runs", func() bool { return len(manager.Running("blog_db")) == 1 })
		manager.Docker("node", "update", "--availability", "active", own)
		expect(0, away, "blog_db", "sh", "-c", "touch /data/table && echo $NODE")
		if err := os.RemoveAll(filepath.Join(dir, "data")); err != nil {
			t.Fatal(err)
		}
		expect(125, dir, "blog_db", "true")
	})
	step("job with an image of another node", func(*testing.T) {
		manager.Docker("run", "--name", "base", "app:1", "touch", "/built")
		manager.Docker("commit", "base", "built:1")
		manager.Docker("node", "update", "--availability", "pause", away)
		manager.Docker("service", "create", "-q", "--name", "job", "--mode", "replicated-job", "built:1", "ls", "/built")
		manager.Docker("node", "update", "--availability", "active", away)
		expect(0, "/built", "--node", away, "job")
	})
	manager.Docker("service", "rm", "shop_db")
	harness.Eventually(t, 60*time.Second, "no address keeps the network in use", func() bool {
		_, _, err := manager.Try("network", "rm", "private")
		return err == nil
	})
}
