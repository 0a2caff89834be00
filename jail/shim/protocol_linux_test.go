// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"bufio"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/internal/host/unixsock"
	"satld/internal/util/loop"
)

func (h *host) dial() net.Conn {
	h.t.Helper()
	cn, err := unixsock.Dial(h.ctx, string(h.dir), h.generation.socketName())
	if err != nil {
		h.t.Fatal(err)
	}
	return cn
}

func TestRequests(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	for text, want := range map[string]string{ // "": the connection is closed
		"{\n":                                              `"Kind":"failed"`,
		`{"V":1,"Op":"dance"}` + "\n":                      `"Kind":"unsupported"`,
		`{"V":2,"Op":"hello"}` + "\n":                      `"Kind":"unsupported"`,
		`{"V":1,"Op":"create","ID":"c"}` + "\n":            `"Kind":"failed"`,
		`{"V":1,"Op":"start","ID":"c"}` + "\n":             `"Kind":"failed"`,
		`{"V":1,"Op":"exec"}` + "\n":                       `"Kind":"unsupported"`,
		`{"V":1,"Op":"exec","Exec":{"Argv":["x"]}}` + "\n": `three files, not 0`,
		`{"V":1,"Op":"hello","Later":true}` + "\n":         `"Pid":`,
		`{"V":1,"Op":"hello","ID":"` + strings.Repeat("x", maxRequest-100) + `"}` + "\n": `"Pid":`,
		strings.Repeat("x", maxRequest): "",
	} {
		cn := h.dial()
		go io.WriteString(cn, text) // the shim may close its end before everything is written
		line, err := bufio.NewReader(cn).ReadString('\n')
		if !strings.Contains(line, want) || (err == nil) != (want != "") {
			t.Errorf("%.60q: got the response %q, %v", text, line, err)
		}
		cn.Close()
	}

	cn := h.dial() // one request in two parts
	defer cn.Close()
	io.WriteString(cn, `{"V":1,"O`)
	h.heldContainers()
	io.WriteString(cn, `p":"hello"}`+"\n")
	if line, err := bufio.NewReader(cn).ReadString('\n'); !strings.Contains(line, `"Pid":`) {
		t.Errorf("a request in two parts: got the response %q, %v", line, err)
	}
}

// TestAbandonedRequest checks that a request to a stopped shim is not carried
// out later if the daemon has given up on it.
func TestAbandonedRequest(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	freeze(t, h.shim.Process.Pid)
	cn := h.dial()
	io.WriteString(cn, `{"V":1,"Op":"quit"}`+"\n")
	cn.Close()
	h.shim.Process.Signal(syscall.SIGCONT)
	h.heldContainers() // requests are accepted in order
	if busy, err := h.Quit(h.ctx); busy || err != nil {
		t.Errorf("Quit: busy %t, %v", busy, err)
	}
}

func TestNoShim(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.killShim()
	if _, _, err := h.Hello(h.ctx); !errors.Is(err, ErrNoShim) {
		t.Error(err)
	}
}

// TestWatch checks that Watch reports a shim that does not respond, and that
// calls fail at once until it does.
func TestWatch(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.create("c", "")
	h.Client = NewClient(h.dir, "", 50*time.Millisecond) // on a busy machine, create would not be patient enough
	changes := make(chan error, 100)
	go h.Watch(h.ctx, func(why error) { changes <- why })
	// On a busy machine a running shim may seem silent for a moment.
	await := func(silent bool) {
		t.Helper()
		eventually(t, "a change", func() bool {
			loop.Nudge(h.availability.checkNow)
			select {
			case why := <-changes:
				return errors.Is(why, ErrNotResponding) == silent
			default:
				return false
			}
		})
	}
	for range 2 {
		freeze(t, h.shim.Process.Pid)
		pending := make(chan error, 1)
		go func() { pending <- h.Forget(h.ctx, "c") }()
		await(true)
		if err := <-pending; !errors.Is(err, ErrNotResponding) {
			t.Errorf("a call in progress: unexpected error %v", err)
		}
		if err := h.AwaitCreate(h.ctx, "c"); !errors.Is(err, ErrNotResponding) || !strings.Contains(err.Error(), "settle") {
			t.Errorf("a later call: unexpected error %v", err)
		}
		if _, _, err := h.Hello(h.ctx); !errors.Is(err, ErrNotResponding) {
			t.Errorf("hello: unexpected error %v", err)
		}
		h.shim.Process.Signal(syscall.SIGCONT)
		await(false)
	}
	freeze(t, h.shim.Process.Pid)
	await(true)
	h.killShim()
	eventually(t, "the end of the silence", func() bool { why, _ := h.Unavailable(); return why == nil })
	if err := h.AwaitCreate(h.ctx, "c"); !errors.Is(err, ErrNoShim) {
		t.Errorf("a call to a dead shim: unexpected error %v", err)
	}
}
