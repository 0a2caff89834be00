// SPDX-License-Identifier: BSD-2-Clause

package oci

import (
	"bytes"
	"io"
	"os"
	"testing"
)

// A slow client of an exec gets all that the command has written, even after the grace period
// and while a child holds the pipe open.
func TestCopyPipeAfterItsEnd(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	client, toClient := io.Pipe()
	go func() {
		CopyPipe(toClient, r)
		toClient.Close()
	}()
	part := bytes.Repeat([]byte("x"), 4000)
	if _, err := w.Write(part); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Read(make([]byte, 1)); err != nil { // now the copy waits for the client
		t.Fatal(err)
	}
	if _, err := w.Write(part); err != nil {
		t.Fatal(err)
	}
	EndPipe(r, 0)
	if rest, err := io.ReadAll(client); err != nil || 1+len(rest) != 2*len(part) {
		t.Errorf("the client got %d of %d bytes, %v", 1+len(rest), 2*len(part), err)
	}
}
