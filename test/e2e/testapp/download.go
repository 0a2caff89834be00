// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"log"
	"net"
	"net/http"
	"strconv"
)

// GET /download?size=N answers with N bytes and no header. They fit into the socket's buffer, so
// the server can end before a slow client has them.
func init() {
	http.HandleFunc("/download", func(w http.ResponseWriter, r *http.Request) {
		size, err := strconv.Atoi(r.FormValue("size"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		c, _, err := http.NewResponseController(w).Hijack()
		if err == nil {
			err = c.(*net.TCPConn).SetWriteBuffer(2 * size)
			_, writeErr := c.Write(make([]byte, size))
			err = errors.Join(err, writeErr, c.Close())
		}
		if err != nil {
			log.Print("download: ", err)
		}
	})
}
