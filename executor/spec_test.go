// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"maps"
	"slices"
	"syscall"
	"testing"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/record"
	"satld/executor/internal/spec"
	"satld/jail"
)

func TestTaskRecord(t *testing.T) {
	task := webTask(nil)
	task.Networks = []*api.NetworkAttachment{{Network: &api.Network{ID: "n1"}, Aliases: []string{"front"}}}
	task.Spec.LogDriver = &api.Driver{Name: "json-file", Options: map[string]string{"max-size": "1m"}}
	rec, err := spec.TaskRecord(task, task.Spec.GetContainer())
	if err != nil {
		t.Fatal(err)
	}
	if rec.Name != "web.1.task1" || rec.SlotName() != "web.1" || len(rec.Endpoints) != 1 || rec.Endpoints[0].NetworkID != "n1" || !slices.Equal(rec.Endpoints[0].Aliases, []string{"front"}) {
		t.Errorf("wrong names or networks: %+v", rec)
	}
	if rec.Grace().Seconds() != 2 || rec.Config.Labels["com.docker.swarm.task.id"] != "task1" || rec.Ports[0].Published != 8080 {
		t.Errorf("wrong settings: %+v", rec)
	}
	if s, err := spec.ReadLogConfig(rec.HostConfig.LogConfig); err != nil || s.MaxSize != 1000*1000 {
		t.Errorf("log settings %+v, %v", s, err)
	}
	if taskContainerID("a") == taskContainerID("b") || len(taskContainerID("a")) != 64 {
		t.Error("container IDs of tasks are not unique or not 64 characters long")
	}
	if none, err := spec.TaskRecord(webTask(nil), task.Spec.GetContainer()); err != nil || len(none.Endpoints) != 1 {
		t.Errorf("a task without a network is in %v, %v; want the default one", none.Endpoints, err)
	}
}

func TestSelectProcesses(t *testing.T) {
	titles, rows, err := selectProcesses("UID PID CMD\nroot 7 sh -c x\nroot 8 other\n", []int{7})
	if err != nil || len(titles) != 3 || len(rows) != 1 || rows[0][2] != "sh -c x" {
		t.Errorf("selected titles %q, rows %q, %v", titles, rows, err)
	}
	if _, _, err := selectProcesses("A B\n1 2\n", []int{1}); err == nil {
		t.Error("a table without PID was accepted")
	}
}

// The runtime gets the jail and terminal settings from the spec, not from the
// image's labels.
func TestRuntimeSpec(t *testing.T) {
	w := &specWriter{dir: t.TempDir(), networks: &fakeNetworks{}}
	img, err := (&fakeImages{labels: map[string]string{"satl.jail.allow.mount": "true"}}).Get("app:1")
	if err != nil {
		t.Fatal(err)
	}
	img.Config.OS = "linux"
	r := Record{ID: "a1", Config: &container.Config{Labels: map[string]string{"satl.jail.allow.mlock": "true", "other": "1"}}, HostConfig: &container.HostConfig{}}
	if err := spec.FillFrom(&r, img); err != nil {
		t.Fatal(err)
	}
	if err := record.Save(w.dir, r); err != nil {
		t.Fatal(err)
	}
	r.HostConfig.ConsoleSize = [2]uint{31, 101}
	s, err := w.runtimeSpec(r, "/root", "")
	if err != nil {
		t.Fatal(err)
	}
	if want := (jail.TermSize{Rows: 31, Columns: 101}); s.Size != want {
		t.Errorf("terminal of %v, want %v", s.Size, want)
	}
	if !maps.Equal(s.JailParams, map[string]string{"allow.mlock": "true"}) || s.OS != "linux" {
		t.Errorf("params %v, OS %q", s.JailParams, s.OS)
	}
}

func TestParseSignal(t *testing.T) {
	for text, want := range map[string]syscall.Signal{"TERM": syscall.SIGTERM, "SIGHUP": syscall.SIGHUP, "9": syscall.SIGKILL, "FOO": 0, "0": 0, "999": 0} {
		got, err := parseSignal(text)
		if got != want || (err != nil) != (want == 0) || err != nil && !cerrdefs.IsInvalidArgument(err) {
			t.Errorf("parse signal %s: got %v, %v", text, got, err)
		}
	}
}

// As in Docker, a container in the host's network uses the host's name, unless it has its own.
func TestHostnameInTheHostsNetwork(t *testing.T) {
	w := &specWriter{hostname: "vm"}
	r := Record{ID: "0123456789abcdef", Host: true, Config: &container.Config{}, HostConfig: &container.HostConfig{}}
	for given, want := range map[string]string{"": "vm", "own": "own"} {
		r.Config.Hostname = given
		w.setHostname(&r)
		if got := r.Hostname(); got != want || shownConfig(r).Hostname != want {
			t.Errorf("with hostname %q the container is called %s, shown as %s", given, got, shownConfig(r).Hostname)
		}
	}
	r.Config.Hostname, r.Host = "", false
	if w.setHostname(&r); r.Hostname() != "0123456789ab" {
		t.Errorf("a container with its own network is called %s", r.Hostname())
	}
}
