// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/binary"
	"io"
	"log"
	"net/http"
)

// serveGRPC serves UnaryCall of grpc.testing.TestService, which returns the hostname. The message is encoded
// here, because grpc-go would double the size of the image that every test loads.
func serveGRPC(srv *http.Server, host string) {
	srv.Protocols = new(http.Protocols)
	srv.Protocols.SetHTTP1(true)
	srv.Protocols.SetUnencryptedHTTP2(true)
	const hostnameField = 6<<3 | 2 // number and wire type in SimpleResponse
	message := append(binary.AppendUvarint([]byte{hostnameField}, uint64(len(host))), host...)
	uncompressed := []byte{0}
	frame := append(binary.BigEndian.AppendUint32(uncompressed, uint32(len(message))), message...)
	http.HandleFunc("/grpc.testing.TestService/UnaryCall", func(w http.ResponseWriter, r *http.Request) {
		// grpc-go fails a call that it repeats after a GOAWAY if the answer overtakes the request's message.
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			log.Print(err)
		}
		if !works() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
		if _, err := w.Write(frame); err != nil {
			log.Print(err)
		}
	})
}
