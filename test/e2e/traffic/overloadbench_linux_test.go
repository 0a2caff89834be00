// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: a measurement with cgroups and images of Debian's packages.

package traffic

import (
	"cmp"
	"context"
	"flag"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

var (
	overload      = flag.Bool("overload", false, "also run TestOverload, which takes about 12 minutes and writes its table to stderr")
	overloadCases = flag.String("overload-cases", "", "the cases of TestOverload, separated by commas; empty means all")
)

// The least times between the starts of two rows. All rows at once would need more than two cores.
const (
	busyRowGap  = 33 * time.Second
	lightRowGap = 14 * time.Second
)

// overloadRow is one case with all of its contenders.
type overloadRow struct {
	overloadCase
	runs   []*overloadRun // by contender
	played bool
}

// TestOverload plays each case on a site of its own. Its contenders run at the same time, with the same arrivals.
func TestOverload(t *testing.T) {
	if !*overload {
		t.Skip("needs -overload")
	}
	// The threads of so many daemons would mostly wake each other.
	t.Setenv("GOMAXPROCS", "1")
	t.Setenv("GOGC", "400")
	rows := selectRows(t)
	for _, row := range rows {
		if row.server.image != nil {
			_, err := row.server.image() // before anything is measured
			must(t, err)
		}
	}
	var busy, light []*overloadRow
	for _, row := range rows {
		if row.load.busy() {
			busy = append(busy, row)
		} else {
			light = append(light, row)
		}
	}
	var both sync.WaitGroup
	both.Go(func() { playStaggered(t, busy, busyRowGap) })
	both.Go(func() { playStaggered(t, light, lightRowGap) })
	both.Wait()
	reportOverload(t, rows)
}

// playStaggered starts one row after the other, and waits until all have ended.
func playStaggered(t *testing.T, rows []*overloadRow, gap time.Duration) {
	longestFirst := slices.SortedStableFunc(slices.Values(rows), func(a, b *overloadRow) int {
		return cmp.Compare(b.load.duration(), a.load.duration())
	})
	var all sync.WaitGroup
	for _, row := range longestFirst {
		next := time.After(gap)
		setup, endSetup := context.WithCancel(t.Context())
		all.Go(func() {
			defer endSetup()
			t.Run(row.name, func(t *testing.T) {
				site := harness.NewSite(t, 0)
				row.create(site)
				endSetup()
				row.play(site)
			})
		})
		<-setup.Done()
		<-next
	}
	all.Wait()
}

func selectRows(t *testing.T) (rows []*overloadRow) {
	var names []string
	for _, c := range allOverloadCases {
		names = append(names, c.name)
	}
	names = selected(t, *overloadCases, names...)
	measuring("these cases side by side: %s", strings.Join(names, ", "))
	for _, c := range allOverloadCases {
		if slices.Contains(names, c.name) {
			rows = append(rows, &overloadRow{overloadCase: c})
		}
	}
	return rows
}

func (row *overloadRow) create(site *harness.Site) {
	contenders := []contender{noProbe, defaultProbe, inCompose}
	if row.haproxy {
		contenders = append(contenders, behindHAProxy)
	}
	var node overloadNode
	for i, who := range contenders {
		if i == 0 || row.ownNodes {
			node = row.addNode(site)
		}
		row.runs = append(row.runs, &overloadRun{overloadCase: row.overloadCase, site: site, node: node, contender: who})
	}
	for _, r := range row.runs {
		r.create()
	}
}

func (row *overloadRow) play(site *harness.Site) {
	if !row.fromCreation {
		row.warmUp(site)
	}
	var all sync.WaitGroup
	for _, r := range row.runs {
		all.Go(r.play)
	}
	all.Wait()
	row.played = !site.T.Failed()
}

// overloadNode is a cluster of one node.
type overloadNode struct {
	*harness.Daemon
	addr string
	cpu  harness.CPU // only with ownNodes
}

// addNode starts a node that has the row's image.
func (row *overloadRow) addNode(site *harness.Site) overloadNode {
	node := overloadNode{addr: site.Addr(len(site.Nodes))}
	if row.ownNodes {
		node.cpu = harness.NewCPU(site.T)
	}
	node.Daemon = site.AddNode("--log-level=info")
	if row.ownNodes {
		node.cpu.Confine(node.Daemon)
	}
	node.Docker("swarm", "update", "--task-history-limit=100") // kills and logs are read at the end
	if row.server.image != nil {
		archive, err := row.server.image()
		must(site.T, err)
		node.Docker("load", "-i", archive)
	}
	if row.server.dockerfile != "" {
		if out, stderr, err := node.Client("docker", []byte(row.server.dockerfile), "build", "-t", builtImage, "-"); err != nil {
			site.T.Fatalf("build %s: %v: %s%s", builtImage, err, out, stderr)
		}
	}
	return node
}

// warmUp waits until all contenders serve.
func (row *overloadRow) warmUp(site *harness.Site) {
	for _, r := range row.runs {
		r.awaitTasks()
	}
	time.Sleep(15 * time.Second) // until the tasks without a probe are at full speed too
	if row.haproxy {
		startHAProxy(site, site.ClientNS(), row.runs[behindHAProxy].haproxyConfig())
		time.Sleep(quiet)
	}
	for _, r := range row.runs {
		r.requireAnswer()
	}
}
