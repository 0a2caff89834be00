// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"sync"
	"time"
)

// cache shares values between callers while they are computed, and for some time after that.
type cache[V any] struct {
	mu      sync.Mutex
	entries map[string]func() V
}

// get returns the value of a key. If there is none, compute returns it, and how long to keep it.
func (c *cache[V]) get(key string, compute func() (V, time.Duration)) V {
	c.mu.Lock()
	if c.entries == nil {
		c.entries = make(map[string]func() V)
	}
	entry := c.entries[key]
	if entry == nil {
		entry = sync.OnceValue(func() (value V) {
			var keep time.Duration
			defer func() { time.AfterFunc(keep, func() { c.forget(key) }) }() // also after a panic
			value, keep = compute()
			return value
		})
		c.entries[key] = entry
	}
	c.mu.Unlock()
	return entry()
}

func (c *cache[V]) forget(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.entries, key)
}
