// SPDX-License-Identifier: BSD-2-Clause

// Command witness runs in the containers of the differential test, and reports what happens to it.
//
//	witness serve        is a server that takes a moment to start and to stop
//	witness migrate CODE works for a moment, and exits
//	witness exit CODE    exits at once
//	witness once CODE    is a one-off command: it prints its version and data, and exits
//	witness version      prints its version, and reports nothing
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"satld/test/clients/internal/report"
)

// moment is long enough for another container to get ahead, if the engine does not hold it back.
const moment = 700 * time.Millisecond

// readyFile is what the probe looks for. Both engines empty its directory at each start.
const readyFile = "/dev/ready"

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// witness is this process, with its connection to the test.
type witness struct {
	report.Process
	conn     net.Conn
	requests *json.Decoder
}

func main() {
	started := time.Now()
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	version := strings.Fields(read("/version"))[0] + "/" + os.Getenv("SETTING")
	role := os.Args[1]
	if role == "version" {
		fmt.Println(report.Prefix, version)
		return
	}
	conn, err := net.Dial("tcp", os.Getenv("JOURNAL"))
	must(err)
	w := witness{conn: conn, requests: json.NewDecoder(conn)}
	w.Process = report.Process{Service: os.Getenv("SERVICE"), Version: version, OneOff: role == "once", Started: started}
	w.send(report.Message{Process: &w.Process})
	must(w.requests.Decode(new(report.Request)))

	switch role {
	case "serve":
		w.serve(stop)
	case "migrate":
		time.Sleep(moment)
	case "once":
		fmt.Println(report.Prefix, version, volumes(""))
	}
	w.note(&w.Ended)
	if len(os.Args) > 2 {
		code, err := strconv.Atoi(os.Args[2])
		must(err)
		os.Exit(code)
	}
}

func (w *witness) send(m report.Message) { must(json.NewEncoder(w.conn).Encode(m)) }

// note sets the time of an event, and reports it.
func (w *witness) note(event *time.Time) {
	*event = time.Now()
	w.send(report.Message{Process: &w.Process})
}

func (w *witness) serve(stop <-chan os.Signal) {
	listener, err := net.Listen("tcp", ":"+report.Port)
	must(err)
	go func() {
		for {
			c, err := listener.Accept()
			must(err)
			_, _ = io.WriteString(c, w.Service+" "+w.Version) // a probe of the port does not read
			_ = c.Close()
		}
	}()
	go w.answer()
	select {
	case <-time.After(moment):
		w.note(&w.Ready)
		must(os.WriteFile(readyFile, nil, 0o600))
		<-stop
	case <-stop:
	}
	w.note(&w.Stopping)
	time.Sleep(moment)
}

// answer handles the test's requests.
func (w *witness) answer() {
	for {
		var r report.Request
		must(w.requests.Decode(&r))
		if r.Crash {
			log.Fatal("crashing on request")
		}
		w.send(report.Message{Answer: &report.Answer{Volumes: volumes(r.Mark), Files: marks("/", r.Mark), Names: ask(r.Names)}})
	}
}

// ask returns the replies of the names that answer.
func ask(names []string) map[string]string {
	const limit = 5 * time.Second
	replies := map[string]string{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, name := range names {
		all.Go(func() {
			c, err := net.DialTimeout("tcp4", net.JoinHostPort(name, report.Port), limit)
			if err != nil {
				return
			}
			defer c.Close()
			must(c.SetDeadline(time.Now().Add(limit)))
			if reply, err := io.ReadAll(c); err == nil {
				mu.Lock()
				defer mu.Unlock()
				replies[name] = string(reply)
			}
		})
	}
	all.Wait()
	return replies
}

// volumes calls marks for each volume.
func volumes(mark string) string {
	dirs, err := filepath.Glob("/data/*")
	must(err)
	var all []string
	for _, dir := range dirs {
		all = append(all, filepath.Base(dir)+"="+marks(dir, mark))
	}
	return strings.Join(all, " ")
}

// marks adds a mark, unless it is empty, to those in a directory, and returns them all.
func marks(dir, mark string) string {
	file := filepath.Join(dir, "marks")
	all := read(file)
	if !strings.HasSuffix(all, mark) {
		all += mark
		must(os.WriteFile(file, []byte(all), 0o600))
	}
	return all
}

// read returns the content of a file, which may be missing.
func read(file string) string {
	data, err := os.ReadFile(file)
	if !errors.Is(err, fs.ErrNotExist) {
		must(err)
	}
	return string(data)
}
