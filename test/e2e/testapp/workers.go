// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

var (
	workerCount = flag.Int("workers", 0, "model a server with this many workers, for which all requests wait in one queue")
	workerStart = flag.Duration("workers-start", 0, "time until the workers begin; they are slow for half as long after that")
	keepAlive   = flag.Bool("keep-alive", false, "the workers' queue is in the process, which keeps connections open")
	shedAbove   = flag.Int64("shed-above", 0, "with -keep-alive, answer 503 if this many requests are waiting")
)

// pool is a server with a fixed capacity. A request takes as long as its parameter "for" says. While
// /tmp/locked exists, the workers are deadlocked. With /tmp/thrashing, they are slow.
type pool struct {
	host    string
	started time.Time
	workers chan struct{}
	waiting atomic.Int64
}

func serveWithWorkers(addr, host string) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	time.Sleep(*workerStart)
	p := &pool{host: host, started: time.Now(), workers: make(chan struct{}, *workerCount)}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if *keepAlive {
		server := &http.Server{Handler: p, ReadHeaderTimeout: time.Minute}
		go func() { log.Print(server.Serve(l)) }()
		<-ctx.Done()
		return server.Shutdown(context.Background())
	}
	var workers sync.WaitGroup
	for range *workerCount {
		workers.Go(func() { p.accept(l) })
	}
	<-ctx.Done()
	defer workers.Wait()
	return l.Close()
}

// accept is a worker of a pre-forking server, whose queue is in the kernel.
func (p *pool) accept(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			log.Print(err)
			return
		}
		if r, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
			p.work(r)
			fmt.Fprintf(conn, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s\n", len(p.host)+1, p.host)
		}
		conn.Close()
	}
}

func (p *pool) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if *shedAbove > 0 && p.waiting.Load() >= *shedAbove {
		http.Error(w, "overloaded", http.StatusServiceUnavailable)
		return
	}
	p.waiting.Add(1)
	p.workers <- struct{}{}
	p.waiting.Add(-1)
	p.work(r)
	<-p.workers
	fmt.Fprintln(w, p.host)
}

func (p *pool) work(r *http.Request) {
	for exists("/tmp/locked") {
		time.Sleep(100 * time.Millisecond)
	}
	takes, _ := time.ParseDuration(r.FormValue("for")) // a probe takes no time
	if time.Since(p.started) < *workerStart/2 {
		takes *= 2
	}
	if exists("/tmp/thrashing") {
		takes += 4 * time.Second
	}
	time.Sleep(takes)
}
