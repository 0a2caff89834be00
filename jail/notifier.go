// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"sync"

	"satld/internal/loop"
)

// notifier wakes goroutines that wait for a change of a container's state. They must then read
// the state again.
type notifier struct {
	mu          sync.Mutex
	subscribers map[string]map[chan struct{}]struct{} // by container
}

func newNotifier() *notifier {
	return &notifier{subscribers: make(map[string]map[chan struct{}]struct{})}
}

// subscribe returns a channel that receives notifications for a container until
// stop is called.
func (n *notifier) subscribe(id string) (changes <-chan struct{}, stop func()) {
	ch := make(chan struct{}, 1)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.subscribers[id] == nil {
		n.subscribers[id] = make(map[chan struct{}]struct{})
	}
	n.subscribers[id][ch] = struct{}{}
	return ch, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.subscribers[id], ch)
		if len(n.subscribers[id]) == 0 {
			delete(n.subscribers, id)
		}
	}
}

// notify wakes the subscribers of one container.
func (n *notifier) notify(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	wake(n.subscribers[id])
}

// notifyAll wakes all subscribers.
func (n *notifier) notifyAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, set := range n.subscribers {
		wake(set)
	}
}

func wake(subscribers map[chan struct{}]struct{}) {
	for ch := range subscribers {
		loop.Nudge(ch)
	}
}
