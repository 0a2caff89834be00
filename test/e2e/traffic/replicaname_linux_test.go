// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: the proxy's image is made of Debian's packages, and pf does not share the address of a healthy task.

package traffic

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// recentAnswers sends requests to an address until the test ends, and fails the test if one fails. The
// result returns the host names in the last answers, sorted and without duplicates.
func recentAnswers(s *harness.Site, addr string) func() []string {
	const kept = 20
	var (
		mu      sync.Mutex
		answers []string
		client  sync.WaitGroup
	)
	ctx, stop := context.WithCancel(s.T.Context())
	s.T.Cleanup(func() { stop(); client.Wait() })
	client.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			host, err := s.Fetch(addr)
			if err != nil {
				s.T.Errorf("%s at %s: %v", addr, time.Now().Format(time.StampMilli), err)
			}
			mu.Lock()
			answers = append(answers[max(0, len(answers)-kept):], host)
			mu.Unlock()
		}
	})
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Compact(slices.Sorted(slices.Values(answers)))
	}
}

// Each node has an nginx that has resolved the name once, to the address of a replica without data.
func TestProxyWithTheAddressOfAWebReplica(t *testing.T) {
	harness.Parallel(t)
	harness.RequireTunnels(t)
	archive, err := harness.NginxImage()
	harness.SkipWithoutPackages(t, err)
	conf, err := filepath.Abs("testdata/proxies/nginx.conf")
	must(t, err)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	d := s.Nodes[0]
	d.Docker("network", "create", "-d", "overlay", "--attachable", "back")
	d.ExpectSatl(0, "", "service create --no-resolve-image --preset production --name web --network back -p 8080:80 --constraint node.role==manager "+
		"--health-tcp 80 --health-timeout 30s --update-monitor 1s --label satl.traffic.drain=500ms app:1 /app")
	first := d.OnlyContainer("web").ID
	var closing []func() []string
	for i, node := range s.Nodes {
		node.Docker("load", "-q", "-i", archive)
		node.Docker("run", "-d", "--name", "proxy", "--network", "back", "-p", "81:81", "-p", "82:82", "-v", conf+":/front.conf:ro", "nginx:e2e", "sh", "-c", frontCommand)
		var answer string
		harness.Eventually(t, time.Minute, "the proxy answers", func() bool {
			answer, err = s.Fetch(s.Addr(i) + ":81/client/")
			return err == nil
		})
		if got, want := strings.Fields(answer)[1], addressIn(node, "proxy", "back"); got != want {
			t.Errorf("the replica sees the client %s, want %s", got, want)
		}
		closing = append(closing, recentAnswers(s, s.Addr(i)+":81"))
		recentAnswers(s, s.Addr(i)+":82") // its connections stay where they are
	}
	// reach waits until the proxies reach the tasks that choose returns. It gets those that run.
	reach := func(when string, running int, choose func(hosts map[string]bool)) (chosen []string) {
		t.Helper()
		harness.Eventually(t, time.Minute, "the proxies reach the right tasks "+when, func() bool {
			hosts := map[string]bool{}
			for _, task := range d.Running("web") {
				hosts[harness.TaskHostname(task)] = true
			}
			if len(hosts) != running {
				return false
			}
			choose(hosts)
			chosen = slices.Sorted(maps.Keys(hosts))
			return !slices.ContainsFunc(closing, func(recent func() []string) bool { return !slices.Equal(recent(), chosen) })
		})
		return chosen
	}
	all := func(map[string]bool) {}
	notFirst := func(hosts map[string]bool) { delete(hosts, first[:12]) }
	update := func(flags string) {
		d.ExpectSatl(0, "", fmt.Sprintf("service update --no-resolve-image %s web", flags))
	}

	update("-d --update-monitor 1h --image app:2")
	reach("after the switch", 2, notFirst)
	d.ExpectSatl(0, "", "service rollback web")
	if hosts := reach("after the rollback", 1, all); hosts[0] != first[:12] {
		t.Fatalf("%s serves instead of the first task", hosts[0])
	}
	update("--update-canaries 1 --image app:2")
	reach("beside a canary", 2, all)
	d.ExpectSatl(0, "", "service promote web")
	reach("after the promotion", 1, notFirst)
	update("--label-rm satl.update.canaries --force")
	reach("after an update", 1, all)
	update("--replicas 2")
	update("--force")
}
