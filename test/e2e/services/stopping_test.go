// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// A client that keeps our DNS answers for their TTL loses no request in an update. In mode dnsrr
// no other task takes over a stopped one's address, so only the drain can achieve that.
func TestDrainOutlastsTTL(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("service", "create", "-q", "--name", "web", "--endpoint-mode", "dnsrr", "--update-order", "start-first", "--update-monitor", "1ms",
		"--health-cmd", "/app -probe http://127.0.0.1/health", "--health-interval", "200ms", "--health-timeout", "10s", "--health-start-period", "1m", "app:1", "/app")
	old := d.Running("web")[0].ID
	var addrs []string
	var expires time.Time
	request := func() {
		// The client resolves again for as long as the old task is listed, so that it
		// keeps the last answer with it for a whole TTL.
		fresh, ttl, err := d.LookupHost("web")
		if err != nil || len(fresh) == 0 {
			t.Fatalf("web resolves to %v: %v", fresh, err)
		}
		if time.Now().After(expires) {
			addrs = fresh
		}
		if slices.Contains(fresh, addrs[0]) {
			expires = time.Now().Add(time.Duration(ttl) * time.Second)
		}
		if _, err := harness.Fetch("http://" + addrs[0] + "/"); err != nil {
			t.Fatal(err)
		}
	}
	request()
	d.Docker("service", "update", "-d", "--force", "web")
	drained := regexp.MustCompile(`msg=drained .*task_id=` + old + `.* in_use=false`)
	for begun := time.Now(); !drained.MatchString(d.FullLog()); time.Sleep(20 * time.Millisecond) {
		if request(); testutil.Expired(begun, time.Minute) {
			t.Fatal("the drain did not end with the last request")
		}
	}
}

// What a task has sent arrives after it has ended, on every way to it. Neither its successor nor
// its removal waits for that.
func TestDeliveryAfterExit(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	const size = 300_000
	s := harness.NewSite(t, 2)
	manager := s.Nodes[0]
	manager.Docker("swarm", "init")
	s.Join(1, "worker")
	manager.Docker("network", "create", "-d", "overlay", "back")
	manager.Docker("service", "create", "-q", "--name", "web", "-p", "8080:80", "--network", "back", "--constraint", "node.role==manager",
		"--stop-grace-period", "10m", "--update-monitor", "1ms", "app:1", "/app")

	for home, end := range [][]string{
		{"service", "update", "-q", "--constraint-rm", "node.role==manager", "--constraint-add", "node.role==worker", "web"},
		{"service", "rm", "web"},
	} {
		d := s.Nodes[home]
		id := d.Docker("ps", "-q")
		direct, _ := harness.Path(d.Inspect("", id), "NetworkSettings", "Networks", "back", "IPAddress").(string)
		downloads := map[string]net.Conn{}
		for i := range s.Nodes {
			for ns, addr := range map[string]string{s.ClientNS(): s.Addr(i) + ":8080", s.NodeNS(i): direct + ":80"} {
				what := fmt.Sprintf("from the task on node %d, through node %d at %s", home, i, addr)
				harness.Eventually(t, 30*time.Second, "a download "+what, func() bool {
					downloads[what] = startDownload(t, ns, addr, size)
					return downloads[what] != nil
				})
			}
		}
		manager.Docker(end...)
		harness.Eventually(t, 30*time.Second, "the end of the task", func() bool { return d.Docker("ps", "-q") == "" })
		if home == 1 {
			harness.Eventually(t, 30*time.Second, "the removal of the task", func() bool { return d.Docker("ps", "-aq") == "" })
		}
		hasNetwork := func() bool {
			found, err := filepath.Glob(harness.NetnsDir + "satl-*-" + id + "*")
			return err == nil && len(found) > 0
		}
		if harness.OnLinux(t, "looks for the task's network namespace") && !hasNetwork() {
			t.Error("the task's network was removed before its data was delivered")
		}
		for what, c := range downloads {
			if n, err := io.Copy(io.Discard, c); n != size-1 || err != nil {
				t.Fatalf("%s: %d of %d bytes, %v", what, n+1, size, err)
			}
		}
		harness.Eventually(t, 30*time.Second, "the removal of the task's network", func() bool { return !hasNetwork() })
	}
}

// startDownload requests size bytes, and reads the first one. It returns nil if that fails.
func startDownload(t *testing.T, ns, addr string, size int) net.Conn {
	c, err := harness.DialIn(t.Context(), ns, "tcp", addr)
	if err != nil {
		return nil
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(testutil.Scaled(40 * time.Second)))
	fmt.Fprintf(c, "GET /download?size=%d HTTP/1.0\r\n\r\n", size)
	if _, err := c.Read(make([]byte, 1)); err != nil {
		return nil
	}
	return c
}
