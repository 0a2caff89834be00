// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: the proxy's image is made of Debian's packages.

package traffic

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// createWithData creates a single replica with the preset in the network back.
func createWithData(d *harness.Daemon, name, image, mount string) {
	d.T.Helper()
	d.CreateProbed(name, "http=/health http.port=80", "--label", "satl.preset=production", "--network", "back", "--mount", mount+",dst=/data",
		"--label", "satl.traffic.drain=500ms", "--update-monitor", "500ms", "--restart-delay", "100ms", "--", image, "/app")
	d.ContainersBySlot(name, 1)
}

func nodeWithNetwork(t *testing.T) *harness.Daemon {
	harness.Parallel(t)
	d := harness.NewSite(t, 1).Nodes[0]
	d.Docker("network", "create", "-d", "overlay", "--attachable", "back")
	return d
}

// All three have different images, and one has no data.
func TestSingleReplicaSeesItsPeers(t *testing.T) {
	d := nodeWithNetwork(t)
	d.Docker("tag", "app:1", "second:1")
	d.Docker("tag", "app:1", "third:1")
	createWithData(d, "one", "app:1", "src=one")
	createWithData(d, "two", "second:1", "type=bind,src="+t.TempDir())
	d.Docker("run", "-d", "--name", "watcher", "--network", "back", "third:1", "/app")
	one, two := d.OnlyContainer("one").ID, d.OnlyContainer("two").ID
	for _, c := range []struct{ client, server string }{{one, "two"}, {two, "one"}, {"watcher", "one"}} {
		answer := strings.Fields(d.Docker("exec", c.client, "wget", "-qO-", c.server+"/client/"))
		if got, want := answer[1], addressIn(d, c.client, "back"); got != want {
			t.Errorf("%s sees the client %s, want %s", c.server, got, want)
		}
	}
}

// nginx resolves the name once, and gets the replica's own address.
func TestProxyFollowsSingleReplica(t *testing.T) {
	d := nodeWithNetwork(t)
	archive, err := harness.NginxImage()
	harness.SkipWithoutPackages(t, err)
	d.Docker("load", "-q", "-i", archive)
	d.Docker("tag", "nginx:e2e", "front:1")
	conf, err := filepath.Abs("testdata/proxies/nginx.conf")
	must(t, err)
	start := func(proxy string) {
		d.Docker("run", "-d", "--name", proxy, "--network", "back", "-v", conf+":/front.conf:ro", "front:1",
			"sh", "-c", frontCommand)
	}
	reaches := func(proxy, when string, replicas int) {
		t.Helper()
		tasks := d.ContainersBySlot("web", replicas)
		harness.Eventually(t, time.Minute, proxy+" reaches a task "+when, func() bool {
			host, _, err := d.Try("exec", proxy, "wget", "-qO-", "127.0.0.1:81")
			host = strings.TrimSpace(host)
			for _, id := range tasks {
				if err == nil && host != "" && strings.HasPrefix(id, host) {
					return true
				}
			}
			return false
		})
	}
	createWithData(d, "web", "app:1", "src=data")
	start("early")
	reaches("early", "at first", 1)
	crashed := d.OnlyContainer("web").ID
	d.Docker("kill", crashed)
	harness.Eventually(t, time.Minute, "the task is replaced", func() bool { return d.ContainersBySlot("web", 1)[1] != crashed })
	reaches("early", "after a crash", 1)

	d.Docker("service", "scale", "-d", "web=0")
	harness.Eventually(t, time.Minute, "the task has ended", func() bool { return d.Docker("ps", "-q", "--filter", "name=web") == "" })
	start("late")
	for _, step := range []struct {
		flags    string
		replicas int
	}{
		{"--replicas 1", 1},
		{"--force", 1},
		{"--replicas 2", 2},
		{"--force", 2},
		{"--replicas 1", 1},
		{"--label-add satl.dns.not-ready=true --force", 1},
		{"--label-rm satl.dns.not-ready --mount-rm /data", 1},
		{"--update-order start-first --force", 1},
	} {
		d.Docker(strings.Fields("service update -q " + step.flags + " web")...)
		reaches("early", "after "+step.flags, step.replicas)
		reaches("late", "after "+step.flags, step.replicas)
	}
}
