// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: a measurement, whose figures are for nftables.

package traffic

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"slices"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/util/loop"
	"satld/test/e2e/internal/harness"
)

var rangeBench = flag.Bool("range", false, "also run TestChangesBesideRange, which writes its figures to stderr")

const (
	rangeFirst, rangeLast = 20000, 29999
	// rangeRest covers a second cut of connections and a periodic pass of the forwarder.
	rangeRest = 6 * time.Second
)

// publishesRange publishes 10,000 ports.
func publishesRange(proto swarm.PortConfigProtocol) harness.Option {
	return func(s *swarm.ServiceSpec) {
		s.EndpointSpec = new(swarm.EndpointSpec)
		for port := uint32(rangeFirst); port <= rangeLast; port++ {
			s.EndpointSpec.Ports = append(s.EndpointSpec.Ports, swarm.PortConfig{Protocol: proto, PublishedPort: port, TargetPort: port})
		}
		s.UpdateConfig = &swarm.UpdateConfig{Parallelism: 1, Order: swarm.UpdateOrderStartFirst, Monitor: time.Second}
	}
}

// switchWeb withdraws the only task of web and lets it return, again and again until ctx ends. It returns the sorted
// times from each request until a client sees the effect.
func switchWeb(ctx context.Context, s *harness.Site) (took []time.Duration) {
	client := harness.UnixClient(s.Nodes[0].Sock, time.Minute)
	for loop.Sleep(ctx, 20*time.Millisecond) {
		for _, order := range []string{"unready", "ready"} {
			begun := time.Now()
			resp, err := client.Post("http://satl/satl/v1/tasks/web.1/"+order, "", nil)
			if err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusOK {
				s.T.Errorf("%s: %v, %v", order, resp, err)
				return took
			}
			for webAnswers(s) != (order == "ready") && time.Since(begun) < time.Minute {
				time.Sleep(time.Millisecond)
			}
			took = append(took, time.Since(begun))
		}
	}
	slices.Sort(took)
	return took
}

func webAnswers(s *harness.Site) bool {
	_, err := s.Fetch(fmt.Sprint(s.Addr(0), ":", webPort))
	return err == nil
}

// TestChangesBesideRange measures how long the routing changes of a small service take beside one with 10,000 ports.
func TestChangesBesideRange(t *testing.T) {
	if !*rangeBench {
		t.Skip("needs -range")
	}
	for _, proto := range []swarm.PortConfigProtocol{"udp", "tcp"} {
		t.Run(string(proto), func(t *testing.T) {
			s := harness.NewSite(t, 1)
			d := s.Nodes[0]
			d.Create("web", nil, harness.Publish(webPort))
			harness.Eventually(t, time.Minute, "web answers", func() bool { return webAnswers(s) })

			table := tabwriter.NewWriter(os.Stderr, 0, 0, 2, ' ', 0)
			fmt.Fprintln(table, proto+" range\tchanges\tmedian\tlongest")
			measure := func(phase string, do func()) {
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				var took []time.Duration
				switching := loop.Go(func() { took = switchWeb(ctx, s) })
				do()
				time.Sleep(rangeRest)
				stop()
				if <-switching; len(took) > 0 {
					fmt.Fprintf(table, "%s\t%d\t%v\t%v\n", phase, len(took), took[len(took)/2].Round(time.Millisecond), took[len(took)-1].Round(time.Millisecond))
				}
			}
			// Lists of tasks would have all ports, and load the daemon more than the phase does.
			awaitContainers := func(what string, ok func(ids string) bool) (ids string) {
				harness.Eventually(t, 2*time.Minute, what, func() bool {
					time.Sleep(time.Second)
					ids = d.Docker("ps", "-q", "--filter", "name=range")
					return ok(ids)
				})
				return ids
			}
			var first string
			measure("absent", func() {})
			measure("starts", func() {
				d.Create("range", nil, publishesRange(proto))
				first = awaitContainers("it runs", func(ids string) bool { return ids != "" })
			})
			measure("rests", func() {})
			measure("is updated", func() {
				must(t, d.Change("range", func(s *swarm.ServiceSpec) { s.TaskTemplate.ForceUpdate++ }))
				awaitContainers("only its successor runs", func(ids string) bool { return len(ids) == len(first) && ids != first })
			})
			measure("is removed", func() {
				d.Remove("range")
				awaitContainers("it is gone", func(ids string) bool { return ids == "" })
			})
			must(t, table.Flush())
		})
	}
}
