// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"satld/healthcheck/probe"
)

var manyProbes = flag.Int("probes", 50_000, "how many containers BenchmarkManyHTTPProbes watches")

// asServer is the variable that makes the test binary the server of BenchmarkManyHTTPProbes.
const asServer = "SATL_TEST_PROBED_SERVER"

func TestMain(m *testing.M) {
	if os.Getenv(asServer) != "" {
		log.Fatal(serveProbes())
	}
	os.Exit(m.Run())
}

// serveProbes prints its address, and answers each request with 200 until stdin ends. For each line on
// stdin it prints its CPU time. It shares the cores with the monitor, so it does as little as it can:
// it serves one connection at a time, and closes each long after the probe has.
func serveProbes() error {
	var config net.ListenConfig
	config.SetMultipathTCP(false)
	l, err := config.Listen(context.Background(), "tcp4", "127.0.0.1:0")
	if err != nil {
		return err
	}
	file, err := l.(*net.TCPListener).File()
	if err != nil {
		return err
	}
	defer file.Close()
	listener := int(file.Fd())
	if err := errors.Join(l.Close(), syscall.SetNonblock(listener, false)); err != nil {
		return err
	}
	fmt.Println(l.Addr())
	go func() {
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			fmt.Println(cpu())
		}
		os.Exit(0)
	}()
	request := make([]byte, 256)
	response := []byte("HTTP/1.1 200 OK\r\nDate: Thu, 01 Jan 2026 00:00:00 GMT\r\nContent-Type: text/plain\r\nContent-Length: 3\r\n\r\nok\n")
	for open := make(chan int, 512); ; {
		c, _, err := syscall.Accept(listener)
		if err != nil {
			return err
		}
		if _, err := syscall.Read(c, request); err == nil {
			_, _ = syscall.Write(c, response) // the probe reports a failure
		}
		if open <- c; len(open) == cap(open) {
			syscall.Close(<-open)
		}
	}
}

// startServer starts serveProbes in another process, whose CPU time is not this one's. used returns it.
func startServer(b *testing.B) (_ netip.AddrPort, used func() int64) {
	self, err := os.Executable()
	if err != nil {
		b.Fatal(err)
	}
	cmd := exec.Command(self)
	cmd.Env, cmd.Stderr = append(os.Environ(), asServer+"=1"), os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		b.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		in.Close()
		if err := cmd.Wait(); err != nil {
			b.Errorf("server: %v", err)
		}
	})
	var addr string
	if _, err := fmt.Fscan(out, &addr); err != nil {
		b.Fatal(err)
	}
	return netip.MustParseAddrPort(addr), func() (ns int64) {
		if _, err := fmt.Fprintln(in); err != nil {
			b.Fatal(err)
		}
		if _, err := fmt.Fscan(out, &ns); err != nil {
			b.Fatal(err)
		}
		return ns
	}
}

// punctuality collects how late attempts have begun.
type punctuality struct {
	mu     sync.Mutex
	late   []time.Duration
	failed []string // the output of those that did not pass
}

// take returns what was collected since the last call.
func (p *punctuality) take() (late []time.Duration, failed []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	late, failed, p.late, p.failed = p.late, p.failed, nil, nil
	return late, failed
}

// timedProbe is a probe that is due PublishedInterval after its last end. It does not take that
// time from the monitor, so a result that waits for the loop counts as lateness too.
type timedProbe struct {
	probe.Probe
	due time.Time
	to  *punctuality
}

func (p *timedProbe) Attempt(ctx context.Context, o probe.Order) Result {
	r := p.Probe.Attempt(ctx, o)
	p.to.mu.Lock()
	defer p.to.mu.Unlock()
	p.to.late = append(p.to.late, r.Start.Sub(p.due))
	if !r.Passed() {
		p.to.failed = append(p.to.failed, r.Output)
	}
	p.due = r.End.Add(PublishedInterval)
	return r
}

// BenchmarkManyHTTPProbes probes -probes containers, ten of each service, every 5 s over loopback.
// They start evenly over one interval, and a second one warms up. Each further one is an operation.
// It reports the cores that this process uses, including the kernel's work to deliver its packets, those
// of the server, and percentiles of the time from when a probe is due until it begins.
func BenchmarkManyHTTPProbes(b *testing.B) {
	server, serverCPU := startServer(b)
	m := NewMonitor(Options{Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry()})
	ctx, stop := context.WithCancel(b.Context())
	done := make(chan error, 1)
	go func() { done <- m.Run(ctx) }()
	defer func() {
		stop()
		if err := <-done; err != nil {
			b.Error(err)
		}
	}()
	var all punctuality
	s := Settings{Kind: HTTP, Interval: PublishedInterval, StartInterval: PublishedInterval, Timeout: PublishedTimeout, Retries: PublishedRetries}
	begun := time.Now()
	for i := range *manyProbes {
		// A probe is due an interval after the last, so any backlog of the set-up would recur in each round.
		started := begun.Add(PublishedInterval * time.Duration(i) / time.Duration(*manyProbes))
		time.Sleep(time.Until(started))
		get := &probe.HTTP{Target: probe.Target{Addr: server.Addr()}, Port: server.Port(), Path: "/healthz", Pass: probe.GatePass}
		w := Watch{ID: fmt.Sprintf("%064x", i), Service: strconv.Itoa(i / 10), Started: started}
		m.Watch(probedBy(w, s, &timedProbe{Probe: get, due: started.Add(PublishedInterval), to: &all}))
	}
	time.Sleep(PublishedInterval)
	all.take()
	before, serverBefore := cpu(), serverCPU()
	for b.Loop() {
		time.Sleep(PublishedInterval)
	}
	used, served := float64(cpu()-before), float64(serverCPU()-serverBefore)
	late, failed := all.take()
	if len(late) == 0 || len(failed) > 0 {
		b.Fatalf("%d of %d probes failed: %q", len(failed), len(late), failed[:min(len(failed), 3)])
	}
	slices.Sort(late)
	b.ReportMetric(used/float64(b.Elapsed()), "cores")
	b.ReportMetric(served/float64(b.Elapsed()), "server-cores")
	b.ReportMetric(late[len(late)/2].Seconds()*1000, "p50-late-ms")
	b.ReportMetric(late[len(late)*99/100].Seconds()*1000, "p99-late-ms")
	b.ReportMetric(float64(len(late))/b.Elapsed().Seconds(), "probes/s")
	b.ReportMetric(used/1000/float64(len(late)), "cpu-µs/probe")
}
