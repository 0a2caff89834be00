// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-connections/nat"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/record"
	"satld/jail"
	"satld/traffic/redirect"
)

func TestMergeEnv(t *testing.T) {
	for _, tc := range []struct{ base, over, want []string }{
		{[]string{"PATH=/bin", "A=1"}, []string{"A=2", "B=3"}, []string{"PATH=/bin", "A=2", "B=3"}},
		{[]string{"PATH=/bin", "A=1", "B=2"}, []string{"A"}, []string{"PATH=/bin", "A", "B=2"}},
		{[]string{"PATH=/bin", "A=1", "B=2", "C=3"}, []string{"A", "C=4"}, []string{"PATH=/bin", "A", "B=2", "C=4"}},
		{nil, []string{"A="}, []string{"PATH=" + DefaultPath, "A="}},
	} {
		if got := mergeEnv(tc.base, tc.over); !slices.Equal(got, tc.want) {
			t.Errorf("%q over %q: %q, want %q", tc.over, tc.base, got, tc.want)
		}
	}
	if got := setVariables([]string{"A", "B=2", "C="}); !slices.Equal(got, []string{"B=2", "C="}) {
		t.Errorf("variables with a value: %q", got)
	}
}

func TestHostPorts(t *testing.T) {
	bind := func(port, hostIP, hostPort string) *container.HostConfig {
		return &container.HostConfig{PortBindings: nat.PortMap{nat.Port(port): {{HostIP: hostIP, HostPort: hostPort}}}}
	}
	taken := []redirect.Port{{Proto: "tcp", Published: 8080, Target: 80}, {Proto: "tcp", HostIP: netip.MustParseAddr("127.0.0.1"), Published: 8081, Target: 80}}
	for _, tc := range []struct {
		name string
		host *container.HostConfig
		held map[uint16]error // errors of reserving a port on the host, by port
		want string           // the binding, or a part of the error
	}{
		{"free", bind("80/tcp", "", "9090"), nil, "9090/tcp->80"},
		{"address", bind("53/udp", "127.0.0.1", "53"), nil, "127.0.0.1:53/udp->53"},
		{"any address", bind("80/tcp", "0.0.0.0", "9090"), nil, "9090/tcp->80"},
		{"picked", bind("80/tcp", "", ""), nil, "32768/tcp->80"},
		{"other protocol", bind("80/udp", "", "8080"), nil, "8080/udp->80"},
		{"other address", bind("80/tcp", "127.0.0.2", "8081"), nil, "127.0.0.2:8081/tcp->80"},
		{"taken", bind("80/tcp", "", "8080"), nil, "already allocated"},
		{"taken for an address", bind("80/tcp", "127.0.0.2", "8080"), nil, "already allocated"},
		{"taken at an address", bind("80/tcp", "", "8081"), nil, "already allocated"},
		{"taken, in Docker's words", bind("80/tcp", "", "8080"), nil, "Bind for 0.0.0.0:8080 failed: port is already allocated"},
		{"used by a process", bind("80/tcp", "127.0.0.2", "9090"), map[uint16]error{9090: syscall.EADDRINUSE}, "Bind for 127.0.0.2:9090 failed: port is already allocated"},
		{"not an address of this host", bind("80/tcp", "127.0.0.2", "9090"), map[uint16]error{9090: syscall.EADDRNOTAVAIL}, "does not have the address"},
		{"the first one to pick is used", bind("80/tcp", "", ""), map[uint16]error{32768: syscall.EADDRINUSE}, "32769/tcp->80"},
		{"range (case clients-8)", bind("80/tcp", "", "8080-8083"), map[uint16]error{8082: syscall.EADDRINUSE}, "8083/tcp->80"},
		{"full range", bind("80/tcp", "", "8080-8081"), nil, "Bind for 0.0.0.0:8080-8081 failed: all ports are allocated"},
		{"invalid range", bind("80/tcp", "", "2-1"), nil, "invalid published port"},
		{"any address of both families", &container.HostConfig{PortBindings: nat.PortMap{"80/tcp": {{HostIP: "0.0.0.0", HostPort: "90"}, {HostIP: "::", HostPort: "90"}}}}, nil, "90/tcp->80 [::]:90/tcp->80"},
		{"any IPv6 address", bind("80/tcp", "::", "90"), nil, "[::]:90/tcp->80"},
		{"IPv6", bind("80/tcp", "[::1]", "80"), nil, "[::1]:80/tcp->80"},
		{"taken for an IPv6 address", bind("80/tcp", "::1", "8080"), nil, "Bind for [::1]:8080 failed: port is already allocated"},
		{"taken at an IPv4 address", bind("80/tcp", "::1", "8081"), nil, "[::1]:8081/tcp->80"},
		{"IPv6 with a zone", bind("80/tcp", "fe80::1%eth0", "80"), nil, "link-local"},
	} {
		requested, err := requestedPorts(&container.Config{}, tc.host)
		var got []redirect.Port
		if err == nil {
			got, err = allocatePorts(requested, taken, func(p redirect.Port) error { return tc.held[p.Published] })
		}
		if err != nil {
			if !strings.Contains(err.Error(), tc.want) {
				t.Errorf("%s: unexpected error %v", tc.name, err)
			}
			continue
		}
		var texts []string
		for _, p := range got {
			texts = append(texts, fmt.Sprintf("%v->%d", p.Key(), p.Target))
		}
		if strings.Join(texts, " ") != tc.want {
			t.Errorf("%s: %v, want %s", tc.name, texts, tc.want)
		}
	}
}

func TestTaskRecord(t *testing.T) {
	task := webTask(nil)
	task.Networks = []*api.NetworkAttachment{{Network: &api.Network{ID: "n1"}, Aliases: []string{"front"}}}
	task.Spec.LogDriver = &api.Driver{Name: "json-file", Options: map[string]string{"max-size": "1m"}}
	rec, err := taskRecord(task, task.Spec.GetContainer())
	if err != nil {
		t.Fatal(err)
	}
	if rec.Name != "web.1.task1" || rec.SlotName() != "web.1" || len(rec.Endpoints) != 1 || rec.Endpoints[0].NetworkID != "n1" || !slices.Equal(rec.Endpoints[0].Aliases, []string{"front"}) {
		t.Errorf("wrong names or networks: %+v", rec)
	}
	if rec.Grace().Seconds() != 2 || rec.Config.Labels["com.docker.swarm.task.id"] != "task1" || rec.Ports[0].Published != 8080 {
		t.Errorf("wrong settings: %+v", rec)
	}
	if s, err := readLogConfig(rec.HostConfig.LogConfig); err != nil || s.maxSize != 1000*1000 {
		t.Errorf("log settings %+v, %v", s, err)
	}
	if taskContainerID("a") == taskContainerID("b") || len(taskContainerID("a")) != 64 {
		t.Error("container IDs of tasks are not unique or not 64 characters long")
	}
	if none, err := taskRecord(webTask(nil), task.Spec.GetContainer()); err != nil || len(none.Endpoints) != 1 {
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
	if err := fillFrom(&r, img); err != nil {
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
