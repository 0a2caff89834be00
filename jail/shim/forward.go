// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"errors"
	"io"
	"log/slog"
	"strings"
	"time"

	"satld/internal/host/atomicfile"
	"satld/internal/util/loop"
	"satld/jail/logfile"
	"satld/jail/syslog"
)

// forwardName is the record of a forwarder. It has the position in the log up to which the lines
// were sent, so a new shim repeats at most a few lines.
const forwardName = "forward.json"

type forwardRecord struct {
	To   syslog.Destination
	Next logfile.Position
	// Failing means that a line has been retried for many seconds, and is not sent yet.
	Failing bool `json:",omitempty"`
}

const (
	// After the end of a container, its last lines are sent for at most this long.
	forwardLimit = time.Minute
	// Times between two attempts to send a line.
	forwardRetryMin, forwardRetryMax = 100 * time.Millisecond, 10 * time.Second
	forwardSaveInterval              = 5 * time.Second
)

// forwarder sends the lines of a container's log to a syslog server. It reads them from the
// log, so the container never waits for the server. If the server is away for long, lines are lost
// when the log rotates.
type forwarder struct {
	dir    Dir
	id     string
	record forwardRecord
	reader *logfile.Reader
	lines  logfile.Lines
	sender *syslog.Sender
	sealed chan *logfile.Snapshot // receives the complete log when the container has ended
	failed bool                   // the last attempt has failed
	saved  time.Time
}

// forward begins to forward a container's output from a position in its log.
func (s *server) forward(id string, r forwardRecord) error {
	c := s.container(id)
	if c == nil {
		return notFound(id)
	}
	f := &forwarder{
		dir: s.dir, id: id, record: r, reader: logfile.NewReader(s.dir.Logs(id)), sender: syslog.NewSender(r.To),
		sealed: make(chan *logfile.Snapshot, 1),
	}
	if err := writeJSON(atomicfile.Write, s.dir.file(id, forwardName), r); err != nil {
		return err
	}
	if err := f.reader.SkipTo(r.Next); err != nil {
		f.reader.Close()
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.forwarder != nil || c.complete {
		f.reader.Close()
		if c.complete {
			return ended(id)
		}
		return nil // the client repeats its request
	}
	c.forwarder = f
	s.forwarders.Add(1)
	go func() {
		defer s.forwarders.Add(-1)
		f.run(&c.output)
	}()
	return nil
}

// sealForward gives the forwarder the complete log, before that may be removed.
func (c *container) sealForward(dir Dir) {
	c.mu.Lock()
	f := c.forwarder
	c.complete = true
	c.mu.Unlock()
	if f == nil {
		return
	}
	snapshot, err := logfile.TakeSnapshot(dir.Logs(c.id))
	if err != nil {
		slog.Error("cannot forward the last output", "container", c.id, "err", err)
		snapshot = &logfile.Snapshot{}
	}
	f.sealed <- snapshot
}

// run sends lines until the container has ended and its log was sent.
func (f *forwarder) run(output *loop.Signal) {
	defer f.sender.Close()
	var end *logfile.Snapshot
	for {
		updates := output.Next()
		if !f.drain(end) {
			slog.Error("giving up sending the last output to syslog", "container", f.id)
			if end == nil {
				end = <-f.sealed
			}
		}
		if end != nil {
			f.reader.Close()
			end.Close()
			return
		}
		f.save()
		select {
		case <-updates:
		case end = <-f.sealed:
			f.reader.Seal(end)
		}
	}
}

// drain sends the available lines. It returns false if the container has ended and the server
// does not accept the rest.
func (f *forwarder) drain(end *logfile.Snapshot) bool {
	var giveUp time.Time
	if end != nil {
		giveUp = time.Now().Add(forwardLimit)
	}
	each := func(l logfile.Line) error { return f.send(l, giveUp) }
	for {
		p, err := f.reader.Next()
		if err != nil {
			if !errors.Is(err, io.EOF) {
				slog.Error("cannot read the log to forward", "container", f.id, "err", err)
			}
			break
		}
		if err := f.lines.Add(p, each); err != nil {
			return false
		}
		if time.Since(f.saved) > forwardSaveInterval {
			f.save()
		}
	}
	return end == nil || f.lines.Flush(each) == nil
}

var errGaveUp = errors.New("gave up")

// send sends a line, and retries until giveUp. If that is zero, it retries until the container
// has ended, and then for forwardLimit.
func (f *forwarder) send(l logfile.Line, giveUp time.Time) error {
	text := strings.TrimSuffix(string(l.Data), "\n")
	if text == "" {
		return nil // as in Docker
	}
	line := syslog.Line{Time: l.Time, Err: l.Stream == logfile.Stderr, Text: text}
	for pause := forwardRetryMin; ; pause = loop.Double(pause, forwardRetryMin, forwardRetryMax) {
		err := f.sender.Send(line)
		if (err != nil) != f.failed {
			f.failed = err != nil
			if f.failed {
				slog.Warn("cannot send output to syslog; retrying", "container", f.id, "err", err)
			} else {
				slog.Info("sending output to syslog again", "container", f.id)
			}
		}
		if err == nil {
			f.setFailing(false)
			return nil
		}
		if pause == forwardRetryMax {
			f.setFailing(true)
		}
		if giveUp.IsZero() && len(f.sealed) > 0 {
			giveUp = time.Now().Add(forwardLimit)
		}
		if !giveUp.IsZero() && time.Now().After(giveUp) {
			return errGaveUp
		}
		time.Sleep(pause)
	}
}

// save records the position, unless a part of a line was read and not sent.
func (f *forwarder) save() {
	next := f.reader.Position()
	if f.lines.Pending() || next == f.record.Next {
		return
	}
	f.record.Next, f.saved = next, time.Now()
	f.writeRecord()
}

// setFailing tells the daemon whether the server is away.
func (f *forwarder) setFailing(failing bool) {
	if failing != f.record.Failing {
		f.record.Failing = failing
		f.writeRecord()
	}
}

func (f *forwarder) writeRecord() {
	if err := writeJSON(atomicfile.Write, f.dir.file(f.id, forwardName), f.record); err != nil {
		slog.Warn("cannot record how much output was sent", "container", f.id, "err", err)
	}
}

// ForwardFails reports whether the output of a container keeps failing to reach its syslog server.
func (d Dir) ForwardFails(id string) (bool, error) {
	var r forwardRecord
	_, err := readJSON(d.file(id, forwardName), &r)
	return r.Failing, err
}

// resumeForward continues what an earlier shim has forwarded.
func (s *server) resumeForward(id string) {
	var r forwardRecord
	known, err := readJSON(s.dir.file(id, forwardName), &r)
	if err == nil && known {
		err = s.forward(id, r)
	}
	if err != nil {
		slog.Error("cannot continue to forward output", "container", id, "err", err)
	}
}
