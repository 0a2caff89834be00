// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"
)

// handleDatabase serves GET /db?at=ADDR: 200 if PostgreSQL accepts connections at that address, else 503.
// GET /hold?most=N stands for a database: it keeps up to N requests open, and answers further ones with 503.
func handleDatabase() {
	var held atomic.Int64
	http.HandleFunc("/hold", func(w http.ResponseWriter, r *http.Request) {
		defer held.Add(-1)
		if most, err := strconv.ParseInt(r.FormValue("most"), 10, 64); held.Add(1) > most || err != nil {
			http.Error(w, "too many connections", http.StatusServiceUnavailable)
			return
		}
		if http.NewResponseController(w).Flush() == nil {
			<-r.Context().Done()
		}
	})
	http.HandleFunc("/db", func(w http.ResponseWriter, r *http.Request) {
		if err := greetPostgres(r.FormValue("at")); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
}

// holdConnection opens a request for /hold, which lasts until this process ends.
func holdConnection(url string) error {
	resp, err := http.Get(url) //nolint:gosec,bodyclose // the test chooses the address
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("connect to the database: %s", resp.Status)
	}
	return nil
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
