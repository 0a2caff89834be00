// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/test/jailtest"
)

// A stopping task drains while a client uses its address, and what it has sent arrives after its end.
func TestDrainAndDelivery(t *testing.T) {
	const port, size = 18093, 600_000
	d := newDaemon(t, asChild)
	client := newClient(t)
	spec := webSpec(port)
	spec.Mode.Replicated.Replicas = new(uint64(1))
	spec.TaskTemplate.ContainerSpec.StopGracePeriod = new(10 * time.Minute)
	spec.UpdateConfig = &swarm.UpdateConfig{Order: swarm.UpdateOrderStartFirst, Monitor: time.Millisecond}
	d.create(spec)
	var running []string
	d.await("the task", func() bool { _, running = d.tasks("web"); return len(running) == 1 })
	old, err := d.ContainerInspect(t.Context(), running[0])
	jailtest.Must(t, err)
	var addr string
	for name, e := range old.NetworkSettings.Networks {
		if name != "ingress" {
			addr = e.IPAddress
		}
	}
	logged := func(pattern string) bool {
		log, err := os.ReadFile(d.logFile())
		jailtest.Must(t, err)
		return regexp.MustCompile(pattern).Match(log)
	}

	downloads := map[string]io.Reader{}
	for way, argv := range map[string][]string{
		"published": {"jexec", client.Name, "nc", hostEnd.Addr().String(), fmt.Sprint(port)},
		"direct":    {"nc", addr, "80"},
	} {
		nc := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
		nc.Stdin = strings.NewReader(fmt.Sprintf("GET /download?size=%d HTTP/1.0\r\n\r\n", size))
		downloads[way], err = nc.StdoutPipe()
		jailtest.Must(t, err)
		jailtest.Must(t, nc.Start())
		t.Cleanup(func() { nc.Wait() })
		_, err = downloads[way].Read(make([]byte, 1))
		jailtest.Must(t, err)
	}

	d.update("web", func() {
		d.await("the drain", func() bool { return logged(`draining until clients have left`) })
		answer, err := http.Get("http://" + addr + "/")
		jailtest.Must(t, err)
		jailtest.Must(t, answer.Body.Close())
	})
	for way, download := range downloads {
		if n, err := io.Copy(io.Discard, download); n != size-1 || err != nil {
			t.Errorf("%s: %d of %d bytes, %v", way, n+1, size, err)
		}
	}
	if logged(`cannot look for clients|cannot check whether ended task`) {
		t.Error("the task's sockets could not be read")
	}
	jailtest.Must(t, d.ServiceRemove(t.Context(), "web"))
}
