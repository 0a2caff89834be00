// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"satld/internal/util/loop"
	logsender "satld/jail/syslog"
)

// Severities and the facility of system daemons, see syslog(3).
const (
	facilityDaemon = 3 << 3
	severityError  = 3
	severityWarn   = 4
	severityNotice = 5
	severityDebug  = 7
)

// severity returns the syslog severity of a level. Info becomes notice, because the
// default syslog.conf(5) writes nothing less severe to /var/log/messages.
func severity(l slog.Level) int {
	switch {
	case l >= slog.LevelError:
		return severityError
	case l >= slog.LevelWarn:
		return severityWarn
	case l >= slog.LevelInfo:
		return severityNotice
	}
	return severityDebug
}

const (
	// maxMessage is the size limit of a message in bytes. FreeBSD allows 2048
	// (net.local.dgram.maxdgram).
	maxMessage = 2000
	cutMark    = " [cut]" // ends a truncated message

	queueLength  = 1024            // messages queued while syslogd is busy
	sendTimeout  = time.Second     // for one message
	flushTimeout = 2 * time.Second // for the queue when the daemon ends

	// fullRetry is the time between attempts while syslogd's buffer is full.
	fullRetry = 20 * time.Millisecond
)

// syslog sends messages to the host's syslogd. It never blocks its caller: when
// the queue is full, messages are dropped and counted. If syslogd is not
// reachable, messages go to fallback.
type syslog struct {
	sender   *logsender.Sender // used by run only
	fallback io.Writer
	tag      string

	queue   chan message
	dropped atomic.Int64
	done    chan struct{}

	mu     sync.RWMutex // held to send to queue, and exclusively to close it
	closed bool
}

type message struct {
	severity int
	text     string
}

func newSyslog(socket string, fallback io.Writer) *syslog {
	s := &syslog{
		sender:   logsender.NewSender(logsender.Destination{Network: "unixgram", Address: socket}),
		fallback: fallback, tag: fmt.Sprintf("satld[%d]", os.Getpid()),
		queue: make(chan message, queueLength), done: make(chan struct{}),
	}
	go s.run()
	return s
}

// send queues a message. It does not block.
func (s *syslog) send(severity int, text string) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed {
		fmt.Fprintln(s.fallback, text)
		return
	}
	select {
	case s.queue <- message{severity, text}:
	default:
		s.dropped.Add(1)
	}
}

// close sends the queued messages, for at most flushTimeout.
func (s *syslog) close() {
	s.mu.Lock()
	if !s.closed {
		s.closed = true
		close(s.queue)
	}
	s.mu.Unlock()
	loop.Wait(context.Background(), s.done, flushTimeout)
}

func (s *syslog) run() {
	defer close(s.done)
	for m := range s.queue {
		s.deliver(m)
		if n := s.dropped.Swap(0); n > 0 {
			s.deliver(message{severityWarn, fmt.Sprintf("level=WARN msg=%q lines=%d", "log lines dropped, syslogd is too slow", n)})
		}
	}
	s.sender.Close()
}

// deliver sends one message, on a new connection if syslogd was restarted, or
// writes it to the fallback.
func (s *syslog) deliver(m message) {
	packet := format(m, s.tag)
	err := s.write(packet)
	if err != nil && !logsender.IsFull(err) {
		err = s.write(packet)
	}
	if err != nil {
		fmt.Fprintln(s.fallback, m.text)
	}
}

// format returns a message in the format that syslog(3) used before RFC 5424.
// syslogd adds the time. A long text is truncated and ends with cutMark.
func format(m message, tag string) []byte {
	packet := fmt.Appendf(nil, "<%d>%s: %s", facilityDaemon|m.severity, tag, m.text)
	if len(packet) > maxMessage {
		packet = append(packet[:maxMessage-len(cutMark)], cutMark...)
	}
	return packet
}

func (s *syslog) write(packet []byte) error {
	for deadline := time.Now().Add(sendTimeout); ; time.Sleep(fullRetry) {
		if err := s.sender.SendMessage(packet, time.Until(deadline)); !logsender.IsFull(err) || time.Now().After(deadline) {
			return err
		}
	}
}
