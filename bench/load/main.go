// SPDX-License-Identifier: BSD-2-Clause

// Command load requests a page at a steady rate, each time over a new
// connection, and prints how many requests failed. It exits with 1 if any did.
// Run it during `docker service update` to see what an update costs.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"satld/test/loadgen"
)

func main() {
	var cfg loadgen.Config
	flag.StringVar(&cfg.Addr, "addr", "127.0.0.1:8080", "`host:port` to connect to")
	flag.StringVar(&cfg.Path, "path", "/", "path to request")
	flag.IntVar(&cfg.Rate, "rate", 200, "`requests` per second")
	flag.IntVar(&cfg.Most, "n", 0, "number of `requests`; 0 means until interrupted or until -for has passed")
	flag.DurationVar(&cfg.Timeout, "timeout", 10*time.Second, "timeout of one request")
	limit := flag.Duration("for", 0, "duration of the run; 0 means until interrupted")
	flag.Parse()
	if flag.NArg() > 0 || cfg.Rate < 1 {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if *limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, *limit)
		defer cancel()
	}
	report := loadgen.Run(ctx, cfg)
	fmt.Println(report)
	const shown = 10
	for _, f := range report.Failures[:min(len(report.Failures), shown)] {
		fmt.Println(f.At.UTC().Format("15:04:05.000"), f.From, f.Err)
	}
	if len(report.Failures) > 0 || report.Requests == 0 {
		os.Exit(1)
	}
}
