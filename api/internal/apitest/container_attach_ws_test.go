// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"golang.org/x/net/websocket"
)

func TestAttachWebsocket(t *testing.T) {
	noLeak(t)
	f := newFixture(t)
	attachable(f, false, func(_ context.Context, _ string, stdin io.Reader, stdout, stderr io.Writer) error {
		line := make([]byte, 4)
		_, err := io.ReadFull(stdin, line)
		fmt.Fprintf(stdout, "got %s", line)
		fmt.Fprint(stderr, "\xff\x00")
		return err
	})
	ws, err := websocket.Dial("ws"+strings.TrimPrefix(f.URL, "http")+"/v1.41/containers/web/attach/ws?stream=1", "", "http://localhost")
	if err != nil {
		t.Fatal(err)
	}
	defer ws.Close()
	fmt.Fprint(ws, "abcd")
	if got, err := io.ReadAll(ws); err != nil || string(got) != "got abcd\xff\x00" {
		t.Errorf("output %q, %v", got, err)
	}
}

// The attach ends when the client closes the websocket, whether or not it sends input.
func TestWebsocketClosedByClient(t *testing.T) {
	for _, stdin := range []int{0, 1} {
		noLeak(t)
		f := newFixture(t)
		ended := make(chan error, 1)
		attachable(f, false, until(ended))
		ws, err := websocket.Dial(fmt.Sprintf("ws%s/containers/web/attach/ws?stream=1&stdout=1&stdin=%d", strings.TrimPrefix(f.URL, "http"), stdin), "", "http://localhost")
		if err != nil {
			t.Fatal(err)
		}
		ws.Close()
		if err := <-ended; err == nil {
			t.Error("no cause")
		}
	}
}
