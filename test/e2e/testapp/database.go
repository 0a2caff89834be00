// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// handleDatabase serves GET /db?at=ADDR: 200 if PostgreSQL accepts connections at that address, else 503.
func handleDatabase() {
	http.HandleFunc("/db", func(w http.ResponseWriter, r *http.Request) {
		if err := greetPostgres(r.FormValue("at")); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
}

// greetPostgres sends a StartupMessage, and expects to be asked for the password.
func greetPostgres(addr string) error {
	const timeout, startup = 2 * time.Second, "\x00\x03\x00\x00user\x00postgres\x00\x00"
	c, err := net.DialTimeout("tcp", addr, timeout) //nolint:gosec // the test chooses the address
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	if _, err := c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(4+len(startup))), startup...)); err != nil {
		return err
	}
	var kind [1]byte
	if _, err := io.ReadFull(c, kind[:]); err != nil {
		return err
	}
	if kind[0] != 'R' {
		return fmt.Errorf("message of type %q", kind[0])
	}
	return nil
}
