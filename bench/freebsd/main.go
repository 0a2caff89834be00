// SPDX-License-Identifier: BSD-2-Clause

// Command freebsd measures how light satld is on a FreeBSD host, beside plain ocijail. As root:
//
//	go build -o bin/ ./cmd/satld ./cmd/satl-init ./test/e2e/testapp && go run ./bench/freebsd
//
// It runs a satld of its own, and needs pf with satld's anchors. It counts all processes that start on
// the host, which should therefore be quiet. It does not fail if a target is missed.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"
	"time"
)

func main() {
	programs := flag.String("programs", "bin", "directory with satld, satl-init and testapp")
	services := flag.Int("services", 50, "number of services to compare with one; 0 measures only containers")
	flag.Parse()
	if err := run(*programs, *services); err != nil {
		log.Fatal(err)
	}
}

func run(programs string, services int) (err error) {
	if runtime.GOOS != "freebsd" || os.Getuid() != 0 {
		return errors.New("this benchmark needs root on FreeBSD")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	d, err := startDaemon(programs)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.remove()) }()
	if err := d.prepare(ctx); err != nil {
		return err
	}
	printRow("", "result", "target")
	if err := d.measureContainers(ctx); err != nil || services == 0 {
		return err
	}
	return d.measureServices(ctx, services)
}

func printRow(what, result, target string) { fmt.Printf("%-58s %-32s %s\n", what, result, target) }

func ratio(a, b time.Duration) string {
	return fmt.Sprintf("%.1f times (%.1f / %.1f ms)", a.Seconds()/b.Seconds(), 1000*a.Seconds(), 1000*b.Seconds())
}

func median[T cmp.Ordered](values []T) T { return slices.Sorted(slices.Values(values))[len(values)/2] }

func timed(f func() error) (time.Duration, error) {
	begun := time.Now()
	err := f()
	return time.Since(begun), err
}
