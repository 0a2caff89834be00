// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"net/http"
	"strings"
	"sync"
)

// deliveries tracks the output of `docker run` and `docker start -a`, which attach, ask for the
// exit status, and then start the container. Once they have that status, they ignore errors of the
// output, so it must follow the last byte. Other clients get the status at once, because they may
// read the output only afterwards.
type deliveries struct {
	pending sync.Map // *delivery by container ID, until the client asks for the exit status
}

// delivery is the output of one run on its way to a client.
type delivery struct {
	done chan struct{}
	err  error // why the output is incomplete; valid when done is closed
}

// isCLI reports whether a request comes from docker or satl.
func isCLI(r *http.Request) bool {
	product, _, _ := strings.Cut(r.UserAgent(), "/")
	return product == "Docker-Client" || product == "satl"
}

// begin registers an attach request, before it is answered. end takes the result.
func (ds *deliveries) begin(r *http.Request, t attachTarget) (end func(error)) {
	if !isCLI(r) || t.container.State.Live() {
		return func(error) {}
	}
	d := &delivery{done: make(chan struct{})}
	ds.pending.Store(t.container.ID, d)
	return func(err error) {
		ds.pending.CompareAndDelete(t.container.ID, d)
		d.err = err
		close(d.done)
	}
}

// claim returns the delivery that a wait request belongs to, or nil. The CLI names the container
// by its full ID.
func (ds *deliveries) claim(r *http.Request) *delivery {
	if !isCLI(r) {
		return nil
	}
	found, _ := ds.pending.LoadAndDelete(pathVar(r, "name"))
	d, _ := found.(*delivery)
	return d
}

// await waits until the output is sent, and returns an error if it is incomplete.
func (d *delivery) await(ctx context.Context) error {
	select {
	case <-d.done:
		return d.err
	case <-ctx.Done():
		return ctx.Err()
	}
}
