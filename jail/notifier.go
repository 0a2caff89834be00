// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"sync"

	"satld/internal/util/loop"
)

// notifier wakes goroutines that wait for a change of a container's state. They must then read
// the state again.
type notifier struct {
	mu          sync.Mutex
	subscribers map[chan struct{}]string // with the ID of the container that each waits for
}

func newNotifier() *notifier {
	return &notifier{subscribers: make(map[chan struct{}]string)}
}

// subscribe returns a channel that receives notifications for a container until
// stop is called.
func (n *notifier) subscribe(id string) (changes <-chan struct{}, stop func()) {
	ch := make(chan struct{}, 1)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.subscribers[ch] = id
	return ch, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.subscribers, ch)
	}
}

// notify wakes the subscribers of one container.
func (n *notifier) notify(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for ch, of := range n.subscribers {
		if of == id {
			loop.Nudge(ch)
		}
	}
}

// notifyAll wakes all subscribers.
func (n *notifier) notifyAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for ch := range n.subscribers {
		loop.Nudge(ch)
	}
}
