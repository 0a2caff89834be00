// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"net"
	"os"
	"path/filepath"
	"testing"
)

func TestNotifySocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	systemd, err := net.ListenPacket("unixgram", path)
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	socket := takeNotifySocket()
	if os.Getenv("NOTIFY_SOCKET") != "" {
		t.Error("runc would inherit the socket")
	}
	if err := socket.ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, 64)
	if n, _, err := systemd.ReadFrom(got); string(got[:n]) != "READY=1" {
		t.Errorf("systemd got %q, %v", got[:n], err)
	}
	if err := takeNotifySocket().ready(t.Context()); err != nil {
		t.Errorf("without systemd: %v", err)
	}
}
