// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"io"
	"sync"
)

// heldOutput is a writer that keeps its data until release is called. It separates ocijail's
// own messages from the output of the command that ocijail executes. When it holds maxHeld
// bytes, writers block.
type heldOutput struct {
	w io.Writer

	mu        sync.Mutex
	changed   sync.Cond
	released  bool
	discarded bool
	held      []byte
}

// maxHeld is more than any error message needs.
const maxHeld = 64 << 10

func newHeldOutput(w io.Writer) *heldOutput {
	h := &heldOutput{w: w}
	h.changed.L = &h.mu
	return h
}

func (h *heldOutput) Write(b []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for !h.released && !h.discarded && len(h.held)+len(b) > maxHeld {
		h.changed.Wait()
	}
	if h.released {
		return h.w.Write(b)
	}
	if len(h.held)+len(b) <= maxHeld {
		h.held = append(h.held, b...)
	}
	return len(b), nil
}

// release writes the held data, and from then on all output. After discard it does nothing.
func (h *heldOutput) release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.discarded || h.released {
		return
	}
	h.released = true
	if len(h.held) > 0 {
		_, _ = h.w.Write(h.held) // if this fails, so does the next Write
		h.held = nil
	}
	h.changed.Broadcast()
}

// discard ends the wait for release. Data that exceeds maxHeld is dropped. After release it
// does nothing.
func (h *heldOutput) discard() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.discarded = true
	h.changed.Broadcast()
}
