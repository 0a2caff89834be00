// SPDX-License-Identifier: BSD-2-Clause

// Command testapp runs in the containers of the e2e tests. It is an HTTP server
// whose health depends on a file.
//
//	GET /        the container's hostname
//	GET /work    the same, or 503 if /tmp/bad or /tmp/unready exists
//	GET /health  503 if /tmp/bad exists, else 200
//	GET /ready   the status of /work
//	GET /pin     the container's hostname, and closes the connection unless that is ?to=HOST
//	GET /release the value of -release
//	GET /bad     creates /tmp/bad
//	GET /client/ the container's hostname, the client's address, and what the client dialled
//	GET /slow    answers after 5 s, or after ?for=20s
//
// SIGUSR1 closes its listener. Open connections are still served.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/pires/go-proxyproto"
)

func main() {
	addr := flag.String("addr", ":80", "listen address")
	delay := flag.Duration("delay", 0, "wait before listening")
	proxied := flag.String("proxied", "", "also listen on this address, for connections that begin with a PROXY protocol header")
	udp := flag.String("udp", "", "also answer UDP packets on this address with the host name")
	probe := flag.String("probe", "", "GET this URL and exit with 0 if its status is 200")
	flag.DurationVar(&http.DefaultClient.Timeout, "timeout", 0, "time limit of -probe")
	lookup := flag.String("lookup", "", "print the addresses of this name and exit")
	socket := flag.String("socket", "", "listen on this unix socket instead, or send the request of -probe to it")
	root := flag.String("root", "", "serve the files of this directory instead")
	master := flag.String("puppet", "", "do only what the test behind this unix socket says")
	grpc := flag.Bool("grpc", false, "also serve a method of gRPC that answers like /work")
	witness := flag.String("witness", "", "run the arguments as a command that stays connected to this unix socket")
	release := flag.String("release", "", "the answer to /release")
	hold := flag.String("hold", "", "keep a request for this URL open, and exit if it is refused")
	megabytes := flag.Int("ballast", 0, "use this many MiB of memory")
	flag.Parse()
	if *witness != "" {
		log.Fatal(witnessed(*witness, flag.Args()))
	}
	runtime.GOMAXPROCS(1) // its threads would mostly wake each other
	if *socket != "" {
		http.DefaultClient.Transport = unixTransport(*socket)
	}
	if *lookup != "" {
		addrs, err := net.LookupHost(*lookup)
		if dns := new(net.DNSError); err != nil && (!errors.As(err, &dns) || !dns.IsNotFound) {
			log.Fatal(err)
		}
		fmt.Println(strings.Join(addrs, " "))
		return
	}
	if *probe != "" {
		resp, err := http.Get(*probe)
		if err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		fmt.Println(resp.Status)
		if resp.StatusCode != http.StatusOK {
			os.Exit(1)
		}
		return
	}
	host, err := os.Hostname()
	if err != nil {
		log.Fatal(err)
	}
	if *master != "" {
		log.Fatal(puppet(*master, host))
	}
	if *hold != "" {
		if err := holdConnection(*hold); err != nil {
			log.Fatal(err)
		}
	}
	ballast := bytes.Repeat([]byte{1}, *megabytes<<20)
	defer runtime.KeepAlive(ballast)
	time.Sleep(*delay)
	if *workerCount > 0 {
		if err := serveWithWorkers(*addr, host); err != nil {
			log.Fatal(err)
		}
		return
	}
	if *root != "" {
		server := http.Server{Addr: *addr, Handler: http.FileServer(http.Dir(*root)), ReadHeaderTimeout: time.Minute}
		log.Fatal(server.ListenAndServe())
	}
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, host) })
	http.HandleFunc("/release", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, *release) })
	http.HandleFunc("/client/", func(w http.ResponseWriter, r *http.Request) {
		client, _, err := net.SplitHostPort(r.RemoteAddr)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		fmt.Fprintln(w, host, client, r.Context().Value(http.LocalAddrContextKey))
	})
	http.HandleFunc("/health", func(w http.ResponseWriter, _ *http.Request) {
		if exists("/tmp/bad") {
			http.Error(w, "bad", http.StatusServiceUnavailable)
		}
	})
	http.HandleFunc("/ready", func(w http.ResponseWriter, _ *http.Request) {
		if !works() {
			http.Error(w, "not ready", http.StatusServiceUnavailable)
		}
	})
	http.HandleFunc("/pin", func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("to") != host {
			w.Header().Set("Connection", "close")
		}
		fmt.Fprintln(w, host)
	})
	http.HandleFunc("/work", func(w http.ResponseWriter, _ *http.Request) {
		if !works() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprintln(w, host)
	})
	http.HandleFunc("/bad", func(w http.ResponseWriter, _ *http.Request) {
		if err := os.WriteFile("/tmp/bad", nil, 0o600); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	http.HandleFunc("/slow", func(w http.ResponseWriter, r *http.Request) {
		d := 5 * time.Second
		if asked, err := time.ParseDuration(r.FormValue("for")); err == nil {
			d = asked
		}
		time.Sleep(d)
		fmt.Fprintln(w, host)
	})
	handleFaults()
	handleDatabase()
	if *udp != "" {
		go echo(*udp, host)
	}
	network := "tcp"
	if *socket != "" {
		network, *addr = "unix", *socket
	}
	l, err := net.Listen(network, *addr)
	if err != nil {
		log.Fatal(err)
	}
	log.Printf("listening on %s", l.Addr())
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	srv := &http.Server{Handler: counted(http.DefaultServeMux)}
	if *grpc {
		serveGRPC(srv, host)
	}
	go closeOnSignal(l)
	if *proxied != "" {
		l, err := net.Listen("tcp", *proxied)
		if err != nil {
			log.Fatal(err)
		}
		require := func(proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) { return proxyproto.REQUIRE, nil }
		go func() {
			if err := srv.Serve(&proxyproto.Listener{Listener: l, ConnPolicy: require}); err != http.ErrServerClosed {
				log.Fatal(err)
			}
		}()
	}
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		<-stop
		log.Print("stopping")
		// Shutdown closes the listener at once and lets open requests complete.
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if err := srv.Shutdown(ctx); err != nil {
			log.Print(err)
		}
	}()
	if err := srv.Serve(l); err != http.ErrServerClosed && !errors.Is(err, net.ErrClosed) {
		log.Fatal(err)
	}
	<-stopped
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func works() bool { return !exists("/tmp/bad") && !exists("/tmp/unready") }

func echo(addr, host string) {
	c, err := net.ListenPacket("udp", addr)
	if err != nil {
		log.Fatal(err)
	}
	buf := make([]byte, 1500)
	for {
		_, from, err := c.ReadFrom(buf)
		if err != nil {
			log.Fatal(err)
		}
		if _, err := c.WriteTo([]byte(host), from); err != nil {
			log.Print(err)
		}
	}
}
