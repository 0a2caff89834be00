// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// secrets is a credential that must not appear in the detail of a record.
const secrets = "postgres://admin:hunter2@db.internal:5432/shop"

// handleFaults serves responses that health checks have to cope with:
//
//	GET /hang            never answers
//	GET /redirect?to=U   302 to U
//	GET /stream          200 with an endless body
//	GET /huge            200 with 5 MiB
//	GET /status?code=N   status N
//	GET /secret          503, with a credential in the body and in the log
//	GET /tls             200 if a proxy received the request over TLS, else 301 to https
//	GET /hits?of=/P      number of requests for /P
//	GET /next?of=/P      answers when the next request for /P has been answered
//	GET /leak            lowers the limit of open files to 64, and uses it up
func handleFaults() {
	http.HandleFunc("/leak", leakFiles)
	http.HandleFunc("/hang", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	http.HandleFunc("/redirect", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, r.FormValue("to"), http.StatusFound)
	})
	http.HandleFunc("/stream", func(w http.ResponseWriter, r *http.Request) {
		for r.Context().Err() == nil {
			fmt.Fprint(w, ".")
			if err := http.NewResponseController(w).Flush(); err != nil {
				return
			}
			time.Sleep(50 * time.Millisecond)
		}
	})
	http.HandleFunc("/huge", func(w http.ResponseWriter, _ *http.Request) {
		part := make([]byte, 64<<10)
		for range 5 << 20 / len(part) {
			if _, err := w.Write(part); err != nil {
				return
			}
		}
	})
	http.HandleFunc("/status", func(w http.ResponseWriter, r *http.Request) {
		code, err := strconv.Atoi(r.FormValue("code"))
		if err != nil {
			code = http.StatusBadRequest
		}
		w.WriteHeader(code)
	})
	http.HandleFunc("/secret", func(w http.ResponseWriter, _ *http.Request) {
		log.Print("no connection to " + secrets)
		http.Error(w, secrets, http.StatusServiceUnavailable)
	})
	http.HandleFunc("/tls", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Forwarded-Proto") != "https" {
			http.Redirect(w, r, "https://"+r.Host+r.URL.Path, http.StatusMovedPermanently)
		}
	})
}

// closeOnSignal closes a listener at SIGUSR1.
func closeOnSignal(l net.Listener) {
	signalled := make(chan os.Signal, 1)
	signal.Notify(signalled, syscall.SIGUSR1)
	<-signalled
	if err := l.Close(); err != nil {
		log.Print(err)
	}
}

// counted counts requests by path, and serves /hits and /next.
func counted(next http.Handler) http.Handler {
	var mu sync.Mutex
	hits := make(map[string]int)
	waiting := make(map[string][]chan struct{})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		hits[r.URL.Path]++
		n := hits[r.FormValue("of")]
		waiters := waiting[r.URL.Path]
		delete(waiting, r.URL.Path)
		mu.Unlock()
		switch r.URL.Path {
		case "/hits":
			fmt.Fprintln(w, n)
		case "/next":
			answered := make(chan struct{})
			mu.Lock()
			waiting[r.FormValue("of")] = append(waiting[r.FormValue("of")], answered)
			mu.Unlock()
			select {
			case <-answered:
			case <-r.Context().Done():
			}
		default:
			next.ServeHTTP(w, r)
		}
		for _, answered := range waiters {
			close(answered)
		}
	})
}

func leakFiles(w http.ResponseWriter, _ *http.Request) {
	err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 64, Max: 64})
	for err == nil {
		_, err = syscall.Dup(1)
	}
	fmt.Fprintln(w, err)
}
