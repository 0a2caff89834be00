// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"context"
	"flag"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"satld/test/loadgen"
	"satld/test/testutil"
)

// LoadRate is the rate of StartLoad. The default is low because tests may share
// the machine; a higher rate would overload the client.
var LoadRate = flag.Int("rate", 10, "requests a second that TestSoak and TestLostNode send to each manager, each over a new connection")

// PortLoad is the load from the client's namespace on a published port of each
// manager.
type PortLoad struct {
	s       *Site
	Stop    context.CancelFunc
	Wg      sync.WaitGroup
	Reports []loadgen.Report
	Down    [][]Span
}

// Span is a time in which a manager was down. A zero end means that it still
// is.
type Span struct{ From, To time.Time }

func (s Span) has(t time.Time) bool { return !t.Before(s.From) && (s.To.IsZero() || !t.After(s.To)) }

// StartLoad sends requests to a port of each node until Finish or the end of the test.
func (s *Site) StartLoad(port int, timeout time.Duration) *PortLoad {
	ctx, cancel := context.WithCancel(context.Background())
	u := &PortLoad{s: s, Stop: cancel, Reports: make([]loadgen.Report, len(s.Nodes)), Down: make([][]Span, len(s.Nodes))}
	for i := range s.Nodes {
		u.Wg.Go(func() {
			u.Reports[i] = loadgen.Run(ctx, loadgen.Config{Addr: fmt.Sprintf("%s:%d", s.Addr(i), port), Rate: *LoadRate, Timeout: testutil.Stretched(timeout),
				Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
					return DialIn(ctx, s.ClientNS(), network, addr)
				}})
		})
	}
	s.T.Cleanup(func() { cancel(); u.Wg.Wait() })
	return u
}

// Finish stops the load and returns the failed requests, separated by whether
// their manager was up or down.
func (u *PortLoad) Finish() (up, down []loadgen.Failure) {
	u.s.T.Helper()
	u.Stop()
	u.Wg.Wait()
	for i, r := range u.Reports {
		u.s.T.Logf("node %d: %s", i, r)
		for _, f := range r.Failures {
			if slices.ContainsFunc(u.Down[i], func(s Span) bool { return s.has(f.At) }) {
				down = append(down, f)
			} else {
				up = append(up, f)
			}
		}
	}
	return up, down
}
