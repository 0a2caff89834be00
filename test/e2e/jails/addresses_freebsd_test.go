// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"bytes"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/pkg/stdcopy"

	"satld/test/jailtest"
)

// Clients of a single replica know only the address of its first task, or its virtual IP. No request
// fails in two updates, although its port is among those that clients use.
func TestLearnedAddresses(t *testing.T) {
	d := newDaemon(t, asChild)
	_, err := d.NetworkCreate(t.Context(), "front", network.CreateOptions{Driver: "overlay", Attachable: true})
	jailtest.Must(t, err)
	spec := webSpec(0)
	spec.EndpointSpec, spec.Mode.Replicated.Replicas = nil, new(uint64(1))
	spec.TaskTemplate.Networks = []swarm.NetworkAttachmentConfig{{Target: "front"}}
	spec.TaskTemplate.ContainerSpec.Args = []string{"-addr", ":18080"}
	spec.TaskTemplate.ContainerSpec.Healthcheck = probeOf(":18080/health")
	spec.UpdateConfig = &swarm.UpdateConfig{Order: swarm.UpdateOrderStartFirst, Monitor: time.Millisecond}
	d.create(spec)
	d.await("the task", func() bool { _, running := d.tasks("web"); return len(running) == 1 })
	service, _, err := d.ServiceInspectWithRaw(t.Context(), "web", swarm.ServiceInspectOptions{})
	jailtest.Must(t, err)

	self, err := os.Executable()
	jailtest.Must(t, err)
	programs := filepath.Join(d.dir, "programs")
	jailtest.Must(t, os.Mkdir(programs, 0o755))
	run(t, "cp", self, filepath.Join(programs, "load"))
	start := func(name, prefix string) {
		addr := netip.AddrPortFrom(netip.MustParsePrefix(prefix).Addr(), 18080)
		_, err := d.ContainerCreate(t.Context(),
			&container.Config{Image: "app:1", Cmd: []string{"/programs/load"}, Env: []string{loadEnv + "=" + addr.String()}, OpenStdin: true},
			&container.HostConfig{NetworkMode: "front", Binds: []string{programs + ":/programs"}}, nil, nil, name)
		jailtest.Must(t, err)
		jailtest.Must(t, d.ContainerStart(t.Context(), name, container.StartOptions{}))
		d.await("the client "+name, func() bool { return strings.Contains(d.output(name), "ready") })
	}
	start("cached", d.taskList("web")[0].NetworksAttachments[0].Addresses[0])
	start("vip", service.Endpoint.VirtualIPs[0].Addr)
	d.update("web")
	d.update("web")
	for _, name := range []string{"cached", "vip"} {
		jailtest.Must(t, d.ContainerStop(t.Context(), name, container.StopOptions{Timeout: new(120)}))
		report := d.output(name)
		if t.Logf("%s: %s", name, report); !strings.Contains(report, "to 3 replicas, 0 failed") {
			t.Errorf("client %s did not reach all three tasks without a failure", name)
		}
	}

	_, err = d.ContainerCreate(t.Context(), &container.Config{Image: "app:1", Cmd: []string{"/testapp"}}, nil, nil, nil, "plain")
	jailtest.Must(t, err)
	addressAfterRestart := func() string {
		jailtest.Must(t, d.ContainerRestart(t.Context(), "plain", container.StopOptions{}))
		c, err := d.ContainerInspect(t.Context(), "plain")
		jailtest.Must(t, err)
		addr := c.NetworkSettings.Networks["bridge"].IPAddress
		d.await("an answer at "+addr, func() bool { return succeeds("nc", "-z", "-w", "5", addr, "80") })
		return addr
	}
	if first, second := addressAfterRestart(), addressAfterRestart(); first != second {
		t.Errorf("a restarted container had %s, and then %s", first, second)
	}
	jailtest.Must(t, d.ServiceRemove(t.Context(), "web"))
}

// output returns what a container has written.
func (d *daemon) output(name string) string {
	d.t.Helper()
	logs, err := d.ContainerLogs(d.t.Context(), name, container.LogsOptions{ShowStdout: true, ShowStderr: true})
	jailtest.Must(d.t, err)
	defer logs.Close()
	var out bytes.Buffer
	_, err = stdcopy.StdCopy(&out, &out, logs)
	jailtest.Must(d.t, err)
	return out.String()
}
