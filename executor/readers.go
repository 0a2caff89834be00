// SPDX-License-Identifier: BSD-2-Clause

package executor

// addReader keeps the container's output until done is called, even if the container is removed.
func (c *Container) addReader() (done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.readers++; c.readers == 1 {
		c.readersGone = make(chan struct{})
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.readers--; c.readers == 0 {
			close(c.readersGone)
		}
	}
}

// beingRead reports whether clients read the container's output. If so, done is closed when the
// last one has finished.
func (c *Container) beingRead() (done <-chan struct{}, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.readersGone, c.readers > 0
}
