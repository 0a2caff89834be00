// SPDX-License-Identifier: BSD-2-Clause

// Package loadgen makes HTTP requests at a steady rate, by default each over a new
// connection, and counts the failures. By default a slow
// answer does not delay the next request, so that no failure is missed.
package loadgen

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

// Config describes the requests and their rate.
type Config struct {
	Addr    string        // host:port, dialled for each request
	Path    string        // "" is /
	Rate    int           // requests a second
	Every   time.Duration // the time between two requests, in the place of Rate
	Timeout time.Duration // of one request, from dialling to the last byte; 0 is 10 s
	// Most is the number of requests after which the run ends; 0 means that
	// only the context ends it.
	Most int
	// KeepAlive is the number of connections that stay open and are used in turn; 0 means
	// a new one for each request.
	KeepAlive int
	// Serial waits for each answer. It is for a server that may be slower than Rate, at which requests would pile up.
	Serial bool
	// Dial opens a connection; nil means the default dialer.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Call, if it is set, makes each request in place of the HTTP client. Its context ends after Timeout.
	Call func(ctx context.Context) (body string, err error)
	// Prepare, if it is set, is called before the run. get sends a request that is not counted, over the first of the
	// connections that stay open. An error counts as a failure.
	Prepare func(get func(path string) (body string, err error)) error
	// Failed, if it is set, is called for each failure while the run continues.
	Failed func()
	// Ended, if it is set, is called with the outcome of each request while the run continues.
	Ended func(begun time.Time, body string, err error)
}

// Failure is a request that did not get a complete answer with status 200.
type Failure struct {
	At   time.Time
	From string // local address of the connection, "" if there was none
	Err  error
}

// Report is the result of a run.
type Report struct {
	Requests int
	Failures []Failure
	Bodies   map[string]int // number of answers by body; the body names the replica
	Took     time.Duration
	P50, P99 time.Duration // of the requests that succeeded
	Late     int           // requests started over 100 ms late because the generator lacked CPU time
	// Repeated counts requests that were sent again because the server closed a reused connection
	// instead of answering. Browsers, curl and Go do that for a GET (RFC 9112, section 9.3.1).
	Repeated int
}

// String returns the report in one line, with failures grouped by error.
func (r Report) String() string {
	kinds := map[string]int{}
	for _, f := range r.Failures {
		kinds[f.Err.Error()]++
	}
	words := make([]string, 0, len(kinds))
	for k, n := range kinds {
		words = append(words, fmt.Sprintf("%d x %s", n, k))
	}
	slices.Sort(words)
	text := fmt.Sprintf("%d requests in %.1f s to %d replicas, %d failed, p50 %s, p99 %s, %d late",
		r.Requests, r.Took.Seconds(), len(r.Bodies), len(r.Failures), r.P50.Round(10*time.Microsecond), r.P99.Round(10*time.Microsecond), r.Late)
	if len(words) > 0 {
		text += ": " + strings.Join(words, "; ")
	}
	return text
}

// Run makes requests until ctx is done or Most is reached. It waits for the
// requests in progress, which the end of ctx does not cancel.
func Run(ctx context.Context, cfg Config) Report {
	if cfg.Path == "" {
		cfg.Path = "/"
	}
	if cfg.Timeout == 0 {
		cfg.Timeout = 10 * time.Second
	}
	if cfg.Dial == nil {
		cfg.Dial = new(net.Dialer).DialContext
	}
	var (
		mu     sync.Mutex
		wg     sync.WaitGroup
		report = Report{Bodies: map[string]int{}}
		times  []time.Duration
	)
	cl := newClient(cfg)
	defer cl.close()
	if cfg.Prepare != nil {
		err := cfg.Prepare(func(path string) (string, error) {
			body, _, err := (&client{cfg: Config{Addr: cfg.Addr, Path: path, Timeout: cfg.Timeout, Dial: cfg.Dial}, idle: cl.idle}).request(0)
			return body, err
		})
		if err != nil {
			report.Failures = append(report.Failures, Failure{At: time.Now(), Err: err})
		}
	}
	gap := cfg.Every
	if gap == 0 {
		gap = time.Second / time.Duration(cfg.Rate)
	}
	begun := time.Now()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for n := 0; cfg.Most == 0 || n < cfg.Most; n++ {
		due := begun.Add(time.Duration(n) * gap)
		timer.Reset(time.Until(due))
		select {
		case <-ctx.Done():
		case <-timer.C:
		}
		if ctx.Err() != nil {
			break
		}
		report.Requests++
		if time.Since(due) > 100*time.Millisecond {
			report.Late++
		}
		wg.Go(func() {
			at := time.Now()
			body, from, err := cl.request(n)
			took := time.Since(at)
			mu.Lock()
			defer mu.Unlock()
			if cfg.Ended != nil {
				cfg.Ended(at, body, err)
			}
			if err != nil {
				report.Failures = append(report.Failures, Failure{at, from, err})
				if cfg.Failed != nil {
					cfg.Failed()
				}
				return
			}
			report.Bodies[body]++
			times = append(times, took)
		})
		if cfg.Serial {
			wg.Wait()
		}
	}
	wg.Wait()
	report.Took, report.Repeated = time.Since(begun), int(cl.repeated.Load())
	if slices.Sort(times); len(times) > 0 {
		report.P50, report.P99 = times[len(times)/2], times[len(times)*99/100]
	}
	return report
}
