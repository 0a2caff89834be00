// SPDX-License-Identifier: BSD-2-Clause

// Package profile reads the Go profiles and the metrics of a running satld.
package profile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime/pprof"
	"time"

	"satld/internal/util/loop"
)

// span is the length of one CPU profile. satld must be told it in advance, so longer work gets several, which
// `go tool pprof` adds up.
const span = 5 * time.Second

// Daemon is a running satld.
type Daemon struct {
	Socket string // its --socket, which serves the profiles
	Addr   string // its --metrics-addr
	Dir    string // where profiles are saved; "" for nowhere
}

// Metrics returns the page of metrics.
func (d Daemon) Metrics(ctx context.Context) ([]byte, error) {
	return get(ctx, http.DefaultClient, d.Addr, "/metrics")
}

// Profile returns a profile such as "heap?gc=1".
func (d Daemon) Profile(ctx context.Context, profile string) ([]byte, error) {
	client := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", d.Socket)
		},
	}}
	return get(ctx, client, "satld", "/debug/pprof/"+profile)
}

func get(ctx context.Context, client *http.Client, host, path string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+host+path, nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: %s", path, resp.Status)
	}
	return io.ReadAll(resp.Body)
}

// Record saves CPU profiles as NAME-cpu-N.pprof until stop is called, and then a Snapshot. It
// logs failures, which are no reason to lose a measurement.
func (d Daemon) Record(ctx context.Context, name string) (stop func()) {
	if d.Dir == "" {
		return func() {}
	}
	stopped := make(chan struct{})
	done := loop.Go(func() {
		var err error
		for i := 1; err == nil && !loop.Closed(stopped); i++ {
			err = d.save(ctx, fmt.Sprintf("profile?seconds=%.0f", span.Seconds()), fmt.Sprintf("%s-cpu-%03d", name, i))
		}
		if err == nil {
			err = d.Snapshot(ctx, name)
		}
		if err != nil {
			log.Printf("save the profiles of %s: %v", name, err)
		}
	})
	return func() {
		close(stopped)
		<-done
	}
}

// RecordSelf saves this process's own CPU profile as NAME-cpu.pprof, and its heap at the end as NAME-heap.pprof.
func (d Daemon) RecordSelf(name string) (stop func()) {
	if d.Dir == "" {
		return func() {}
	}
	var cpu, heap bytes.Buffer
	startErr := pprof.StartCPUProfile(&cpu)
	return func() {
		pprof.StopCPUProfile()
		err := errors.Join(startErr, pprof.WriteHeapProfile(&heap))
		if err = errors.Join(err, d.write(name+"-cpu", cpu.Bytes()), d.write(name+"-heap", heap.Bytes())); err != nil {
			log.Printf("save the profiles of %s: %v", name, err)
		}
	}
}

// Snapshot saves the heap after a collection as NAME-heap.pprof, and the goroutines as NAME-goroutine.pprof.
func (d Daemon) Snapshot(ctx context.Context, name string) error {
	if d.Dir == "" {
		return nil
	}
	return errors.Join(d.save(ctx, "heap?gc=1", name+"-heap"), d.save(ctx, "goroutine", name+"-goroutine"))
}

func (d Daemon) save(ctx context.Context, profile, name string) error {
	ctx, cancel := context.WithTimeout(ctx, span+time.Minute)
	defer cancel()
	data, err := d.Profile(ctx, profile)
	if err != nil {
		return err
	}
	return d.write(name, data)
}

func (d Daemon) write(name string, data []byte) error {
	if err := os.MkdirAll(d.Dir, 0o750); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(d.Dir, name+".pprof"), data, 0o600)
}
