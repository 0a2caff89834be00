// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jailtest

import (
	"fmt"
	"net"
	"strconv"
	"testing"
	"time"
)

// Flood makes TCP connections to a server of Serve, one after the other, and fails the test unless all are answered.
func (j *Jail) Flood(t testing.TB, addr string, count int) {
	t.Helper()
	_, out := j.start(t, fmt.Sprintf("flood %s %d", addr, count))
	if line, err := out.ReadString('\n'); line != "done\n" {
		t.Fatalf("%d connections to %s: %q, %v", count, addr, line, err)
	}
}

func flood(addr, count string) error {
	n, err := strconv.Atoi(count)
	if err != nil {
		return err
	}
	for i := range n {
		// With a port of its own, no connection reuses the state of an earlier one.
		d := net.Dialer{Timeout: time.Minute, LocalAddr: &net.TCPAddr{Port: 10000 + i}}
		c, err := d.Dial("tcp4", addr)
		if err == nil {
			_, err = c.Read(make([]byte, 100))
			c.Close()
		}
		if err != nil {
			return fmt.Errorf("connection %d: %w", i+1, err)
		}
	}
	fmt.Println("done")
	return nil
}
