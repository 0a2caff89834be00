// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: a measurement with /proc and traffic between nodes.

package traffic

import (
	"flag"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/nettest"
)

var overlaySeconds = flag.Int("overlay-seconds", 0, "how long TestOverlayThroughput sends in each network; 0 skips it")

// TestOverlayThroughput measures a TCP connection between containers on two nodes, in an unencrypted network
// and in an encrypted one. bench/run prints the figures.
func TestOverlayThroughput(t *testing.T) {
	if *overlaySeconds == 0 {
		t.Skip("a measurement: run it with -overlay-seconds 10")
	}
	s := harness.NewSite(t, 2)
	a, b := s.Nodes[0], s.Nodes[1]
	a.Docker("swarm", "init")
	s.Join(1, "worker")
	for _, network := range []string{"unencrypted", "encrypted"} {
		create := []string{"network", "create", "-d", "overlay", "--attachable"}
		if network == "encrypted" {
			create = append(create, "--opt", "encrypted")
		}
		a.Docker(append(create, network)...)
		a.Docker("run", "-d", "--name", network, "--network", network, "app:1", "/app")
		b.Docker("run", "-d", "--name", network, "--network", network, "app:1", "/app")
		at, _ := harness.Path(b.Inspect("", network), "NetworkSettings", "Networks", network, "IPAddress").(string)
		harness.Eventually(t, 30*time.Second, "the containers reach each other", func() bool {
			_, _, err := a.Try("exec", network, "/app", "-probe", "http://"+at+"/")
			return err == nil
		})
		containerNS(b, network).Handle(t, ":5001", func(c net.Conn) { _, _ = io.Copy(io.Discard, c) })
		c, err := containerNS(a, network).Dial("tcp4", at+":5001")
		if err != nil {
			t.Fatal(err)
		}
		before := cpuTime(t)
		begun, sent, block := time.Now(), 0, make([]byte, 256<<10)
		for time.Since(begun) < time.Duration(*overlaySeconds)*time.Second {
			n, err := c.Write(block)
			if err != nil {
				t.Fatal(err)
			}
			sent += n
		}
		took, used := time.Since(begun), cpuTime(t)-before
		c.Close()
		t.Logf("throughput %s: %.2f Gbit/s, %.2f cpu-s for each GB", network,
			float64(sent)*8/1e9/took.Seconds(), used.Seconds()/(float64(sent)/1e9))
	}
}

// containerNS returns the network namespace of a container.
func containerNS(d *harness.Daemon, name string) *nettest.NS {
	d.T.Helper()
	id := d.Docker("inspect", "-f", "{{.Id}}", name)
	found, err := filepath.Glob(harness.NetnsDir + "satl-*-" + id)
	if err != nil || len(found) != 1 {
		d.T.Fatalf("namespaces of container %s: %v, %v", name, found, err)
	}
	return nettest.Open(d.T, found[0])
}

// cpuTime returns the CPU time of this process, which sends and receives, and of the processes that encrypt.
func cpuTime(t *testing.T) time.Duration {
	t.Helper()
	var own syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &own); err != nil {
		t.Fatal(err)
	}
	total := time.Duration(own.Utime.Nano() + own.Stime.Nano())
	processes, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range processes {
		argv, err := os.ReadFile(p)
		if err != nil || !strings.Contains(string(argv), "satld\x00wireguard\x00") {
			continue
		}
		stat, err := os.ReadFile(filepath.Join(filepath.Dir(p), "stat"))
		if err != nil {
			continue // it has ended
		}
		_, rest, _ := strings.Cut(string(stat), ") ")
		fields := strings.Fields(rest) // from the third field on: see proc(5)
		for _, f := range fields[11:13] {
			ticks, err := strconv.ParseInt(f, 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			total += time.Duration(ticks) * time.Second / 100
		}
	}
	return total
}
