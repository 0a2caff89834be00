// SPDX-License-Identifier: BSD-2-Clause

package syslog

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

// timeout limits a connection attempt, and the sending of one line.
const timeout = 10 * time.Second

// Sender sends lines to a destination, one at a time.
type Sender struct {
	to     Destination
	conn   net.Conn     // nil while there is no connection
	closed *atomic.Bool // the server has closed conn
}

// NewSender returns a sender, which connects when it has something to send.
func NewSender(to Destination) *Sender { return &Sender{to: to} }

// Send sends a line. After an error the line can be sent again.
func (s *Sender) Send(l Line) error { return s.SendMessage(s.to.message(l), timeout) }

// SendMessage sends a complete message as it is, and waits at most limit for a server that does
// not read.
func (s *Sender) SendMessage(m []byte, limit time.Duration) error {
	if s.conn != nil && s.closed.Load() { // the server has restarted
		s.Close()
	}
	if s.conn == nil {
		if err := s.connect(); err != nil {
			return err
		}
	}
	_ = s.conn.SetWriteDeadline(time.Now().Add(limit))
	if _, err := s.conn.Write(m); err != nil {
		// No part of a datagram was sent, and closing the socket could drop those that wait.
		if !IsFull(err) || s.conn.RemoteAddr().Network() != "unixgram" {
			s.Close()
		}
		return fmt.Errorf("send to syslog: %w", err)
	}
	return nil
}

// IsFull reports whether err means that the server does not read. FreeBSD returns ENOBUFS instead
// of blocking.
func IsFull(err error) bool {
	return errors.Is(err, syscall.ENOBUFS) || errors.Is(err, os.ErrDeadlineExceeded)
}

func (s *Sender) connect() error {
	conn, err := s.to.dial()
	if err != nil {
		return fmt.Errorf("connect to syslog: %w", err)
	}
	s.conn, s.closed = conn, new(atomic.Bool)
	if kind := conn.RemoteAddr().Network(); kind == "tcp" || kind == "unix" {
		go func(closed *atomic.Bool) {
			_, _ = io.Copy(io.Discard, conn) // a server sends nothing
			closed.Store(true)
		}(s.closed)
	}
	return nil
}

// localSockets are the sockets of a host's own syslog server.
var localSockets = []string{"/dev/log", "/var/run/syslog", "/var/run/log"}

func (d Destination) dial() (net.Conn, error) {
	dialer := &net.Dialer{Timeout: timeout}
	switch d.Network {
	case "":
		var errs []error
		for _, path := range localSockets {
			for _, network := range []string{"unixgram", "unix"} {
				conn, err := dialer.Dial(network, path)
				if err == nil {
					return conn, nil
				}
				errs = append(errs, err)
			}
		}
		return nil, errors.Join(errs...)
	case "tcp+tls":
		config, err := d.TLS.config()
		if err != nil {
			return nil, err
		}
		return tls.DialWithDialer(dialer, "tcp", d.Address, config)
	}
	return dialer.Dial(d.Network, d.Address)
}

// config returns the settings of a client. It reads the files each time, because they may be
// renewed.
func (t *TLS) config() (*tls.Config, error) {
	if t == nil {
		return &tls.Config{}, nil
	}
	config := &tls.Config{InsecureSkipVerify: t.SkipVerify}
	if t.CA != "" {
		pem, err := os.ReadFile(t.CA)
		if err != nil {
			return nil, err
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%s has no certificate", t.CA)
		}
	}
	if t.Cert != "" || t.Key != "" {
		pair, err := tls.LoadX509KeyPair(t.Cert, t.Key)
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// Close closes the connection.
func (s *Sender) Close() {
	if s.conn != nil {
		s.conn.Close()
		s.conn = nil
	}
}
