// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"encoding/json"
	"fmt"
	"net"
	"sync"
	"time"

	"satld/test/clients/internal/report"
	"satld/test/testutil"
)

// journal collects the reports of one project's processes. They come over the network, because a
// mount would change how satld updates a service.
type journal struct {
	listener net.Listener

	mu        sync.Mutex
	witnesses []*witness
}

// witness is a process in a container.
type witness struct {
	report.Process
	conn    net.Conn
	answers chan report.Answer // closed when the process has ended
}

// openJournal listens in an engine's network, until the listener is closed.
func openJournal(e *engine) (*journal, error) {
	j := new(journal)
	err := e.net.Do(func() (err error) {
		j.listener, err = net.Listen("tcp4", uplink+":0")
		return err
	})
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			conn, err := j.listener.Accept()
			if err != nil {
				return
			}
			go j.follow(&witness{conn: conn, answers: make(chan report.Answer, 1)})
		}
	}()
	return j, nil
}

// follow reads the messages of a process until it ends.
func (j *journal) follow(w *witness) {
	defer close(w.answers)
	defer w.conn.Close()
	for messages := json.NewDecoder(w.conn); ; {
		var m report.Message
		if messages.Decode(&m) != nil {
			break
		}
		if m.Answer != nil {
			w.answers <- *m.Answer
		} else if j.update(w, *m.Process) != nil {
			break
		}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if w.Ended.IsZero() {
		w.Ended = time.Now() // it crashed, or was killed
	}
}

// update stores a report. It acknowledges the first, so that no process ends before it is known.
func (j *journal) update(w *witness, p report.Process) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	known := !w.Started.IsZero()
	w.Process = p
	if known {
		return nil
	}
	j.witnesses = append(j.witnesses, w)
	return json.NewEncoder(w.conn).Encode(report.Request{})
}

// read returns the reports of all processes, and those that still run.
func (j *journal) read() (all []report.Process, running []witness) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, w := range j.witnesses {
		all = append(all, w.Process)
		if w.Ended.IsZero() {
			running = append(running, *w)
		}
	}
	return all, running
}

// ask sends a request, and waits for the answer or the requested crash.
func (w *witness) ask(r report.Request) (report.Answer, error) {
	if err := json.NewEncoder(w.conn).Encode(r); err != nil {
		return report.Answer{}, fmt.Errorf("ask %s: %w", w.Service, err)
	}
	select {
	case answer, alive := <-w.answers:
		if !alive && !r.Crash {
			return answer, fmt.Errorf("%s ended without an answer", w.Service)
		}
		return answer, nil
	case <-time.After(testutil.Scaled(30 * time.Second)):
		return report.Answer{}, fmt.Errorf("%s does not answer", w.Service)
	}
}
