// SPDX-License-Identifier: BSD-2-Clause

// Package syslog sends messages to a syslog server, a container's output in the formats of Docker's
// log driver of that name. In contrast to the libraries for it, each line keeps the time at which
// the container printed it, and no call blocks for longer than a few seconds.
package syslog

import (
	"fmt"
	"os"
	"time"
)

// Destination is where and how lines are sent. The shim stores it as JSON.
type Destination struct {
	Network  string `json:",omitempty"` // unixgram, unix, udp, tcp or tcp+tls; "" is this host's own server
	Address  string `json:",omitempty"`
	Facility int
	Tag      string
	Format   Format `json:",omitempty"`
	Hostname string
	TLS      *TLS `json:",omitempty"`
}

// TLS has the paths of files in PEM format, which may be empty.
type TLS struct {
	CA, Cert, Key string
	SkipVerify    bool
}

// Format is a format of messages, with the name that log option syslog-format has for it.
type Format string

// The formats. Local is that of syslog(3).
const (
	Local        Format = ""
	RFC3164      Format = "rfc3164"
	RFC5424      Format = "rfc5424"
	RFC5424Micro Format = "rfc5424micro"
)

// Line is a line of output without its newline.
type Line struct {
	Time time.Time
	Err  bool // from stderr
	Text string
}

// The severities of stderr and stdout.
const (
	severityErr  = 3
	severityInfo = 6
)

// message returns a line as a message for the destination. As in Docker, the tag is also the name
// of the application in RFC 5424, because rsyslog uses that as its tag.
func (d Destination) message(l Line) []byte {
	priority := d.Facility<<3 | severityInfo
	if l.Err {
		priority = d.Facility<<3 | severityErr
	}
	at, pid := l.Time.Local(), os.Getpid()
	var m string
	switch d.Format {
	case RFC3164:
		m = fmt.Sprintf("<%d>%s %s %s[%d]: %s\n", priority, at.Format(time.Stamp), d.Hostname, d.Tag, pid, l.Text)
	case RFC5424, RFC5424Micro:
		layout := time.RFC3339
		if d.Format == RFC5424Micro {
			layout = "2006-01-02T15:04:05.000000Z07:00"
		}
		m = fmt.Sprintf("<%d>1 %s %s %s %d %s - %s\n", priority, at.Format(layout), d.Hostname, d.Tag, pid, d.Tag, l.Text)
		if d.TLS != nil { // RFC 5425
			m = fmt.Sprintf("%d %s", len(m), m)
		}
	default:
		m = fmt.Sprintf("<%d>%s %s[%d]: %s\n", priority, at.Format(time.Stamp), d.Tag, pid, l.Text)
	}
	return []byte(m)
}
